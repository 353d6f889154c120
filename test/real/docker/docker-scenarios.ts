import t from 'tap'
import { probeDocker } from '../../../discovery/health/probes/docker-probe.ts'
import { DockerEngine } from '../../../providers/docker/engine/docker-engine.ts'
import { until } from '../../until.ts'
import type { AgentProcess } from '../agent-process.ts'
import { Cluster, ms } from '../cluster.ts'
import { RealEngine } from './engine.ts'
import { HOST_ADDRESS } from './own-namespace.ts'
import { all, everywhere, instances, sameDocument } from './views.ts'

const ENABLED = { 'constellation.enable': 'true' }
const ROUTED = { 'traefik.enable': 'true' }

interface Report {
  readonly engine: { readonly connected: boolean }
  readonly containers: readonly {
    readonly name: string
    readonly instance: string | null
    readonly reason: string
    readonly problems: readonly { readonly code: string; readonly message: string }[]
  }[]
}

const report = (agent: AgentProcess) => agent.json<Report>('/api/v1/docker')

t.test('three agents follow the containers of one Docker engine', { timeout: 110_000 }, async (t) => {
  const engine = new RealEngine('docker')
  t.teardown(() => engine.close())
  await engine.start()
  await engine.load()
  const cluster = await Cluster.create(t)
  const env = {
    CONSTELLATION_PROVIDERS_DOCKER: 'true',
    CONSTELLATION_PROVIDERS_DOCKER_SOCKET: engine.socket,
    CONSTELLATION_PROVIDERS_DOCKER_ADDRESS: HOST_ADDRESS,
    CONSTELLATION_PROVIDERS_DOCKER_ROUTABLE_NETWORKS: 'overlay',
    CONSTELLATION_PROVIDERS_DOCKER_RESTART: 'true',
  }
  const agents = await cluster.addFounders(['n1', 'n2', 'n3'], () => ({ env }))
  await cluster.start()
  const [n1] = agents
  if (n1 === undefined) throw new Error('no agent')
  const document = async () => (await n1.ask('/api/v1/traefik')).text

  await t.test('a container that starts is a service of each of them', async (t) => {
    const labels = {
      'traefik.enable': 'true',
      'traefik.http.routers.web.rule': 'Host(`web.example`)',
      'constellation.check.http': '/',
      'constellation.check.interval': '1s',
    }
    await engine.run('web', { publish: { '80/tcp': ':18080' }, expose: ['81/tcp'], labels })
    const took = await everywhere(agents, 'web', 'passing', all('passing', 3))
    t.comment(`everywhere ${ms(took)} after the start`)
    const rows = await instances(n1, 'web')
    t.same(
      rows.map(({ id, at }) => `${id} ${at}`),
      ['n1', 'n2', 'n3'].map((node) => `web@${node} ${HOST_ADDRESS}:18080`),
    )
    t.equal(await (await fetch(`http://${HOST_ADDRESS}:18080/`)).text(), 'ok\n', 'where it is said to be')
    await sameDocument(agents, `http://${HOST_ADDRESS}:18080`, true)
    t.match(await document(), 'Host(`web.example`)')
    const { containers } = await report(n1)
    t.match(containers, [
      {
        name: 'web',
        instance: 'web@n1',
        problems: [{ code: 'unreachable', message: /81\/tcp is not published/ }],
      },
    ])
  })

  await t.test('a check that runs a program in a container', async (t) => {
    const run = (container: string, args: readonly string[], ms = 20_000) =>
      probeDocker({ type: 'docker', container, shell: '/bin/sh', args }, engine.socket, {
        signal: AbortSignal.timeout(ms),
        timeoutMs: ms,
        outputMax: 4096,
      })
    // The engine reads the two streams apart, so either may come first.
    t.match(await run('web', ['echo out; echo err >&2']), {
      status: 'passing',
      output: /^(out\nerr|err\nout)\n$/,
    })
    t.same(await run('web', ['exit 1']), { status: 'warning', output: '' })
    t.same(await run('web', ['exit 7']), { status: 'critical', output: '' })
    t.match(await run('web', ['echo begun; sleep 60'], 2000), {
      status: 'critical',
      output: /timeout\nbegun/,
    })
    t.match(await run('none', ['true']), { status: 'critical', output: /No such container: none/ })
  })

  await t.test('start and stop do nothing to a container that is so already', async (t) => {
    const { signal } = new AbortController()
    const client = new DockerEngine({ address: { kind: 'unix', path: engine.socket } })
    await engine.create('idle', { command: ['/bin/sleep', '1000'] })
    for (const state of ['running', 'running', 'exited', 'exited'] as const) {
      await (state === 'running' ? client.start('idle', signal) : client.stop('idle', 1, signal))
      t.match(await client.inspect('idle', signal), { name: 'idle', state })
    }
    await client.restart('idle', signal)
    t.match(await client.inspect('idle', signal), { state: 'running' })
    await engine.ask('DELETE /containers/idle?force=true')
    t.equal(await client.inspect('idle', signal), null)
    await t.rejects(client.start('idle', signal), { code: 'DKR_REFUSED', message: /No such container: idle/ })
  })

  await t.test('a HEALTHCHECK decides', async (t) => {
    await engine.run('checked', { publish: { '80/tcp': ':18081' }, healthyWhile: '/ok', labels: ROUTED })
    await everywhere(agents, 'checked', 'critical', all('critical', 3))
    await engine.exec('checked', '/bin/touch', '/ok')
    const up = await everywhere(agents, 'checked', 'passing', all('passing', 3))
    await sameDocument(agents, ':18081', true)
    await engine.exec('checked', '/bin/rm', '/ok')
    const down = await everywhere(agents, 'checked', 'critical', all('critical', 3))
    t.comment(`healthy everywhere after ${ms(up)}, unhealthy after ${ms(down)}, HEALTHCHECK runs included`)
    await sameDocument(agents, ':18081', false)
    const [row] = await instances(n1, 'checked')
    t.ok(
      row?.outputs.some((output) => output.startsWith('unhealthy')),
      `${row?.outputs}`,
    )
  })

  await t.test('stopped, started, renamed, removed', async (t) => {
    await engine.ask('POST /containers/web/stop?t=1')
    t.comment(
      `critical ${ms(await everywhere(agents, 'web', 'critical', all('critical', 3)))} after the stop`,
    )
    t.equal((await instances(n1, 'web'))[0]?.at, `${HOST_ADDRESS}:18080`, 'where it was is still known')
    await sameDocument(agents, ':18080', false)
    await engine.ask('POST /containers/web/start')
    await everywhere(agents, 'web', 'passing', all('passing', 3))
    await sameDocument(agents, ':18080', true)
    await engine.ask('POST /containers/web/rename?name=shop')
    await everywhere(agents, 'shop', 'passing', all('passing', 3))
    await everywhere(agents, 'web', 'gone', (rows) => rows.length === 0)
    await engine.ask('DELETE /containers/checked?force=true')
    t.comment(`gone ${ms(await everywhere(agents, 'checked', 'gone', (rows) => rows.length === 0))} after it`)
  })

  await t.test('traffic leaves at the stop signal that the container names', async (t) => {
    await engine.run('slow', { labels: ENABLED, stopSignal: 'SIGWINCH', stopTimeoutSeconds: 50 })
    await everywhere(agents, 'slow', 'passing', all('passing', 3))
    const stopped = engine.ask('POST /containers/slow/stop')
    await everywhere(agents, 'slow', 'critical', all('critical', 3))
    t.ok((await engine.stateOf('slow')).Running, 'while it still runs')
    await engine.ask('POST /containers/slow/kill')
    await stopped
  })

  await t.test('addresses: two networks, unpublished, loopback', async (t) => {
    for (const [Name, Subnet] of [
      ['back', '172.31.1.0/24'],
      ['overlay', '172.31.2.0/24'],
    ]) {
      await engine.ask('POST /networks/create', {
        Name,
        IPAM: { Driver: 'default', Config: [{ Subnet }] },
      })
    }
    await engine.run('two', { expose: ['80/tcp'], network: 'back', labels: ENABLED })
    await engine.run('local', { publish: { '80/tcp': '127.0.0.1:18082' }, labels: ENABLED })
    await engine.run('hidden', { publish: { '80/tcp': ':18083' } })
    await everywhere(agents, 'two', 'critical', all('critical', 3))
    await engine.ask('POST /networks/overlay/connect', { Container: 'two' })
    await everywhere(agents, 'two', 'passing', all('passing', 3))
    const [two] = await instances(n1, 'two')
    t.match(two?.at, /^172\.31\.2\.\d+:80$/, 'its address in the network that is declared routable')
    t.equal(await (await fetch(`http://${two?.at}/`)).text(), 'ok\n')
    await engine.ask('POST /networks/overlay/disconnect', { Container: 'two' })
    await everywhere(agents, 'two', 'critical', all('critical', 3))
    await engine.ask('POST /networks/overlay/connect', { Container: 'two' })
    await everywhere(agents, 'two', 'passing', all('passing', 3))
    const local = await instances(n1, 'local')
    t.match(local, Array(3).fill({ status: 'critical', at: `${HOST_ADDRESS}:0` }))
    t.ok(local[0]?.outputs.some((output) => output.includes('for its own host only')))
    t.same(await instances(n1, 'hidden'), [])
    const hidden = (await report(n1)).containers.find(({ name }) => name === 'hidden')
    t.match(hidden, { instance: null, reason: /does not say constellation\.enable/ })
    t.notMatch(await document(), /127\.0\.0\.1:18082/)
  })

  await t.test('an engine that goes away takes no service with it', async (t) => {
    await engine.end()
    await everywhere(agents, 'two', 'with a warning, as it runs on', all('warning', 3))
    await everywhere(agents, 'shop', 'critical, as its port went with the engine', all('critical', 3))
    t.notOk((await report(n1)).engine.connected)
    t.equal(await (await fetch(`http://${(await instances(n1, 'two'))[0]?.at}/`)).text(), 'ok\n')
    await n1.stop()
    n1.start()
    await cluster.settled()
    await everywhere(agents, 'two', 'still there after a restart of an agent', all('warning', 3))
    await engine.start()
    const took = await everywhere(agents, 'two', 'passing', all('passing', 3))
    await everywhere(agents, 'shop', 'passing', all('passing', 3))
    t.comment(`passing everywhere ${ms(took)} after the engine was back`)
  })

  await t.test('an unhealthy container is restarted once, though three agents see it', async (t) => {
    const labels = { ...ENABLED, 'constellation.restart': 'on-unhealthy' }
    await engine.run('sick', { healthyWhile: '/ok', labels })
    const startedAt = (await engine.stateOf('sick')).StartedAt
    const restarted = await until(
      async () => {
        const { StartedAt } = await engine.stateOf('sick')
        return StartedAt !== startedAt && StartedAt
      },
      { within: 20_000, why: 'it is restarted' },
    )
    await engine.exec('sick', '/bin/touch', '/ok')
    await everywhere(agents, 'sick', 'passing', all('passing', 3))
    t.equal((await engine.stateOf('sick')).StartedAt, restarted, 'and no more')
    const events = await Promise.all(
      agents.map(async (agent) => {
        const answer = await agent.ask('/metrics')
        const done = /constellation_docker_restarts_total\{result="done"[^}]*\} (\d+)/.exec(answer.text)
        return Number(done?.[1] ?? 0)
      }),
    )
    t.equal(
      events.reduce((a, b) => a + b, 0),
      1,
    )
    t.ok(await n1.get('constellation/restart/service/sick'), 'the brake names who did')
  })
})
