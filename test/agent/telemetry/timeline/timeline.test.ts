import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { ClusterEventLog } from '../../../../agent/telemetry/cluster-events/event-log.ts'
import type { ClusterEventType } from '../../../../agent/telemetry/cluster-events/event-types.ts'
import { Journal, KEPT_MS } from '../../../../agent/telemetry/timeline/journal.ts'
import { mergeObservations } from '../../../../agent/telemetry/timeline/merge.ts'
import { type Observation, observationOf } from '../../../../agent/telemetry/timeline/observation.ts'
import { Timeline } from '../../../../agent/telemetry/timeline/timeline.ts'
import { silent } from '../../../consensus/cluster.ts'
import { FakeMembership } from '../../../discovery/catalog/fixtures.ts'
import { fakeReports } from '../../../discovery/fake-reports.ts'
import { until } from '../../../until.ts'
import { t } from '../../../world/tap.ts'
import { type LocalNode, localCluster } from '../../local-cluster.ts'
import { closedServer, rules } from '../../security/access/fixtures.ts'

function seen(second: number, type: ClusterEventType, data: Record<string, unknown>): Observation {
  return observationOf({ type, time: new Date(second * 1000).toISOString(), data })
}
const failed = (second: number, node = 'n4'): Observation => seen(second, 'node-failed', { node })
const textsOf = (entries: readonly { text: string }[]): string[] => entries.map(({ text }) => text)

t.test('a happening stands once, however many saw it', async (t) => {
  const merged = (lists: Record<string, Observation[]>) => mergeObservations(new Map(Object.entries(lists)))
  const times = (lists: Record<string, Observation[]>) => merged(lists).map(({ atMs }) => atMs / 1000)
  t.same(times({ n1: [failed(1), failed(2)], n2: [failed(3), failed(4)] }), [2, 1], 'a flap, heard late')
  t.same(times({ n1: [failed(1)], n2: [failed(100)] }), [100, 1], 'each fills the gap of the other')
  const leads = (second: number) => seen(second, 'leader-changed', { leader: 'n1', term: 4 })
  t.same(times({ n1: [leads(1)], n2: [leads(900)] }), [1], 'a term begins once')
  const cut = merged({ n1: [failed(1, 'n3')], n2: [failed(1, 'n3')], n3: [failed(2, 'n1')] })
  t.strictSame(
    cut.map(({ onlyWitness }) => onlyWitness),
    ['n3', undefined],
  )
})

t.test('a wrong clock makes no second entry, and a silent node is named', async (t) => {
  const membership = new FakeMembership('n1')
  for (const id of ['n1', 'n2', 'n3']) membership.set(id, {})
  membership.set('replaced', { name: 'n2', status: 'failed' })
  const ask = async (id: string) => {
    if (id === 'n3') throw new Error('this node makes no such report')
    const ahead = id === 'n2' ? 3600 : 0
    return { nowMs: (100 + ahead) * 1000, sightings: [failed(50 + ahead), { kind: 'of-a-later-release' }] }
  }
  const timeline = new Timeline({
    journal: { list: () => [] },
    reports: fakeReports(ask),
    membership,
    wall: () => 100_000,
  })
  t.same(await timeline.read({ limit: 9, kinds: [] }, new AbortController().signal), {
    entries: [failed(50)],
    missing: ['n3'],
  })
})

t.test('the journal is bounded, and outlives a restart and a damaged file', async (t) => {
  const dataDir = t.testdir()
  let nowMs = 0
  const clock = { now: () => nowMs, wall: () => nowMs }
  const events = new ClusterEventLog({ ...clock, log: silent })
  const open = async () => {
    const journal = new Journal(
      { node: 'n1', dataDir },
      { events, clock, hasCaughtUp: () => true, log: silent },
    )
    await journal.start()
    return journal
  }
  writeFileSync(join(dataDir, 'timeline.json'), '[{"at')
  const first = await open()
  events.add('node-failed', { node: 'n2' })
  for (let i = 0; i < 5000; i++)
    events.add('service-down', { node: 'n1', service: 'web', reason: 'x'.repeat(999) })
  await first.stop()
  nowMs = 1000
  const second = await open()
  t.equal(second.list().length, 2004)
  t.ok(textsOf(second.list()).includes('n2 has failed'))
  t.ok(second.list().every(({ text }) => text.length <= 300))
  nowMs = KEPT_MS + 1
  t.same(textsOf(second.list()), ['n1 joined'])
  await second.stop()
})

t.test('a token sees its own nodes and services, and the limit counts these', async (t) => {
  const entries = [
    seen(5, 'leader-changed', { leader: 'n1', term: 1 }),
    seen(4, 'user-event', { name: 'deploy' }),
    seen(3, 'service-up', { node: 'n1', service: 'db' }),
    seen(2, 'service-up', { node: 'n2', service: 'web' }),
    { ...seen(1, 'service-up', { node: 'n1', service: 'web' }), onlyWitness: 'n2' },
  ]
  const { grant, anonymous, operator } = await closedServer(t, {
    timeline: { read: async ({ limit }) => ({ entries: entries.slice(0, limit), missing: ['n2'] }) },
  })
  const web = await grant(rules('node n1 read, service web read'))
  const shown = (await web('GET /api/v1/timeline?limit=1')).json()
  t.same([textsOf(shown.entries), shown.missing], [['web is up on n1 (seen by one node only)'], []])
  t.has(shown.entries, [{ unconfirmed: true, seenBy: null }], 'the name of a hidden witness stays hidden')
  t.strictSame(
    (await operator('GET /api/v1/timeline?limit=&node='))
      .json()
      .entries.map((each) => [each.unconfirmed, each.seenBy]),
    [...Array(4).fill([false, null]), [true, 'n2']],
  )
  t.equal((await anonymous('GET /api/v1/timeline')).statusCode, 403)
  for (const bad of ['limit=0', 'limit=x', 'kind=x'])
    t.equal((await operator(`GET /api/v1/timeline?${bad}`)).statusCode, 400)
})

t.test('an agent that was down shows what it missed, and its start invents nothing', async (t) => {
  const { n1, n3 } = await localCluster(t, ['n1', 'n2', 'n3'])
  const read = async (node: LocalNode, query: string) =>
    textsOf(JSON.parse((await node.ask(`/api/v1/timeline?${query}`)).text).entries)
  await n3.stop()
  await n1.put('/v1/agent/service/register', { Name: 'web', Port: 80 })
  await n1.put('/v1/agent/service/deregister/web')
  await n3.start()
  await until(async () => (await n3.ask('/readyz')).status === 200)
  await until(async () => (await read(n1, 'node=n3&kind=node-joined')).length > 1)
  for (const node of [n1, n3]) {
    t.same(await read(node, 'service=web'), [
      'web is down on n1: it is registered no more',
      'web is up on n1',
    ])
    t.same(await read(node, 'kind=node-joined&kind=node-left'), [
      'n3 joined',
      'n3 left',
      'n3 joined',
      'n2 joined',
      'n1 joined',
    ])
  }
})
