import { Registry } from 'prom-client'
import t, { type Test } from 'tap'
import { examineProject } from '../../../../../agent/features/projects/findings/project-findings.ts'
import { setUpPoolMetrics } from '../../../../../agent/features/projects/wiring/metrics.ts'
import { eventsBetween } from '../../../../../providers/projects/schedule/changes.ts'
import { endMove } from '../../../../../providers/projects/schedule/way-back.ts'
import { requestOf, WITH_DB, withKey } from '../api/server.ts'
import { poolWith, site } from './site.ts'

async function watched(t: Test) {
  const made = await site(t)
  await made.protect()
  return { ...made, found: () => examineProject(made.record(), made.context.clusterOf()) }
}

t.test('each trouble of a standby is one finding', async (t) => {
  const { found, reportPool, report, lose } = await watched(t)
  t.same(found(), [])
  reportPool('n2', { newestEpoch: 0, currentEpoch: null })
  t.same(found(), [], 'a first copy may take long')
  reportPool('n2', { currentEpoch: null, copiedAtMs: Date.now() - 420_000 })
  t.match(found(), [{ code: 'project-standby-lagging', seen: /7 min old/ }])
  reportPool('n1', { problem: 'I/O error' })
  t.match(found(), [{ code: 'project-pool-failing', detail: 'I/O error' }])
  await report('n1', { state: 'no-data' })
  t.match(found(), [{ code: 'project-no-data', remedy: /takeover shop/ }])
  await report('n1')
  reportPool('n1')
  reportPool('n2', { isTight: true, unsent: ['s1'] })
  t.match(found(), [
    { code: 'project-pool-tight', node: 'n2' },
    { code: 'project-unsent-writes', remedy: /^Look on n2 for .*snapshots shop`.*--delete s1`\.$/ },
  ])
  lose('n2')
  t.match(found(), [{ code: 'project-standby-missing', node: null }])
})

t.test(
  'a standby that could not start the project is a finding, also while the holder is away',
  async (t) => {
    const { found, report, lose } = await watched(t)
    await report('n2', { prepared: [1], fitness: { version: 1, obstacle: 'port 80/tcp is in use' } })
    t.match(found(), [{ code: 'project-standby-unfit', node: 'n2', detail: /port 80/ }])
    lose('n1')
    t.match(found(), [{ code: 'project-takeover-waits', detail: /port 80/ }])
  },
)

t.test('a project that waits says how old its copy is', async (t) => {
  const { found, reportPool, lose } = await watched(t)
  lose('n1')
  reportPool('n2', { currentEpoch: null, copiedAtMs: Date.now() - 420_000 })
  t.match(found(), [
    { code: 'project-takeover-waits', node: null, seen: /7 min old/, remedy: /takeover shop/ },
  ])
  lose('n2')
  t.match(found(), [{ code: 'project-takeover-waits', remedy: /Bring n1 or the standby back/ }])
})

t.test('a takeover is an event, and a finding while the project has no standby', async (t) => {
  const { found, lose, change, record, reportPool, world } = await watched(t)
  const move = { id: 't1', kind: 'takeover', from: 'n2', to: 'n1', step: 'starting', sinceMs: 0 } as const
  const after = endMove(record(), move, 'done', 'it runs on n1', Date.now())
  t.match(eventsBetween(record(), after), [{ text: 'has ended the takeover: it runs on n1' }])
  await change(after)
  t.same(found(), [])
  lose('n2')
  t.match(found(), [{ code: 'project-standby-missing' }], 'the standby has had a copy since the takeover')
  reportPool('n2', { newestEpoch: 0, currentEpoch: null })
  t.match(found(), [{ code: 'project-taken-over' }])
  world.aheadMs = 600_000
  t.match(found(), [{ code: 'project-standby-missing' }])
})

t.test('metrics name projects only without access control', async (t) => {
  const metrics = new Registry()
  const space = { sizeBytes: null, usedBytes: 5, pressure: 'none' } as const
  const pools = new Map([
    ['a', poolWith([], { ageMs: 4000, space })],
    ['b', poolWith([], { ageMs: 3000, space })],
  ])
  let isAccessOff = true
  setUpPoolMetrics(
    { metrics, isAccessOff: () => isAccessOff },
    () => pools,
    () => new Map(pools.keys().map((name) => [name, 'stalled'] as const)),
  )
  t.match(await metrics.metrics(), 'standby_age_seconds{project="b"} 3')
  isAccessOff = false
  t.same((await metrics.metrics()).match(/^\w.*/gm), [
    'constellation_project_writes_state{project="",state="stalled"} 2',
    'constellation_project_standby_age_seconds{project=""} 4',
    'constellation_project_pool_used_bytes{project=""} 10',
  ])
})

t.test('a standby in the zone of its holder is reported if another zone has a host', async (t) => {
  const { found, world, deploy, run } = await watched(t)
  const foundIn = (zones: string) => {
    world.nodes = world.nodes.map((node, at) => ({ ...node, meta: { zone: zones.charAt(at) } }))
    return found()
  }
  t.same(foundIn('aab'), [], 'a user has named it')
  t.match(await deploy('--standby-on any --detach'), { code: 0 })
  t.match(foundIn('aab'), [{ code: 'project-standby-same-zone', remedy: /--standby-on n3/ }])
  t.same(foundIn('aaa'), [])
  t.same(foundIn('abc'), [])
  await run(requestOf(withKey(WITH_DB, 'standby: true, takeover: manual')))
  t.match(foundIn('aab').at(-1), { code: 'project-standby-same-zone', remedy: '`standby: n3`' })
})
