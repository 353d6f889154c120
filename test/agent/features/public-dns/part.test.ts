import t from 'tap'
import { silentNodes } from '../../../../agent/features/public-dns/part.ts'
import { AGENT_SESSION_NAME } from '../../../../consensus/leases/session-names.ts'
import { FakeMembership } from '../../../discovery/catalog/fixtures.ts'
import { FakeConsensus } from '../../http/fake-consensus.ts'

t.test('a node is silent only if both gossip and the leader miss it', async (t) => {
  const membership = new FakeMembership('a')
  for (const name of ['b', 'c']) membership.set(name, { status: 'suspect' })
  const client = new FakeConsensus()
  client.addSession('1', { node: 'b', name: AGENT_SESSION_NAME })
  client.addSession('2', { node: 'c', name: 'a program on that host' })
  t.strictSame(await silentNodes(membership, client), ['c'])
})
