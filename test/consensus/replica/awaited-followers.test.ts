import t from 'tap'
import { composeMessage } from '../../../consensus/raft/outgoing.ts'
import { AwaitedFollowers } from '../../../consensus/replica/awaited-followers.ts'
import { RaftGroup } from '../raft/harness.ts'

function fixture() {
  const group = new RaftGroup([...'abcde'])
  group.campaign('a')
  const clock = { time: 0, now: (): number => clock.time }
  const followers = new AwaitedFollowers(clock, () => group.raft('a'))
  const acknowledge = (nodes: string, index: number): void => {
    for (const from of nodes) followers.heard(composeMessage('appendResponse', from, 'a', 1, { index }))
  }
  const awaited = (): string => [...'bcde'].filter((id) => followers.has(id)).join('')
  return { leader: group.raft('a'), clock, followers, acknowledge, awaited }
}

t.test('the voters that completed the last majority are awaited', async (t) => {
  const { acknowledge, awaited } = fixture()
  acknowledge('xee', 1)
  t.equal(awaited(), 'bcde', 'a node without a vote and a repeated answer make no majority')
  acknowledge('cbd', 1)
  t.equal(awaited(), 'ce')
  acknowledge('db', 2)
  t.equal(awaited(), 'bd')
})

t.test('so is a follower whose clients write or read, and one that may have lost appends', async (t) => {
  const { leader, clock, followers, acknowledge, awaited } = fixture()
  acknowledge('bcde', 1)
  followers.serves('e')
  t.equal(awaited(), 'bce')
  clock.time += 1000
  leader.reportUnreachable('d')
  t.equal(awaited(), 'bcd')
})
