// @long: it starts an agent from source.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readFileSync } from 'node:fs'
import { join, relative } from 'node:path'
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

/**
 * An idle agent loads the modules of providers that follow records and labels and describe routes. This bound is just above their
 * number, so that the test also notices a worker that `WORKERS` does not name.
 */
const PROVIDER_MODULES_MAX = 256

/** The main modules of work that an idle agent does not do. */
const WORKERS = [
  'agent/core-commands.ts',
  'agent/features/oidc/sign-in.ts',
  'agent/features/queries/queries.ts',
  'agent/features/upgrade/upgrades.ts',
  'agent/telemetry/cpu-profile.ts',
  'agent/ui/bundle.ts',
  'consensus/etcd/etcd-node.ts',
  'providers/certificates/import/plan.ts',
  'providers/certificates/ordering/dispatcher.ts',
  'providers/docker/engine/docker-engine.ts',
  'providers/docker/run-once/run-once.ts',
  'providers/docker/source.ts',
  'providers/floating-address/floating-address.ts',
  'providers/floating-address/watchdog.ts',
  'providers/forwarding/redirect.ts',
  'providers/projects/backups/save/uploads.ts',
  'providers/projects/data/transfer/helpers.ts',
  'providers/projects/data/move/mover.ts',
  'providers/projects/figures/history.ts',
  'providers/projects/requests/intake.ts',
  'providers/projects/runner/exec/processes.ts',
  'providers/projects/runner/networks/networks.ts',
  'providers/projects/runner/update/update.ts',
  'providers/projects/scheduler.ts',
  'providers/projects/spec/load.ts',
  'providers/public-dns/keeper/zone-keeper.ts',
  'providers/public-dns/rfc2136/writer.ts',
  'providers/public-dns/webhook/writer.ts',
  'providers/reach/any/balancer.ts',
  'providers/reach/bytes/carrier.ts',
  'providers/reach/direct/direct-routes.ts',
  'providers/restic/host-restic.ts',
  'providers/roles/mongodb/driver.ts',
  'providers/roles/redis/driver.ts',
  'providers/roles/replication/replicator.ts',
  'providers/schedules/task-runner.ts',
  'providers/sources/origins/archive/unpack.ts',
  'providers/sources/origins/git/fetch.ts',
  'providers/sources/origins/http/fetch.ts',
  'providers/sources/origins/s3/fetch.ts',
  'providers/sources/origins/watchers.ts',
  'providers/sources/releases/releases.ts',
  'providers/sources/store/source-copy.ts',
]

const LIBRARIES = `
  @fastify/swagger @grpc/grpc-js @opentelemetry/sdk-trace @peculiar/asn1-x509 aws4fetch cloudflare dockerode esbuild ioredis
  @nats-io/transport-node age-encryption liquidjs mongodb mqtt nodemailer openid-client pg pino-pretty re2js smol-toml socks tar yaml yauzl`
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
    const advice = 'load it with import() or runtime/on-first-use.ts'
    const count = new Set(atRest.filter((file) => file.startsWith('providers/'))).size
    t.ok(
      count > 0 && count <= PROVIDER_MODULES_MAX,
      `${count} modules of providers; if one is a worker, ${advice}`,
    )
    t.strictSame(
      WORKERS.filter((file) => !existsSync(join(ROOT, file))),
      [],
      'the workers exist',
    )
    t.strictSame(
      WORKERS.filter((file) => atRest.includes(file)),
      [],
      advice,
    )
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
