import t, { type Test } from 'tap'
import { outageLines, verdict } from '../../../../../agent/cli/doctor/lines.ts'
import { findOutages } from '../../../../../agent/features/projects/serving/outages.ts'
import { probeOwnCopies } from '../../../../../agent/features/projects/serving/own-copies.ts'
import { observedStatus } from '../../../../../agent/features/projects/serving/status.ts'
import type { Disruption } from '../../../../../agent/findings/outages.ts'
import { whyNotServing } from '../../../../../providers/projects/runner/serving.ts'
import { systemClock } from '../../../../../runtime/clock.ts'
import { site } from '../standby/site.ts'

const PAUSED: Disruption = { state: 'down', cause: 'n1: "db" is paused' }
const SILENT: Disruption = { state: 'unknown', cause: 'n1 does not answer' }

/** `shop` has reported `ready` on n1. `says` returns its states in the list and in the detail, and the first lines of `status`. */
async function shop(t: Test) {
  const server = await site(t)
  await server.protect()
  const get = async (path: string) => (await server.anonymous(`GET /api/v1/projects${path}`)).json()
  const says = async (
    copy: Disruption | null | undefined,
    routes: Disruption | null = null,
  ): Promise<string[]> => {
    const observation = {
      ofCopy: (_: string, node: string) => (node === 'n1' ? copy : undefined),
      ofRoutes: () => routes,
    }
    server.world.observation = observation
    const { projects, mayBeStale } = await get('')
    const outages = findOutages({ cluster: server.context.clusterOf(), mayBeStale, observation })
    return [projects[0].state, (await get('/shop')).summary.state, ...outageLines(outages)]
  }
  return { ...server, get, says }
}

t.test('a project runs only while its host and its routes confirm that', async (t) => {
  const { says, get, change, lose, consensus } = await shop(t)
  t.same(await says(null), ['running', 'running'])
  t.same(await says(undefined), ['running', 'running'], 'a host of an earlier release is taken at its report')
  t.same(await says(PAUSED), ['down', 'down', 'shop is down: n1: "db" is paused'])
  t.equal((await get('/shop?reported=true')).summary.state, 'running')
  t.same(await says(SILENT), ['unknown', 'unknown', 'shop is in an unknown state: n1 does not answer'])
  t.same(await says(null, { state: 'down', cause: 'no address' }), [
    'down',
    'down',
    'shop is down: no address',
  ])
  consensus.leader = null
  t.same(await says(null), ['running', 'running'], 'an answer needs no quorum')
  t.match(
    (await says(null, { state: 'down', cause: 'no address' }))[2],
    /no address, and this host has no quorum/,
  )
  t.match(await says(undefined), ['unknown', 'unknown', /unknown state: .*no quorum/, /the last report was/])
  consensus.leader = 'peer-1'
  await change({ move: { id: 'm', from: 'n1', to: 'n2', step: 'stopping', sinceMs: 0 } })
  t.same(await says(null), ['moving', 'moving'], 'a change is no outage while the copy serves')
  t.match(await says(PAUSED), ['moving', 'moving', /^shop is down: it is moving \(from n1 to n2/])
  await change({ move: { id: 'm', kind: 'restore', from: 'n1', to: 'n1', step: 'starting', sinceMs: 0 } })
  t.equal((await says(PAUSED))[2], 'shop is down: the restore on n1: starting')
  await change({ move: null })
  lose('n1')
  t.match(await says(SILENT), ['down', 'down', 'shop is down: n1 is away', /projects takeover shop/])
  await change({ wanted: 'stopped' })
  t.match((await says(undefined))[2], /^shop is stopped: .*projects start shop/)
})

t.test(
  'a project whose host lives and whose Docker hangs is not called down, since it may serve',
  async (t) => {
    const { context, lose, record } = await shop(t)
    lose('n1')
    const lost = context.clusterOf()
    const cluster = { ...lost, nodes: lost.nodes.map((node) => ({ ...node, isAlive: true })) }
    const hung: Disruption = { state: 'unknown', cause: 'Docker on n1 does not answer' }
    const observation = { ofCopy: () => hung, ofRoutes: () => null }
    t.match(findOutages({ cluster, mayBeStale: false, observation }), [hung])
    t.match(observedStatus(record(), { cluster, mayBeStale: false, observation }), {
      state: 'unknown',
      text: /Check Docker on n1/,
    })
  },
)

t.test('an armed project without a spare voter, and without a quorum', async (t) => {
  const { says, get, change, record, world, consensus, lose } = await shop(t)
  await change({
    standby: { ...record().standby, state: 'armed', takeover: 'auto' },
    assignments: record().assignments.map((each) => ({ ...each, isGuarded: true, mayRunUnguarded: false })),
  })
  t.equal((await get('/shop')).standby.state, 'armed')
  world.neededVoters = ['n1', 'n2']
  t.match((await get('/shop')).standby, { state: 'alone', lacksVoter: true })
  t.equal((await get('?protection=true')).projects[0].protection.data[0].standby.state, 'alone')
  consensus.leader = null
  t.match(await says(PAUSED), ['down', 'down', /^shop is down: .*no quorum/, /start shop --without-quorum/])
  lose('n1')
  t.match((await says(SILENT))[3], /Bring n1 back.*projects takeover shop/, 'nobody can type on a dead host')
})

t.test('the first line tells what the host has announced, and the last counts the application', async (t) => {
  const cluster = (await shop(t)).context.clusterOf()
  const outagesWith = (facts: object) =>
    findOutages({
      cluster: {
        ...cluster,
        nodes: cluster.nodes.map((node) => (node.name === 'n1' ? { ...node, ...facts } : node)),
      },
      mayBeStale: false,
      observation: { ofCopy: () => PAUSED, ofRoutes: () => null },
    })
  const left = { status: 'away', isAlive: false, hasLeft: true }
  t.has(outagesWith({ isShuttingDown: true }), [{ cause: `n1 is shutting down; ${PAUSED.cause}` }])
  t.has(outagesWith({ ...left, isShuttingDown: true }), [{ cause: 'n1 has shut down or is rebooting' }])
  t.has(outagesWith(left), [{ state: 'down', cause: 'the agent of n1 has stopped' }])
  t.equal(verdict([{ severity: 'warn' }], outagesWith({})), '1 application down, 1 warning')
})

t.test('a copy whose host still works on it counts as ready only if visitors are served', async (t) => {
  const { context, record } = await shop(t)
  const cluster = { ...context.clusterOf(), reportsOf: () => new Map() }
  const shown = (copy: Disruption | null | undefined, routes: Disruption | null, project = record()) =>
    observedStatus(project, {
      cluster,
      mayBeStale: false,
      observation: { ofCopy: () => copy, ofRoutes: () => routes },
    })
  t.match(shown(null, null), {
    state: 'starting',
    ready: 1,
    text: 'it serves its visitors; its hosts are finishing the start',
  })
  const unrouted = structuredClone(record())
  for (const service of unrouted.versions.flatMap(({ shape }) => shape.services)) service.isRouted = false
  t.match(shown(null, null, unrouted), { ready: 1, text: 'its containers run; its hosts' })
  for (const status of [shown(PAUSED, null), shown(undefined, null), shown(null, SILENT)])
    t.match(status, { ready: 0, text: /^n1: / })
})

t.test('the outage of a move lasts until the new host has reported a ready copy', async (t) => {
  const { context, change } = await shop(t)
  await change({ move: { id: 'm', from: 'n2', to: 'n1', step: 'starting', sinceMs: 0 } })
  const outagesWith = (facts: object) =>
    findOutages({
      cluster: { ...context.clusterOf(), ...facts },
      mayBeStale: false,
      observation: { ofCopy: () => null, ofRoutes: () => null },
    })
  t.match(outagesWith({ reportsOf: () => new Map() }), [{ state: 'unknown', cause: /have just started/ }])
  t.same(outagesWith({}), [])
})

const container = (id: string, more = {}) => ({
  id,
  state: 'running',
  exitCode: 0,
  health: null,
  labels: { 'com.docker.compose.project': 'shop', 'com.docker.compose.service': id.replace(/\d/, '') },
  ...more,
})

/** Returns what n1 answers about a copy with a working `db`, a finished job, and these containers of `web`. */
async function answer(
  webs: readonly object[],
  {
    listed = webs,
    engine = async () => {},
    isLinked = true,
    missedTicks = 0,
    aside = '',
    poolFault = null,
    roleOnN3 = 'copy',
    recordOnN3 = 'shop',
    isExternal = false,
    clock = systemClock,
  } = {},
) {
  const others = [container('db'), container('job', { state: 'exited' })]
  const services = ['web', 'db', 'job'].map((name) => ({ name, isJob: name === 'job' }))
  const context = {
    project: { current: 1, rollout: null, placement: {}, versions: [{ number: 1, shape: { services } }] },
    assignment: { version: 1 },
    saved: { now: { running: 1, containers: { web: { isKept: true } } } },
    tracked: () => ({}),
    containers: { list: async () => [...others, ...listed] },
    with: { traffic: { problemOf: () => null }, data: { poolFaultOf: async () => poolFault } },
  }
  const fates = () =>
    [...others, ...webs].map((each) => ({ translation: { container: each }, stopping: each.stopping }))
  const containers = {
    engine: { use: engine },
    source: { fates, standing: { connected: true } },
    shares: { of: (id) => (id === aside ? 'none' : undefined) },
  }
  const now = {
    held: [{ name: 'back' }],
    uses: [{ record: 'shop', network: 'back', isExternal }],
    peers: [{ node: 'n3', endpoints: [{ network: 'back', record: recordOnN3 }] }],
    allocations: [{ name: 'back', hosts: [{ node: 'n3' }] }],
  }
  const runner = {
    copyOf: () => ({
      whyNotServing: (known, signal) => whyNotServing(context, { known, isReady: true }, signal),
    }),
    clusterNetworks: {
      state: { now },
      links: { isUp: () => isLinked },
      exchange: { peers: new Map([['n3', { missedTicks }]]) },
    },
  }
  const { shop } = await probeOwnCopies(
    { node: 'n1', views: { containers }, clock },
    runner,
    ['shop'],
    [{ name: 'shop', assignments: [{ node: 'n3', role: roleOnN3 }] }],
  )
  return shop && `${shop.state}: ${shop.cause}`
}

t.test('a host tells at once what keeps its copy from serving', async (t) => {
  const well = [container('web')]
  const starting = { health: { status: 'starting' } }
  t.equal(await answer(well), null)
  for (const [fault, text] of [
    [{ state: 'exited' }, 'has stopped'],
    [{ state: 'paused' }, 'is paused'],
    [{ stopping: true }, 'is stopping'],
    [starting, 'is starting'],
    [{ health: { status: 'unhealthy' } }, 'is unhealthy'],
  ])
    t.equal(await answer([container('web', fault)]), `down: n1: "web" ${text}`)
  t.equal(await answer(well, { aside: 'web' }), 'down: n1: "web" gets no requests')
  t.equal(await answer([]), 'down: n1: a container was removed')
  t.equal(
    await answer(well, { poolFault: 'has become read-only' }),
    'down: n1: its pool has become read-only',
  )
  t.equal(await answer([...well, container('web2', starting)]), null, 'a start beside the old container')
  t.equal(await answer([container('web', starting)], { listed: well }), null, 'an event that is not read yet')
  t.equal(await answer(well, { isLinked: false }), 'down: n1: the link of the network "back" is down')
  t.equal(await answer(well, { missedTicks: 100 }), 'unknown: n1: the network "back" does not reach n3')
  const idle = { missedTicks: 100, roleOnN3: 'spare' }
  t.equal(await answer(well, idle), null, 'nothing of the project runs on the silent host')
  t.match(await answer(well, { ...idle, recordOnN3: 'blog' }), /^unknown/)
  t.match(await answer(well, { ...idle, isExternal: true }), /^unknown/)
  const silent = 'unknown: Docker on n1 does not answer'
  t.equal(await answer(well, { engine: () => Promise.reject(new Error('refused')) }), silent)
  const clock = { after: (_ms, act) => systemClock.after(0, act) }
  t.equal(await answer(well, { engine: () => new Promise(() => {}), clock }), silent)
})
