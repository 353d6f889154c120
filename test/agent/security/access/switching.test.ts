import t from 'tap'
import { ClusterBoundary } from '../../../../agent/security/access/cluster-boundary.ts'
import { FakeMembership } from '../../../discovery/catalog/fixtures.ts'
import { fakeReports } from '../../../discovery/fake-reports.ts'
import { openServer } from './fixtures.ts'

/** Switches access control on at n1. n2 follows at once, but hears the same of n1 only after so many requests. */
async function enableBeside(t, requestsUntilHeard) {
  const seenByN2 = new FakeMembership('n2')
  const boundary = new ClusterBoundary('n2', seenByN2)
  seenByN2.set('n2', { meta: { cluster: 'a', acl: '12' } })
  seenByN2.set('n1', { meta: { cluster: 'a', acl: '0' } })
  const refusal = () => boundary.refusal('n1', 'report', 'in')
  let requests = 0
  const reports = fakeReports(async () => {
    if (++requests === requestsUntilHeard) seenByN2.set('n1', { meta: { cluster: 'a', acl: '12' } })
    throw new Error(refusal() ?? 'this node makes no such report')
  })
  const { anonymous, membership, access } = await openServer(t, { reports })
  membership.set('n2', { status: 'alive', meta: { acl: '0' } })
  access.onChange(() =>
    membership.set('n2', { meta: { acl: String(access.directory.onSince('access') ?? 0) } }),
  )
  const { statusCode } = await anonymous('PUT /api/v1/access/enable')
  return { statusCode, requests, refusal: refusal() }
}

t.test('`access enable` ends when the other nodes accept the requests of this node', async (t) => {
  t.strictSame(await enableBeside(t, 3), { statusCode: 200, requests: 3, refusal: null })
})

t.test('a node that keeps refusing does not cost the operator the token', async (t) => {
  t.match(await enableBeside(t, Infinity), { statusCode: 200, refusal: /does not enforce/ })
})
