import { setImmediate as turn } from 'node:timers/promises'
import t from 'tap'
import { Handover } from '../../../../agent/features/traefik/handover.ts'
import { NodeReports } from '../../../../discovery/mesh/reports.ts'
import { FakeTimers } from '../../../fake-timers.ts'

/** n1 has published version 5 of its record. It has no Traefik; n2 has one, unless `isOld` leaves n2 without the report. */
function cluster({ isOld = false, polls = [{ etag: 'before', agoMs: 0, local: null }] } = {}) {
  const clock = new FakeTimers()
  const n2 = { sequence: 4, etag: 'before', polls, applied: 'before' as string | null }
  const handlers = new Map()
  const members = ['n1', 'n2'].map((id) => ({ id, status: 'alive' }))
  const make = (node: string, traefik: unknown) => {
    const mesh = {
      id: node,
      onRequest: (_: string, handler: unknown) => handlers.set(node, handler),
      request: (peer: string, _: string, payload: Uint8Array) =>
        handlers.get(peer)(node, payload, new AbortController().signal),
    }
    const reports = new NodeReports({ mesh })
    if (isOld && node === 'n2') return null
    return new Handover({
      node,
      reports,
      clock,
      traefik,
      hasApplied: async (_, etag) => (n2.applied === null ? null : n2.applied === etag),
      membership: { members: () => members },
      published: () => ({ incarnation: 1, sequence: 5 }),
      catalog: { node: () => ({ record: { version: { incarnation: 1, sequence: n2.sequence } } }) },
    })
  }
  make('n2', { traefikPolls: () => n2.polls, latest: async () => ({ etag: n2.etag }) })
  let isApplied = false
  void make('n1', null)
    .applied(new AbortController().signal)
    .then(() => {
      isApplied = true
    })
  const after = async (ms: number) => {
    await turn()
    for (let passed = 0; passed < ms; passed += 50) {
      clock.advance(50)
      await turn()
    }
    return isApplied
  }
  return { n2, after }
}

t.test('it waits for the gossip, for the poll, and for Traefik to apply what it has fetched', async (t) => {
  const { n2, after } = cluster()
  t.notOk(await after(3000), 'the poller has the latest document, but that lacks the change')
  Object.assign(n2, { sequence: 5, etag: 'with' })
  t.notOk(await after(3000), 'the agent has the change, and the poller has not')
  Object.assign(n2, { sequence: 6, etag: 'later', polls: [{ etag: 'with', agoMs: 0, local: null }] })
  t.notOk(await after(1900))
  t.ok(await after(200), 'although the document has changed again')
})

t.test('a Traefik that never fetches holds an update up only for a while', async (t) => {
  const { after } = cluster()
  t.notOk(await after(16_000))
  t.ok(await after(1500))
})

t.test('without a Traefik it waits only for the gossip', async (t) => {
  const { n2, after } = cluster({ polls: [{ etag: 'before', agoMs: 60_000, local: null }] })
  t.notOk(await after(100))
  n2.sequence = 5
  t.ok(await after(50))
})

t.test('the Traefik of a node that cannot tell gets the default times', async (t) => {
  const { after } = cluster({ isOld: true })
  t.notOk(await after(6900))
  t.ok(await after(200))
})

const FETCHED = { etag: 'with', agoMs: 0, local: null }
const CONFIRMING = { ...FETCHED, pingPort: 8580 }

t.test('a Traefik that shows what it has applied needs no pause', async (t) => {
  const { n2, after } = cluster({ polls: [CONFIRMING] })
  Object.assign(n2, { sequence: 5, etag: 'with' })
  t.notOk(await after(500))
  n2.applied = 'with'
  t.ok(await after(50))
})

t.test('the pause stays unless every Traefik confirms', async (t) => {
  for (const [polls, applied, ms] of [
    [[CONFIRMING, FETCHED], 'with', 2000],
    [[CONFIRMING], null, 2000],
    [[CONFIRMING], 'before', 4000],
  ] as const) {
    const { n2, after } = cluster({ polls: [...polls] })
    Object.assign(n2, { sequence: 5, etag: 'with', applied })
    t.same([await after(ms - 100), await after(300)], [false, true])
  }
})
