import { Readable } from 'node:stream'
import { EngineImages } from '../../../../providers/projects/images/engine-images.ts'
import { loadLayers, packLayers } from '../../../../providers/projects/images/layers.ts'
import type { LocalImage } from '../../../../providers/projects/images/local-image.ts'
import type { Observations } from './comparison.ts'
import { NEVER, verdictOf } from './subject.ts'

const OURS = 'constellation.invalid/web:kept'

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
}
