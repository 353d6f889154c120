import t from 'tap'
import { probeDocker } from '../../../discovery/health/probes/docker-probe.ts'
import { DockerEngine } from '../../../providers/docker/engine/docker-engine.ts'
import type { AgentProcess } from '../agent-process.ts'
import { Cluster, ms } from '../cluster.ts'
import { RealEngine } from './engine.ts'
import { HOST_ADDRESS } from './own-namespace.ts'
import { all, everywhere, instances, sameDocument } from './views.ts'

interface Report {
  readonly containers: readonly {
    readonly name: string
    readonly instance: string | null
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
})
