import t from 'tap'
import { initialConfiguration, isJoint } from '../../../consensus/raft/configuration.ts'
import { disk, RaftGroup } from './harness.ts'

/**
 * Of the voters a, b and c, a is dead, and the leader b replaces it by d. b commits the end of the joint configuration and dies.
 * Only the nodes in `told` have heard of that commit. c has the longest log.
 */
function leaderDiesAfterChange(told: readonly string[]): RaftGroup {
  const group = new RaftGroup([])
  for (const id of 'abcd') group.add(id, disk({ ...initialConfiguration(['a', 'b', 'c']), learners: ['d'] }))
  group.crash('a')
  group.campaign('b')
  const leader = group.raft('b')
  const end = leader.log.lastIndex + 2
  group.drops = ({ to, commit }) => commit >= end && !told.includes(to)
  leader.proposeChange({
    steps: [
      { kind: 'addVoter', node: 'd' },
      { kind: 'addLearner', node: 'a' },
    ],
  })
  group.process('b')
  while (leader.log.lastIndex < end) group.deliver()
  group.propose('b', 'only c gets this')
  group.drops = ({ to, commit, entries }) =>
    (commit >= end && !told.includes(to)) || (to === 'd' && entries.length > 0)
  group.lose(({ to, entries }) => to === 'd' && entries.some(({ index }) => index > end))
  group.settle()
  group.tickAll(2)
  group.crash('b')
  group.heal()
  return group
}

function stillJoint(group: RaftGroup): string[] {
  return ['b', 'c', 'd'].filter((id) => isJoint(group.raft(id).configuration))
}

t.test(
  'a voter learns from a candidate with a shorter log that the joint configuration is over',
  async (t) => {
    const group = leaderDiesAfterChange(['d'])
    t.same(stillJoint(group), ['c'])
    group.tickAll(40)
    t.equal(group.leader(), 'c')
    t.same(group.applied('d'), ['only c gets this'])
  },
)

for (const back of ['a', 'b']) {
  t.test(`if no survivor knows that it is over, there is no leader until ${back} returns`, async (t) => {
    const group = leaderDiesAfterChange([])
    t.same(stillJoint(group), ['c', 'd'])
    group.tickAll(205)
    t.throws(() => group.leader(), /there is a leader/)
    group.restart(back)
    group.tickAll(40)
    t.ok(group.leader())
    t.same(stillJoint(group), [])
  })
}
