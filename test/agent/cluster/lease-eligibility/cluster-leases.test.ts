import { ClusterLeases } from '../../../../agent/cluster/lease-eligibility/cluster-leases.ts'
import { IngressPlacement } from '../../../../agent/features/load-balancer/placement.ts'
import { writerPolicy } from '../../../../agent/features/public-dns/eligibility.ts'
import { systemClock } from '../../../../runtime/clock.ts'
import { silent, TestCluster } from '../../../consensus/cluster.ts'
import { FakeMembership } from '../../../discovery/catalog/fixtures.ts'
import { until } from '../../../until.ts'
import { t } from '../../../world/tap.ts'

t.test('a move that would be undone at once is refused, and the lease stays', async (t) => {
  const cluster = new TestCluster()
  await cluster.found(1)
  const client = cluster.client('a')
  const membership = new FakeMembership('a')
  membership.set('a', { meta: { lb: 'up' } })
  membership.set('b', { meta: { lb: 'down' } })
  membership.set('c', { status: 'failed' })
  membership.set('d', { meta: { lb: 'up' } })
  await client.cordon('b', 'b')
  await client.drain('d', 'd')
  const eligibility = { membership, status: () => client.status() }
  const leases = new ClusterLeases({ node: 'a' }, { membership, client, clock: systemClock, log: silent })
  const placement = new IngressPlacement(
    { names: ['lb_leader'], minHoldMs: 30_000 },
    { ...eligibility, leases: () => leases.list(), now: systemClock.now },
  )
  leases.define('lb_leader', { placement })
  leases.define('dns_writer', writerPolicy(eligibility))
  t.teardown(async () => {
    await leases.stop()
    await cluster.close()
  })
  await leases.start()
  await until(() => leases.list().every(({ heldBySelf }) => heldBySelf))
  for (const [lease, to, message] of [
    ['lb_leader', 'b', 'the ingress health check of b fails'],
    ['lb_leader', 'c', 'c is not alive'],
    ['lb_leader', 'd', 'd is drained'],
    ['lb_leader', null, 'no other node can hold it'],
    ['dns_writer', 'b', 'b is cordoned'],
    ['run-once/db', 'b', 'drain its holder'],
  ] as const)
    await t.rejects(leases.move(lease, to), { code: 'CST_REFUSED', message })
  t.equal((await leases.history()).length, 2)
})
