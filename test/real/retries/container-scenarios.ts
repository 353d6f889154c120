import t from 'tap'
import { until } from '../../until.ts'
import { Cluster } from '../cluster.ts'
import { RealEngine } from '../docker/engine.ts'
import { HOST_ADDRESS } from '../docker/own-namespace.ts'
import { register } from '../polls/site.ts'
import { RELEASE } from '../traefik-release.ts'
import { counting } from './copies.ts'
import { failures, startTraefik, visit, visits } from './traefik.ts'

/** Like most applications, it listens only a while after its start, and closes its port before it ends. */
const APP = `sleep 1; httpd -f -p 80 -h /www & trap 'kill $!; sleep 0.5; exit 3' TERM; wait`
/** The kernel forwards to the first address, and refuses a closed port. At the second, docker-proxy accepts in any case. */
const [FORWARDED, PROXIED] = [HOST_ADDRESS, '127.0.0.1']

t.setTimeout(300_000)
t.test('a visitor while containers stop and start', { timeout: 300_000 }, async (t) => {
  const engine = new RealEngine('docker', [])
  t.teardown(() => engine.close())
  await engine.start()
  await engine.load()
  const cluster = await Cluster.create(t)
  const traefik = {
    CONSTELLATION_PROVIDERS_TRAEFIK_RETRIES: 'true',
    CONSTELLATION_PROVIDERS_TRAEFIK_VERSION: RELEASE,
  }
  const docker = {
    CONSTELLATION_PROVIDERS_DOCKER: 'true',
    CONSTELLATION_PROVIDERS_DOCKER_SOCKET: engine.socket,
  }
  await cluster.addFounders(['n1', 'n2'], (name) => ({
    env: { ...traefik, ...(name === 'n2' ? docker : {}) },
  }))
  await cluster.start()
  const n1 = cluster.agent('n1')
  await register(n1, 'web', (await counting(t)).port)
  startTraefik(t, `http://127.0.0.1:${n1.ports.http}/api/v1/traefik?wait=4s`)

  const serving = () => until(async () => (await visit()).text === 'ok\n')
  const stop = () => engine.ask('POST /containers/web/stop')

  async function run(address: string): Promise<void> {
    await engine.ask('DELETE /containers/web').catch(() => {})
    const labels = { 'traefik.enable': 'true', 'constellation.address': address }
    await engine.run('web', {
      publish: { '80/tcp': ':18080' },
      labels,
      command: ['/bin/sh', '-c', APP],
      stopTimeoutSeconds: 5,
    })
    await serving()
  }

  /** The statuses of the requests that fail during a change. */
  async function failuresDuring(change: () => Promise<unknown>): Promise<readonly number[]> {
    let isOver = false
    const answers = visits(() => !isOver)
    await change().finally(() => (isOver = true))
    return failures(await answers)
  }

  await run(FORWARDED)

  // One request may be in the queue of the port at the moment it closes.
  await t.test('a stop costs at most the request in flight', async (t) => {
    const failed = await failuresDuring(stop)
    t.ok(failed.length <= 1, `failed: [${failed}]`)
    const output = async () => (await n1.json<{ Output: string }[]>('/v1/health/checks/web'))[0]?.Output
    await until(async () => (await output()) === 'it has ended with exit code 3', {
      within: 3_000,
      why: output,
    })
  })

  await t.test('a start costs nothing, also behind docker-proxy', async (t) => {
    t.same(await failuresDuring(() => run(PROXIED)), [])
    await stop()
    t.same(await failuresDuring(() => run(FORWARDED)), [])
  })

  await t.test('a new version costs at most the request in flight', async (t) => {
    const failed = await failuresDuring(() => stop().then(() => run(FORWARDED)))
    t.ok(failed.length <= 1, `failed: [${failed}]`)
  })

  await t.test('a restart of the engine costs at most the request in flight', async (t) => {
    const { StartedAt } = await engine.stateOf('web')
    const failed = await failuresDuring(async () => {
      await engine.end()
      await engine.start()
      await serving()
    })
    t.not((await engine.stateOf('web')).StartedAt, StartedAt)
    t.ok(failed.length <= 1, `failed: [${failed}]`)
  })
})
