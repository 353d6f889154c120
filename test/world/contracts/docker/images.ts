import { Readable } from 'node:stream'
import { EngineImages } from '../../../../providers/projects/images/engine-images.ts'
import { loadLayers, packLayers } from '../../../../providers/projects/images/layers.ts'
import type { LocalImage } from '../../../../providers/projects/images/local-image.ts'
import { TAR_END } from '../../../../runtime/tar-header.ts'
import type { Observations } from './comparison.ts'
import { NEVER, verdictOf } from './subject.ts'

const OURS = 'constellation.invalid/web:kept'
const LOADED = 'constellation.invalid/web:loaded'

/** Images, through the product's own calls. */
export const IMAGES: Observations = {
  async 'tags and digests through pulls, removals and a transfer'(s) {
    const { repository, login, publish } = s.setting
    const [images, name] = [new EngineImages(s.engine), `${repository}:1`]
    const digests: string[] = []
    const lookUp = async (each: string) => {
      const answer = await images.lookUp(each, login, 20_000, NEVER)
      if (answer.kind === 'found') digests.push(answer.digest)
      return answer.kind
    }
    const namesOf = async (each: string) => {
      const image = await images.inspect(each, NEVER)
      const plain = (text: string) =>
        text.replace(repository, 'web').replace(/sha256:.*/, (digest) => `${digests.indexOf(digest)}`)
      return image && [image.tags.map(plain).sort(), image.pulledAs.map(plain)]
    }
    const pull = (each: string) => verdictOf(images.pull(each, login, () => {}, NEVER))
    await publish('first')
    const seen: unknown[] = [
      await lookUp(name),
      await lookUp(`${repository}:2`),
      await pull(`${repository}:2`),
      await pull(name),
      await namesOf(name),
    ]
    const first = (await images.inspect(name, NEVER)) as LocalImage
    await s.create('user', ['stubborn'], { Image: name })
    await publish('second')
    seen.push(await lookUp(name), await pull(name), await namesOf(name), await namesOf(first.id))
    seen.push((await images.inUse(NEVER)).has(first.id), (await s.inspect('user')).Config.Env)
    seen.push(
      await images.remove(name, NEVER),
      await namesOf(`${repository}@${digests[1]}`),
      await images.remove(name, NEVER),
    )
    seen.push(await pull(`${repository}@${digests[1]}`), await namesOf(`${repository}@${digests[1]}`))
    await images.tag(first.id, OURS, NEVER)
    seen.push(
      await images.remove(`${repository}@${digests[0]}`, NEVER),
      await images.remove(OURS, NEVER),
      await namesOf(first.id),
    )
    const packed = await Array.fromAsync(
      packLayers({ layers: first.layers, save: () => images.save(first.id, NEVER) }, 0, OURS),
    )
    await s.ask('DELETE /containers/user')
    seen.push(await images.remove(OURS, NEVER), await namesOf(first.id))
    await loadLayers(images, Readable.from(packed), { count: 0, image: null }, NEVER)
    seen.push(await namesOf(first.id), (await images.inspect(OURS, NEVER))?.content === first.content)
    return seen
  },

  async 'a load needs only the layers that the engine lacks, and takes no broken archive'(s) {
    const images = new EngineImages(s.engine)
    await s.setting.publish('third')
    await images.pull(`${s.setting.repository}:1`, s.setting.login, () => {}, NEVER)
    const { id, layers } = (await images.inspect(`${s.setting.repository}:1`, NEVER)) as LocalImage
    const pack = async (omitted: number) =>
      Buffer.concat(
        await Array.fromAsync(packLayers({ layers, save: () => images.save(id, NEVER) }, omitted, LOADED)),
      )
    const [whole, bare] = [await pack(0), await pack(layers.length)]
    const load = async (archive: Buffer) => [
      await images.load(Readable.from([archive]), NEVER).then(
        () => 'ok',
        ({ message }) => /no such file|unexpected EOF/.exec(message)?.[0] ?? message,
      ),
      (await images.inspect(LOADED, NEVER))?.id === id,
    ]
    const withLayers = await load(Buffer.concat([bare, TAR_END]))
    await s.ask(`DELETE /images/${id}?force=1`)
    return {
      withLayers,
      withoutLayers: await load(Buffer.concat([bare, TAR_END])),
      brokenOff: await load(whole.subarray(0, 520)),
      whole: await load(Buffer.concat([whole, TAR_END])),
    }
  },
}
