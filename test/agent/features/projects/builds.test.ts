import { hash } from 'node:crypto'
import { chmodSync } from 'node:fs'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { setImmediate } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { LEVEL } from '../../../../agent/cluster/levels/table.ts'
import { BuildOutput } from '../../../../agent/features/projects/builds/output.ts'
import { serveBuild } from '../../../../agent/features/projects/builds/serve.ts'
import { loopback } from '../../../../agent/features/projects/wiring/parts/exec.ts'
import { write } from '../../../providers/projects/spec/sources.ts'
import { runInProcess } from '../../cli/run.ts'
import { host } from './api/fixtures.ts'
import { projectServer, requestOf } from './api/server.ts'

const COMPOSE = 'services:\n  web: { build: app, image: own }\n  cache: { image: redis }\n'
/** It builds for amd64 only, and always the image of two layers that lies beside it. */
const DOCKER = `#!/bin/sh
case $1 in
  version) echo linux/amd64;;
  image) echo '{"RootFS": {"Layers": ["sha256:a", "sha256:b"]}}';;
  save) tar -cf - -C "$(dirname "$0")" a b c manifest.json;;
esac`

/** The real command, routes and frames before hosts that only hash what they get, and that cannot load a part of an image. */
async function setUp(t: Test) {
  const orders: string[] = []
  const connect = async (node: string) => {
    await setImmediate()
    return loopback(
      (socket) =>
        void serveBuild(socket, async (_project, order, { accept, show }) => {
          for (const { base64 } of ('secrets' in order && order.secrets) || [])
            await show(Buffer.from(`refused ${atob(base64).split('=')[1]}\n`))
          const sharedLayers = 'layers' in order && order.layers.length > 0 ? 1 : 0
          const archive = await buffer(accept({ tag: 'new', sharedLayers }))
          orders.push(`${node} ${archive.toString().match(/lower|upper|page-\d/g)}`)
          if (sharedLayers > 0) throw new Error('a layer is missing')
          return hash('sha256', node + archive)
        }),
    )
  }
  const server = await projectServer(t, { copyHosts: { connect } } as object)
  server.world.tags.own = null
  const folder = write(t.testdir(), {
    ...{ 'compose.yaml': COMPOSE, 'app/Dockerfile': 'FROM scratch', 'app/page': 'page-1' },
    ...{ 'bin/docker': DOCKER, 'bin/a': 'lower', 'bin/b': 'upper', 'bin/c': '{}' },
    'bin/manifest.json': '[{"Config": "c", "Layers": ["a", "b"]}]',
  })
  chmodSync(join(folder, 'bin/docker'), 0o755)
  await server.root('PUT /api/v1/access/enable')
  const { ID } = (await server.root('PUT /v1/acl/policy', { Name: 'ci', Rules: 'project = "write"' })).json()
  const env = {
    PATH: '/nonexistent',
    DOCKER_CONFIG: folder,
    CONSTELLATION_HTTP_ADDR: await server.app.listen({ host: '127.0.0.1', port: 0 }),
    CONSTELLATION_HTTP_TOKEN: (await server.root('PUT /v1/acl/token', { Policies: [{ ID }] })).json()
      .SecretID,
  }
  const deploy = (...flags: string[]) =>
    runInProcess(['deploy', folder, '--name=shop', '-d', '--verbose', ...flags], { env })
  return { ...server, orders, folder, env, deploy }
}

t.test('each platform gets an image, and the whole follows a part that a host cannot load', async (t) => {
  const { deploy, world, orders, record, env, folder } = await setUp(t)
  world.nodes = [
    host('n1', { isCordoned: true }),
    host('n2'),
    host('n3'),
    host('pi', { platform: 'linux/arm64' }),
  ]
  env.PATH = `${folder}/bin:${process.env.PATH}`
  t.match(await deploy('--build-on=local'), { code: 1, err: /cannot build for linux\/arm64/ })
  t.notMatch((await deploy('--build', '--on=n2', '--dry-run')).out, /arm64/)
  t.match(await deploy('--build'), { code: 0, err: /Sending the whole image/ })
  t.strictSame(orders, ['n2 upper', 'n2 lower,upper', 'pi page-1'])
  t.match(record().versions[0]?.images.own, {
    platforms: ['linux/amd64', 'linux/arm64'],
    build: { results: { 'linux/amd64': { hosts: ['n2', 'n3'] }, 'linux/arm64': { hosts: ['pi'] } } },
  })
  t.strictSame(world.levels, [LEVEL.builds])
})

t.test('an image is also built for the platform of the standby', async (t) => {
  const { deploy, world, record, change, folder } = await setUp(t)
  const platforms = async (...flags: string[]) =>
    (await deploy('--build', '--dry-run', ...flags)).out.match(/(?<=for linux\/)\w+/g)
  write(folder, {
    'compose.yaml':
      'services: { web: { build: app, image: own, volumes: [data:/data] } }\nvolumes: { data: }',
  })
  world.nodes = [host('n1'), host('n2'), host('pi', { platform: 'linux/arm64' })]
  t.same(await platforms('--on=n1', '--standby-on=pi'), ['amd64', 'arm64'])
  t.same(await platforms('--on=n1', '--standby'), ['amd64'], 'n2 can be the standby')
  t.same(await platforms('--on=pi', '--standby'), ['amd64', 'arm64'])
  t.match(await deploy('--build', '--on=n1', '--standby-on=pi'), { code: 0 })
  await change({ current: 1, rollout: null })
  t.equal(record().standby?.node, 'pi')
  write(folder, { 'app/page': 'page-2' })
  t.same(await platforms(), ['amd64', 'arm64'], 'a later build keeps the standby fit')
})

t.test('every spelling of a built image means that image, also in a later version', async (t) => {
  const { deploy, record, change, folder } = await setUp(t)
  const names = () =>
    record()
      .versions.at(-1)
      ?.shape.services.map(({ image }) => image)
  write(folder, {
    'compose.yaml': `services:
      first: { image: "docker.io/library/own:latest" }
      web: { build: app, image: own }
      unnamed: { build: app }
      worker: { image: "library/shop-unnamed:latest" }
      other: { image: "own:1" }`,
  })
  t.match(await deploy('--build'), { code: 0 })
  t.same(names(), ['own', 'own', 'shop-unnamed', 'shop-unnamed', 'own:1'])
  await change({ current: 1, rollout: null })
  write(folder, { 'compose.yaml': 'services: { web: { build: app, image: "own:latest" } }' })
  t.match((await deploy('--dry-run')).out, /own:latest +as built before/)
})

t.test('later deploys return to the same host, and keep the image that runs', async (t) => {
  const { deploy, world, orders, change, folder } = await setUp(t)
  await deploy('--build-on=n3')
  await change({ current: 1, rollout: null })
  write(folder, { 'app/page': 'page-2' })
  await deploy('--build')
  t.strictSame(orders, ['n3 page-1', 'n3 page-2'])
  await change({ rollout: null, failed: [2] })
  t.match((await deploy('--dry-run')).out, /shop, version 1\n.*own +as built before/s)
  t.match((await deploy('--dry-run', '--build')).out, /own +as built before/)
  t.match((await deploy('--dry-run', '--rebuild')).out, /own +to be built/)
  world.held = []
  t.match(await deploy(), { code: 1, err: /Deploy with --build\.\n.*no host that answers still has it/ })
  t.match((await deploy('--dry-run', '--build')).out, /own +to be built/)
})

t.test('a split project keeps the image of each group', async (t) => {
  const { deploy, record } = await setUp(t)
  t.has(await deploy('--build', '--on=web=n2'), { code: 0 })
  t.ok(record('shop--web').versions[0]?.images.own?.build)
  t.match(JSON.parse((await deploy('--dry-run', '--json')).out).plan.images, [
    { name: 'redis' },
    { text: /as built before/, doubt: 'nothing is built without --build' },
  ])
})

t.test('nothing is built for a deploy that is refused, and nothing unbuilt is deployed', async (t) => {
  const { deploy, world, orders, put, app, folder } = await setUp(t)
  t.match(await deploy(), { code: 1, err: /Or deploy with --build/ })
  t.match(await deploy('--build-on=n9'), { code: 1, err: /n1, n2.*"n9" is no host/s })
  t.match(await put(requestOf(COMPOSE, { builds: { own: { source: '0'.repeat(64) } } })), {
    statusCode: 400,
    body: /still to be built/,
  })
  t.equal((await app.inject({ method: 'POST', url: '/api/v1/projects/shop/build?node=n1' })).statusCode, 403)
  world.older = 'upgrade n9'
  t.match(await deploy('--build'), { code: 1, err: /upgrade n9/ })
  write(folder, { 'compose.yaml': `${COMPOSE}  job: { build: { dockerfile_inline: FROM own } }` })
  t.match(await deploy('--build'), { code: 1, err: /cannot build on "own"/ })
  t.strictSame(orders, [])
})

t.test('the secret of a build reaches the host, and a part of it is hidden in the output', async (t) => {
  const { deploy, folder } = await setUp(t)
  write(folder, {
    'compose.yaml':
      'services: { web: { build: { context: app, secrets: [npm] } } }\nsecrets: { npm: { file: npmrc } }',
    npmrc: '_authToken=open-sesame',
  })
  t.match(await deploy('--build'), { code: 0, err: /refused \*{3}\n/ })
})

t.test('a secret is hidden wherever the output is cut', async (t) => {
  const lines: string[] = []
  const output = new BuildOutput(['sésame', '1'], (line) => lines.push(line))
  for (const byte of Buffer.from('#1 RUN login sésame\r\n\x1b[91mfailed')) output.push(Buffer.of(byte))
  output.flush()
  t.strictSame(lines, ['  #1 RUN login ***', '  failed'])
})
