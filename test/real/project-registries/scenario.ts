import { execFile } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import t from 'tap'
import { MANIFEST_TYPES } from '../../../providers/projects/images/registries/protocol.ts'
import { runInProcess } from '../../agent/cli/run.ts'
import { until } from '../../until.ts'
import { Cluster } from '../cluster.ts'
import { RealEngine } from '../docker/engine.ts'
import { Registry } from '../project-images/registry.ts'
import { COUNTER_PORT, countRequests, ownResolver } from './outside.ts'

t.setTimeout(400_000)
for (const name of Object.keys(process.env)) if (/_proxy$/i.test(name)) delete process.env[name]
const COUNTER = `127.0.0.1:${COUNTER_PORT}`
const NAMED = `registry.test:${COUNTER_PORT}`
const TAGS = Array.from({ length: 35 }, (_, at) => `v${at}`)
const FOREIGN = process.arch === 'arm64' ? 'amd64' : 'arm64'

const engine = new RealEngine('docker', [
  '--iptables=false',
  '--ip-forward=false',
  `--registry-mirror=http://${COUNTER}`,
])
const resolver = await ownResolver(t, engine.folder)
t.teardown(() => engine.close())
await engine.start()
const registry = new Registry(join(engine.folder, 'registry'))
t.teardown(() => registry.stop())
const requests = await countRequests(t)
const cluster = await Cluster.create(t)
const socket = join(cluster.folder, 'n1.sock')
await cluster.addFounders(['n1'], () => ({
  env: {
    CONSTELLATION_HTTP_SOCKET: socket,
    ...engine.projectsEnv(),
  },
}))
await Promise.all([registry.start(), engine.load(), cluster.start()])
await until(
  async () => (await cluster.agent('n1').json<{ hosts: string[] }>('/api/v1/projects')).hosts.length === 1,
  {
    within: 60_000,
  },
)

const env = {
  PATH: String(process.env.PATH),
  DOCKER_CONFIG: engine.folder,
  DOCKER_HOST: `unix://${engine.socket}`,
  CONSTELLATION_HTTP_ADDR: `unix://${socket}`,
}
const docker = async (...args: string[]): Promise<string> =>
  (await promisify(execFile)('docker', args, { env })).stdout.trim()

/** Pushes an image with this label, and leaves it only in the registry. */
async function publish(tag: string, is: string): Promise<void> {
  const name = `${COUNTER}/library/app:${tag}`
  await docker('import', '--change', `LABEL is=${is}`, join(engine.folder, 'image.tar'), name)
  await docker('push', name)
  await docker('rmi', name)
}

/** Deploys a service for each image. Also returns the manifests that were fetched with GET meanwhile. */
async function deploy(project: string, images: readonly string[], ...flags: string[]) {
  const folder = join(engine.folder, project)
  const service = { command: 'sleep 9999', network_mode: 'none', stop_signal: 'SIGKILL' }
  const healthcheck = { test: ['CMD', 'test', '-d', '/'], interval: '1s' }
  const services = Object.fromEntries(
    images.map((image, at) => [`s${at}`, { image, ...service, healthcheck }]),
  )
  mkdirSync(folder, { recursive: true })
  writeFileSync(join(folder, 'compose.yaml'), JSON.stringify({ services }))
  requests.length = 0
  const { code, out, err } = await runInProcess(['deploy', folder, '--verbose', ...flags], { env })
  return { code, said: out + err, pulls: requests.filter((each) => /^GET .*\/manifests\//.test(each)) }
}

await publish('stable', 'first')
const manifests = `http://${COUNTER}/v2/library/app/manifests`
const manifest = await fetch(`${manifests}/stable`, { headers: { accept: MANIFEST_TYPES } })
const [text, type] = [await manifest.text(), String(manifest.headers.get('content-type'))]
// Trailing spaces give each tag a digest of its own.
for (const [at, tag] of TAGS.entries())
  await fetch(`${manifests}/${tag}`, {
    method: 'PUT',
    headers: { 'content-type': type },
    body: text + ' '.repeat(at + 1),
  })

await t.test(
  'three plans of 35 images fetch no manifest, from a registry or from the mirror of Docker Hub',
  async (t) => {
    for (const repository of [
      `${NAMED}/library/app`,
      `${NAMED}/library/app`,
      `${NAMED}/library/app`,
      'app',
    ]) {
      const { code, said, pulls } = await deploy(
        'many',
        TAGS.map((tag) => `${repository}:${tag}`),
        '--dry-run',
      )
      t.same(
        [code, pulls, new Set(said.match(/, sha256:\w{12}/g)).size],
        [0, [], TAGS.length],
        said.slice(-100),
      )
    }
    t.match(await deploy('typo', [`${NAMED}/library/app:typo`]), {
      code: 1,
      said: /has no such image/,
      pulls: [],
    })
  },
)

await t.test('a deploy refuses an image of another platform before it changes anything', async (t) => {
  await registry.putList('library/app', 'foreign', { [FOREIGN]: 'stable' })
  const refused = { code: 1, said: /n1 is linux\/\w+, and the image "app:foreign" is not/ }
  t.match(await deploy('foreign', ['app:foreign']), { ...refused, pulls: [String] })
  t.match(
    await deploy('foreign', ['app:foreign'], '--dry-run'),
    { ...refused, pulls: [] },
    'and then the plan does',
  )
  t.same((await cluster.agent('n1').json<{ projects: unknown[] }>('/api/v1/projects')).projects, [])
})

const STABLE = `${NAMED}/library/app:stable`
const running = () => docker('ps', '--filter', 'name=shop', '--format', '{{.Label "is"}}')

await t.test('a deploy takes a newer image at once, and an unchanged one costs no pull', async (t) => {
  t.match(await deploy('shop', [STABLE]), { code: 0 })
  t.match(await deploy('shop', [STABLE], '--dry-run'), { said: /would change nothing/, pulls: [] })
  t.match(await deploy('shop', [STABLE]), { code: 0, pulls: [] })
  await publish('stable', 'second')
  t.match(await deploy('shop', [STABLE]), { code: 0 })
  t.equal(await running(), 'second')
})

await t.test('a resolver that drops queries holds up neither a deploy nor the engine', async (t) => {
  resolver.drops = true
  // The agent keeps an address for some seconds.
  await until(async () => /DNS lookup/.test((await deploy('shop', [STABLE], '--dry-run')).said), {
    within: 60_000,
  })
  const hanging = ['a', 'b', 'c'].flatMap((name) => TAGS.map((tag) => `${name}.test/app:${tag}`))
  const plan = await deploy('many', hanging.slice(20, 80), '--dry-run')
  t.match(plan, { code: 1, said: /the DNS lookup of b.test gets no answer on n1/ })
  // One lookup in Docker 20.10 would keep this waiting for 10 s, and each further one as long again.
  await t.resolves(promisify(execFile)('docker', ['info'], { env, timeout: 8000 }), 'the engine answers')
  const again = await deploy('shop', [STABLE, STABLE])
  t.match(again, {
    code: 0,
    said: /as before, since .* \(the DNS lookup of registry.test gets no answer on n1\)/,
  })
  t.equal(await running(), 'second\nsecond')
  resolver.drops = false
  await until(async () => /from registry.test/.test((await deploy('shop', [STABLE], '--dry-run')).said), {
    within: 30_000,
  })
})
