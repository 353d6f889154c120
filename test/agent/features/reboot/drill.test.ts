// @long: run by `npm run test:long`

import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { startCommand } from '../../../real/command.ts'
import { reservePorts } from '../../../real/ports.ts'
import { lacking } from '../../../real/roles/servers.ts'
import { until } from '../../../until.ts'
import { startConstellation } from '../../cli/run.ts'
import { type LocalNode, localCluster } from '../../local-cluster.ts'

type Nodes = Record<'n1' | 'n2' | 'n3', LocalNode> & { readonly folder: string }

const get = async (node: LocalNode, path: string) =>
  (await fetch(`http://${node.address}/api/v1/${path}`)).json()
const isOut = async (node: LocalNode): Promise<boolean> =>
  (await get(node, 'nodes')).some(({ cordoned }) => cordoned)
const drill = (node: LocalNode, time: string, ...flags: string[]) =>
  node.run('drill', 'n2', '--yes', '--for', time, ...flags)

async function untilPossible(node: LocalNode): Promise<void> {
  const plan = () => get(node, 'drill?node=n2')
  await until(async () => (await plan()).obstacles?.length === 0, { why: () => [plan()] })
}

/** Registers a copy of a routed service, which answers with the status that the result has. */
async function serve(t: Test, node: LocalNode, Name: string, ...tags: string[]): Promise<{ status: number }> {
  const copy = { status: 200 }
  const server = createServer((_request, response) => response.writeHead(copy.status).end())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  server.unref()
  t.teardown(() => void server.close())
  const Port = (server.address() as AddressInfo).port
  await node.put('/v1/agent/service/register', { Name, Port, Tags: ['traefik.enable=true', ...tags] })
  return copy
}

const SCENARIOS: Record<string, (t: Test, nodes: Nodes) => Promise<void>> = {
  async 'it shows the plan and changes nothing without consent, or with a mistake'(t, { n1 }) {
    t.match(await n1.run('drill', 'n2'), {
      code: 64,
      err: /quorum.*n3 probes 2 routes.*a TCP route.*add --yes/s,
    })
    t.match(await n1.run('drill', 'n9'), { code: 1, err: /no host is called "n9"/ })
    t.match(await drill(n1, '2h'), { code: 64 })
    t.match(await n1.run('drill', 'n3'), { code: 1, err: /has a Traefik/ })
    await t.rejects(n1.put('/api/v1/drill?node=n2&seconds=NaN'), /seconds must be/)
    t.notOk(await isOut(n1))
  },

  async 'a finding and a reboot stand in its way'(t, { n1 }) {
    await n1.put('/v1/agent/service/register', { Name: 'sick', Check: { TTL: '1h' } })
    await until(async () => /shows 1 finding/.test((await n1.run('drill', 'n2')).err))
    const refusal = await fetch(`http://${n1.address}/api/v1/drill?node=n2`, { method: 'PUT' })
    t.match([refusal.status, await refusal.text()], [409, /nothing has changed/])
    await n1.put('/v1/agent/service/deregister/sick')
    await n1.put('/api/v1/reboot?ticket=a&timeout=30&phase=draining')
    t.match(await drill(n1, '10s'), { code: 1, err: /n1 holds the reboot lock/ })
    await n1.put('/api/v1/reboot?ticket=a&timeout=30&phase=returning')
  },

  async 'routes with other copies pass; meanwhile it is in status, keeps reboots out, and is in no snapshot'(
    t,
    { n1, n2, folder },
  ) {
    const run = drill(n2, '10s')
    await until(() => isOut(n1))
    t.match((await n1.run('status')).out, /^drill +of n2 for 10 s/m)
    t.match(await n1.run('reboot', '--wait', '0s', '--', 'true'), { code: 75, err: /the drill of n2 holds/ })
    t.match(await drill(n1, '10s'), { code: 1, err: /the drill of n2 holds/ })
    t.match(await n1.run('snapshot', 'save', join(folder, 'drill.snap')), { code: 0 })
    t.match(await run, {
      code: 0,
      out: /https:\/\/safe\/ +up +200 +\d\d +0 .*passed: 2 routes.*1 could not/s,
    })
    t.match(await n1.run('snapshot', 'restore', join(folder, 'drill.snap')), { code: 0 })
    t.notOk(await isOut(n1))
    t.notMatch((await n1.run('status')).out, /^drill/m)
  },

  async 'the drain of an operator ends it, and stays'(t, { n1 }) {
    const run = drill(n1, '1h')
    await until(() => isOut(n1))
    await n1.run('drain', 'n2')
    t.match(await run, { code: 1, out: /n2 stays cordoned.*incomplete: somebody/s })
    t.match(await drill(n1, '10s'), { code: 1, err: /n2 is cordoned/ })
    await n1.run('uncordon', 'n2')
  },

  async 'Ctrl-C and uncordon end it'(t, { n1, n3 }) {
    const run = startConstellation(['drill', 'n2', '--yes', '--for', '1h', '--http-addr', n1.address])
    await until(() => isOut(n3))
    run.signal('SIGINT')
    t.match(await run.ended, { code: 1, out: /incomplete: it was cancelled/ })
    t.notOk(await isOut(n3))
    await untilPossible(n1)
    const next = drill(n1, '1h')
    await until(() => isOut(n3))
    await n1.run('uncordon', 'n2')
    t.match(await next, { code: 1, out: /n2 is in service.*incomplete: somebody/s })
  },

  async 'it ends when another agent stops, that of the drilled host, or the one that runs it'(
    t,
    { n1, n2, n3 },
  ) {
    for (const [asked, stopped, ending] of [
      [n2, n1, { out: /incomplete: n1 has failed or stopped/ }],
      [n1, n2, { out: /incomplete: n2 has failed or stopped/ }],
      [n1, n3, {}],
    ] as const) {
      await untilPossible(asked)
      const run = drill(asked, '1h')
      await until(() => isOut(asked))
      await stopped.stop()
      await until(async () => !(await isOut(asked)))
      await stopped.start({ boots: false })
      t.match(await run, { code: 1, ...ending })
    }
  },

  async 'a route that stays down fails it, and an only copy gets no all-clear'(t, { n1, n2, n3 }) {
    await serve(t, n2, 'single')
    await serve(t, n2, 'broken')
    const other = await serve(t, n1, 'broken')
    await until(
      async () => (await get(n3, 'traefik')).http.services.broken?.loadBalancer.servers.length === 2,
    )
    const run = drill(n1, '10s', '--json')
    await until(() => isOut(n1))
    other.status = 500
    const { code, out, err } = await run
    t.equal(code, 1)
    t.match(err, /not taken out.*service "single"/)
    t.match(JSON.parse(out), {
      verdict: 'down',
      dependents: [{ name: 'single' }],
      routes: [
        { name: 'http://broken/', result: 'down', baseline: 200, lastFailure: 'status 500' },
        { name: 'http://single/', result: 'depends', failures: 0 },
        { result: 'up' },
        { result: 'up' },
        { result: 'unknown', requests: 0 },
      ],
    })
  },
}

t.test(
  'three hosts, of which n3 has a Traefik',
  { timeout: 240_000, skip: lacking('traefik', 'conda-forge') },
  async (t) => {
    const ports = reservePorts()
    t.teardown(() => ports.release())
    const [http, https] = [await ports.next(), await ports.next()]
    const nodes = await localCluster(t, ['n1', 'n2', 'n3'], { lb: { ports: [http, https] } })
    const traefik = startCommand(
      'traefik',
      [
        `--entryPoints.web.address=127.0.0.1:${http}`,
        `--entryPoints.websecure.address=127.0.0.1:${https}`,
        `--providers.http.endpoint=http://${nodes.n3.address}/api/v1/traefik?wait=4s`,
        '--providers.http.pollInterval=100ms',
        '--providers.providersThrottleDuration=50ms',
        '--global.checkNewVersion=false',
      ],
      { timeoutMs: 240_000 },
    )
    t.teardown(() => traefik.signal('SIGKILL'))
    for (const node of [nodes.n1, nodes.n2]) {
      await serve(t, node, 'web')
      await serve(t, node, 'safe', 'traefik.http.routers.safe.tls=true')
      await serve(
        t,
        node,
        'db',
        'traefik.tcp.routers.db.rule=HostSNI(`db`)',
        'traefik.tcp.routers.db.tls=true',
      )
    }
    await until(async () => (await get(nodes.n1, 'drill?node=n2')).routes?.length === 3)
    for (const [sentence, scenario] of Object.entries(SCENARIOS)) {
      await untilPossible(nodes.n1)
      await t.test(sentence, { timeout: 120_000 }, (t) => scenario(t, nodes))
    }
  },
)
