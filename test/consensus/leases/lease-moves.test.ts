import type { Test } from 'tap'
import { LeaseKeeper } from '../../../consensus/leases/leases.ts'
import { systemClock } from '../../../runtime/clock.ts'
import { until } from '../../until.ts'
import { t } from '../../world/tap.ts'
import { silent, TestCluster } from '../cluster.ts'

/** Two keepers of the lease `l`; `a` holds it. `b` is the last choice, and yields unless an operator chose it. */
async function pair(t: Test) {
  const cluster = new TestCluster()
  await cluster.found(1)
  const client = cluster.client('a')
  const parts = { client, clock: systemClock, log: silent }
  const lease = { names: ['l'], ttlMs: 60_000 }
  const a = new LeaseKeeper({ node: 'a', ...lease }, parts)
  const b = new LeaseKeeper(
    { node: 'b', ...lease, rank: () => 1, whyYield: (_, wasChosen) => (wasChosen ? null : 'b is worse') },
    parts,
  )
  t.teardown(async () => {
    await Promise.all([a.stop(), b.stop()])
    await cluster.close()
  })
  await a.start()
  await until(() => a.holds('l'))
  await b.start()
  return { a, b, client }
}

t.test('the history says who held a lease and why it moved', async (t) => {
  const { a, client } = await pair(t)
  await a.move('l', 'b')
  await a.move('l', null)
  await a.move('l', 'b')
  await client.propose({ type: 'session.destroy', id: a.list()[0]?.session ?? '' })
  await until(async () => (await a.history()).length === 5 && a.holds('l'))
  const history = await a.history()
  t.strictSame(
    history.map(({ holder, reason }) => `${holder}: ${reason}`),
    [
      'a: first holder',
      'b: an operator moved it from a',
      'a: an operator released it from b',
      'b: an operator moved it from a',
      'a: the session of b ended',
    ],
  )
  t.equal(history.at(-1)?.fencingToken, a.list()[0]?.fencingToken)
})

t.test('the history keeps the last 32 holders', async (t) => {
  const { a } = await pair(t)
  const tokens: (number | null)[] = []
  for (let i = 0; i < 34; i++) tokens.push((await a.move('l', 'a')).fencingToken)
  t.strictSame(
    (await a.history()).map(({ fencingToken }) => fencingToken),
    tokens.slice(-32),
  )
})

t.test('a lease that the chosen node does not take comes back, and the operator is told', async (t) => {
  const { a, b } = await pair(t)
  await b.stop()
  await t.rejects(a.move('l', 'b'), { code: 'CST_REFUSED', message: 'b did not take l; a holds it' })
})

t.test('a holder that yields in vain takes the lease again and keeps it', async (t) => {
  const { a, b } = await pair(t)
  await a.stop()
  await until(async () => (await b.history()).length >= 3 && b.holds('l'))
  t.strictSame(
    (await b.history()).map(({ reason }) => reason),
    ['first holder', 'a stopped', 'b is worse'],
  )
})
