// @long: it starts an agent from source.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readFileSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { fileURLToPath } from 'node:url'
import t from 'tap'
import { ROOT } from '../../docs/pages.ts'
import { ask } from '../../real/http.ts'
import { reservePorts } from '../../real/ports.ts'
import { until } from '../../until.ts'

/** Writes the URL of each module into the file `loaded` beside it. */
const HOOK = `
  import { appendFileSync } from 'node:fs'
  import { registerHooks } from 'node:module'
  registerHooks({ load(url, context, next) {
    appendFileSync(import.meta.dirname + '/loaded', url + '\\n')
    return next(url, context)
  } })`

/** The folders below providers/ of which an idle agent may load anything: what follows records and labels, and describes routes. */
const FOLDERS = `
  acme certificates certificates/dns-01 certificates/health certificates/http-01 certificates/import certificates/ordering compose
  dns dns/cloudflare dns/keeper dns/plan dns/writing docker files files/text guard node-facts notify notify/incidents notify/outbox
  notify/receivers projects projects/data projects/images projects/runner projects/schedule reach reach/any reach/bytes
  reach/tunnels roles roles/replication sources sources/origins sources/store sources/transfer traefik traefik/instance
  traefik/parts traefik/rules traefik/syntax traefik/targets`
  .trim()
  .split(/\s+/)

/** What does the work of a feature, in folders that the list above allows. */
const WORKERS = `
  certificates/import/plan.ts certificates/ordering/dispatcher.ts dns/keeper/zone-keeper.ts docker/docker-engine.ts
  docker/run-once.ts docker/source.ts projects/schedule/scheduler.ts reach/any/balancer.ts
  reach/bytes/carrier.ts roles/replication/replicator.ts sources/origins/watchers.ts sources/store/source-copy.ts`
  .trim()
  .split(/\s+/)
  .map((file) => `providers/${file}`)
  .concat('agent/features/queries/queries.ts')

const LIBRARIES = `
  @fastify/swagger @grpc/grpc-js @opentelemetry/sdk-trace @peculiar/asn1-x509 aws4fetch cloudflare dockerode esbuild ioredis
  liquidjs mongodb nodemailer pg pino-pretty re2js socks tar yaml yauzl`
  .trim()
  .split(/\s+/)

t.test('an idle agent with the defaults loads no feature that is off, until it is used', async (t) => {
  const folder = t.testdir({ 'hook.mjs': HOOK })
  const ports = reservePorts()
  const [http, mesh, dns] = [await ports.next(), await ports.next(), await ports.next()]
  const listen = Object.entries({ http, mesh, dns }).flatMap(([name, port]) => [
    `--${name}`,
    `127.0.0.1:${port}`,
  ])
  const args = ['agent/main.ts', 'agent', '--data-dir', join(folder, 'data'), ...listen]
  const agent = spawn(process.execPath, ['--import', join(folder, 'hook.mjs'), ...args], {
    cwd: ROOT,
    env: {},
    stdio: 'ignore',
  })
  t.teardown(() => void agent.kill('SIGKILL'))
  const ended = once(agent, 'exit')
  try {
    await until(async () => (await ask(http, '/readyz')).status === 200, { within: 120_000 })
    const loaded = (): readonly string[] =>
      readFileSync(join(folder, 'loaded'), 'utf8')
        .split('\n')
        .flatMap((url) => (url.startsWith('file:') ? relative(ROOT, fileURLToPath(url)) : []))
    const libraries = () =>
      LIBRARIES.filter((name) => loaded().some((file) => file.includes(`node_modules/${name}/`)))
    const atRest = loaded()
    const folders = new Set(
      atRest.flatMap((file) => (file.startsWith('providers/') ? relative('providers', dirname(file)) : [])),
    )
    const advice = 'load it with import() or runtime/on-first-use.ts'
    t.strictSame([...folders].filter((name) => !FOLDERS.includes(name)).sort(), [], advice)
    const others = ['agent/core-commands.ts', 'agent/ui/bundle.ts', 'consensus/etcd/etcd-node.ts']
    for (const file of [...WORKERS, ...others])
      t.ok(existsSync(join(ROOT, file)) && !atRest.includes(file), file)
    t.strictSame(libraries(), [], advice)

    t.equal(
      (await ask(http, `/v1/catalog/nodes?filter=${encodeURIComponent('Node matches "."')}`)).status,
      200,
    )
    t.equal((await ask(http, '/openapi.json')).status, 200)
    t.strictSame(libraries(), ['@fastify/swagger', 're2js', 'yaml'])
  } finally {
    agent.kill('SIGKILL')
    await ended
    ports.release()
  }
})
