import { appendFileSync, existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pino } from 'pino'
import t, { type Test } from 'tap'
import { Admission } from '../../../../providers/projects/admission/admission.ts'
import { type LocalImage, readImage } from '../../../../providers/projects/images/local-image.ts'
import type { Version } from '../../../../providers/projects/model/version.ts'
import { messageOf } from '../../../../runtime/errors.ts'
import { isRunning } from '../../../../runtime/is-running.ts'
import { until } from '../../../until.ts'

const DIGEST = `sha256:${'a'.repeat(64)}`
const [TAG, PULLED] = ['constellation.invalid/app:1-aaaa', `registry.test/app@${DIGEST}`]
const LOGINS = ['other.test', 'registry.test'].map((registry) => ({
  registry,
  username: 'ada',
  password: 'sesame',
}))
const { signal } = new AbortController()
const imageOf = (layer: string): LocalImage =>
  readImage({ Id: `id-${layer}`, Os: 'linux', Architecture: 'amd64', RootFS: { Layers: [layer] } })

function version(number: number, pin: object = { digest: DIGEST }): Version {
  const images = { 'registry.test/app:1': { reference: TAG, platforms: [], ...pin } }
  return {
    number,
    images,
    bundle: 'b',
    shape: { services: [], data: [], secrets: [] },
    secrets: {},
    at: '',
    by: '',
    cause: '',
  }
}

/** A host whose command is a real script, and whose engine is a table of images. */
function hostWith(t: Test, script: string, timeoutMs = 30_000) {
  const home = t.testdir({ asked: '' })
  const [program, loginFolder, file] = [join(home, 'admit'), join(home, 'login'), join(home, 'admitted.json')]
  writeFileSync(program, `#!/bin/sh\necho "$IMAGE_SOURCE $1" >>asked\n${script}\n`, { mode: 0o755 })
  const images = new Map([TAG, PULLED].map((name) => [name, imageOf('good')]))
  const world = { nowMs: 0, isRegistryUp: true }
  const engine = {
    inspect: async (name: string) => images.get(name) ?? null,
    list: async () => [...images.values()],
    async pull(name: string): Promise<void> {
      if (!world.isRegistryUp) throw new Error('connection refused')
      images.set(name, imageOf('good'))
    },
  }
  const start = async (...running: Version[]): Promise<Admission> => {
    const admission = new Admission(
      { command: [program], timeoutMs, home, loginFolder, file, dockerHost: `unix://${home}/none` },
      { engine, loginsOf: () => LOGINS, timers: { now: () => world.nowMs }, log: pino({ level: 'silent' }) },
    )
    t.teardown(() => admission.stop())
    await admission.start(running)
    return admission
  }
  const lines = (name = 'asked'): string[] =>
    readFileSync(join(home, name), 'utf8').split('\n').filter(Boolean)
  return { home, program, loginFolder, file, images, world, start, lines }
}

const answer = (admission: Admission, number: number): Promise<string> =>
  admission.require(version(number), signal).then(() => 'admitted', messageOf)

t.test('a digest is asked about once, until the command changes or the file is damaged', async (t) => {
  const { start, lines, program, file } = hostWith(t, '')
  const admission = await start()
  t.same(await Promise.all([answer(admission, 1), answer(admission, 2)]), ['admitted', 'admitted'])
  t.equal(await answer(await start(), 3), 'admitted')
  t.same(lines(), [`registry ${PULLED}`])
  writeFileSync(file, '{')
  await answer(await start(), 3)
  t.equal(lines().length, 2)
  appendFileSync(program, 'exit 1')
  t.match(await answer(await start(), 3), /exit code 1$/)
})

t.test('a refusal shows the last lines, and holds until a new version or a growing pause', async (t) => {
  const { start, lines, world } = hostWith(t, "seq 200000; printf '\\033[31mbad\\n----\\n'; exit 3")
  const admission = await start()
  const text = await answer(admission, 1)
  t.equal(
    text,
    'the image "registry.test/app:1" is not admitted: the admission command has ended with exit code 3: 199997 | 199998 | 199999 | 200000 | bad',
  )
  for (const [minutes, number, runs] of [
    [9, 1, 1],
    [9, 2, 2],
    [11, 1, 3],
    [29, 1, 3],
  ] as const) {
    world.nowMs = minutes * 60_000
    t.same([await answer(admission, number), lines().length], [text, runs])
  }
})

t.test('only what runs when the command is set is exempt, and only with the same content', async (t) => {
  const { start, images } = hostWith(t, 'exit 1')
  t.equal(await answer(await start(version(1)), 1), 'admitted')
  const restarted = await start(version(2))
  t.equal(await answer(restarted, 1), 'admitted')
  t.match(await answer(restarted, 2), /not admitted/)
  images.set(TAG, imageOf('other'))
  t.match(await answer(restarted, 1), /not admitted/)
})

t.test('the command hears a digest only if this host has verified it', async (t) => {
  const { start, images, world, lines } = hostWith(t, '[ $IMAGE_SOURCE = registry ]')
  const admission = await start()
  images.delete(PULLED)
  world.isRegistryUp = false
  t.match(await answer(admission, 1), /could not be verified \(connection refused\)/)
  images.set(PULLED, { ...imageOf('good'), isInContainerd: true })
  t.match(await answer(admission, 2), /could not be verified/, 'a name from an archive proves nothing')
  world.isRegistryUp = true
  t.equal(await answer(admission, 3), 'admitted')
  await t.rejects(admission.require(version(4, { origin: 'n1' }), signal), /not admitted/)
  images.set(TAG, imageOf('other'))
  t.match(await answer(admission, 3), /other content than its digest/)
  t.same(lines(), [`copy ${TAG}`, `copy ${TAG}`, `registry ${PULLED}`, `local ${TAG}`])
})

t.test('the command gets one login and no secret of the agent, and its output is masked', async (t) => {
  process.env.AGENT_SECRET = 'hidden'
  t.teardown(() => delete process.env.AGENT_SECRET)
  const { start, loginFolder } = hostWith(
    t,
    'echo sesame $AGENT_SECRET; cat "$DOCKER_CONFIG/config.json"; exit 1',
  )
  t.equal((await answer(await start(), 1)).split('code 1: ')[1], '{"auths":{"registry.test":{"auth":"…"}}}')
  t.notOk(existsSync(loginFolder))
})

t.test('a command that hangs or is missing refuses, and leaves no process', async (t) => {
  const { start, lines, program } = hostWith(t, 'sleep 60 & echo $! >child; wait', 1000)
  const admission = await start()
  t.match(await answer(admission, 1), /has not ended within 1s/)
  await until(() => !isRunning(Number(lines('child')[0])))
  rmSync(program)
  t.match(await answer(admission, 2), /cannot be started .*ENOENT/)
})

t.test('an image counts as refused only if the command has given an answer', async (t) => {
  const codeOf = async ({ start }) =>
    (await start()).require(version(1), signal).catch(({ diagnosis }) => diagnosis.code)
  t.equal(await codeOf(hostWith(t, 'exit 1')), 'image-refused')
  for (const script of ['exec sleep 60', 'echo has ended with exit code 1; kill -9 $$'])
    t.equal(await codeOf(hostWith(t, script, 1000)), 'admission-failed', script)
  const missing = hostWith(t, '')
  rmSync(missing.program)
  t.equal(await codeOf(missing), 'admission-failed')
})

for (const isReplaced of [false, true])
  t.test(
    isReplaced ? 'an image that changes during the run is refused' : 'a run outlasts its task',
    async (t) => {
      const { start, lines, home, images } = hostWith(t, 'until [ -e go ]; do sleep 0.02; done')
      const [admission, task] = [await start(), new AbortController()]
      const first = admission.require(version(1), task.signal)
      await until(() => lines().length === 1)
      task.abort(new Error('another task'))
      await t.rejects(first, /another task/)
      if (isReplaced) images.set(TAG, { ...imageOf('good'), id: 'other' })
      writeFileSync(join(home, 'go'), '')
      t.match(await answer(admission, 1), isReplaced ? /replaced while/ : /^admitted/)
      t.equal(lines().length, 1)
    },
  )
