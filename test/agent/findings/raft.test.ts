import t from 'tap'
import { raftFindings, raftProblem, zoneFindings } from '../../../agent/findings/rules/raft.ts'
import type { ConsensusStatus, RaftPeer } from '../../../consensus/client.ts'
import { FakeConsensus } from '../http/fake-consensus.ts'

/** The problem of a cluster with the voters a, b, c …, of which only the `answering` ones answer. */
function problem(
  voters: string,
  answering: string,
  differences: Partial<ConsensusStatus> = {},
): string | null {
  const status = new FakeConsensus().status()
  const [peer] = status.peers
  if (peer === undefined) throw new Error('a peer')
  const peers = [...voters].map((id) => ({ ...peer, id, voter: true }))
  return raftProblem(
    { ...status, leader: null, peers, ...differences },
    (id) => id.toUpperCase(),
    (id) => answering.includes(id),
  )
}

t.test('without a leader it says how many answer, how many are needed and who is silent', async (t) => {
  t.equal(problem('abc', 'a'), 'no leader: 1 of 3 voters answer, 2 are needed; silent: B, C')
  t.equal(problem('ab', 'a'), 'no leader: 1 of 2 voters answer, 2 are needed; silent: B')
  t.equal(problem('abc', 'ab'), 'no leader: 2 of 3 voters answer, which is enough: an election is under way')
  t.equal(problem('', ''), 'no leader: this node has not heard from its cluster yet')
})

t.test('during a joint change both majorities are needed', async (t) => {
  const joint = { incoming: ['a', 'd', 'e'], outgoing: ['a', 'b', 'c'] }
  t.equal(problem('abcde', 'abc', { joint }), 'no leader: 1 of 3 voters answer, 2 are needed; silent: D, E')
  t.equal(
    problem('abcde', 'a', { joint }),
    'no leader: 1 of 3 voters answer, 2 are needed; silent: D, E; and 1 of 3 voters answer, 2 are needed; silent: B, C',
  )
})

t.test('with a leader only what is silent is worth a word', async (t) => {
  t.equal(problem('abc', 'abc', { leader: 'a' }), null)
  t.equal(problem('abc', 'ab', { leader: 'a' }), 'voters that do not answer this node: C')
})

t.test('what this node is not part of', async (t) => {
  t.equal(problem('', '', { clusterId: null }), 'this node belongs to no cluster yet')
  t.match(problem('abc', 'abc', { leader: 'a', role: 'none' }), /no member of the Raft group/)
  t.match(problem('abc', 'abc', { failure: 'disk full' }), /has stopped on this node: disk full/)
  t.match(problem('abc', 'abc', { supersededBy: 'x+1-0' }), /recovered without it as x\+1-0/)
})

t.test('three hosts are not well while only one votes, unless an operator wants that', async (t) => {
  const codes = (cordoned: string) => {
    const peers = [...'abc'].map((id) => ({ id, voter: id === 'a', cordoned: id === cordoned }) as RaftPeer)
    return raftFindings({ ...new FakeConsensus().status(), peers }, String, () => true).map(
      ({ code }) => code,
    )
  }
  t.same(codes(''), ['few-voters'])
  t.same(codes('c'), [])
})

t.test('one host is well, and the second of two is told how to go on without the first', async (t) => {
  const found = (ids: string, id: string, standing = 'current', member?: object) => {
    const peers = [...ids].map((each) => ({ id: each, voter: each === 'a' }) as RaftPeer)
    const status = { ...new FakeConsensus().status(), id, leader: 'a', peers }
    const pair = ids.length === 2 && { pair: { other: 'a', standing } }
    return raftFindings(
      { ...status, ...pair },
      String,
      (each) => each === id,
      () => member,
    )
  }
  t.same(found('a', 'a'), [])
  for (const ids of ['ab', 'abc']) {
    t.match(found(ids, 'b', 'current', { status: 'left', meta: {} }), [
      { remedy: /^Run .*systemctl start.* on a/ },
    ])
    t.match(found(ids, 'b', 'current', { status: 'left', meta: { shutdown: 'done' } }), [
      { remedy: /^Wait for the boot/ },
    ])
    t.match(found(ids, 'b', 'current', { status: 'failed', meta: {} }), [{ remedy: /^Check the network/ }])
  }
  t.match(found('ab', 'b', 'unconfirmed'), [{ seen: /may run twice/ }])
  t.match(found('ab', 'b'), [
    {
      code: 'no-quorum',
      seen: 'a does not answer, and b takes over only on your command',
      remedy: /projects takeover NAME/,
    },
  ])
})

t.test('a zone that holds the quorum is reported only if the hosts allow better', async (t) => {
  const found = (voters: string, others = '') => zoneFindings([...voters], [...voters, ...others])
  t.match(found('aab', 'c'), [{ seen: /"a" has 2 of the 3 voters/, remedy: /raft add/ }])
  t.match(found('aaabc', 'a'), [{ remedy: /cluster.voters 3/ }])
  t.same(found('aabbc'), [])
  t.same(found('aab', 'bb'), [], 'two zones')
  t.same(found('a', 'bc'), [], 'a single voter has a finding of its own')
  t.same(zoneFindings(['', '', ''], ['', '', '']), [], 'no zones')
})
