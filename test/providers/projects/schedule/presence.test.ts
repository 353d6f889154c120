import t from 'tap'
import type { MemberStatus } from '../../../../discovery/membership/types.ts'
import { Presence } from '../../../../providers/projects/schedule/presence.ts'

/** When a host counts as lost, in seconds. `changes` are its status, and whether this node has a leader, by the second. */
function lostAt(changes: Readonly<Record<number, MemberStatus | boolean>>): number {
  const presence = new Presence()
  presence.seeLeader(true, -60_000)
  let status: MemberStatus = 'alive'
  for (let second = 0; second < 100; second++) {
    const change = changes[second]
    if (typeof change === 'boolean') presence.seeLeader(change, second * 1000)
    else status = change ?? status
    const member = { name: 'n1', status, meta: { projects: 'linux/amd64' } }
    const [node] = presence.nodes([member], () => ({ meta: {}, isCordoned: false }), second * 1000)
    if (node?.status === 'lost') return second
  }
  return Number.POSITIVE_INFINITY
}

t.test('a silent host is lost soon, and an agent that has ended gets time to come back', async (t) => {
  t.equal(lostAt({ 0: 'suspect', 4: 'failed' }), 6)
  t.equal(lostAt({ 0: 'suspect', 30: 'alive' }), Number.POSITIVE_INFINITY)
  t.equal(lostAt({ 0: 'suspect', 1: 'failed' }), 20, 'a crash')
  t.equal(lostAt({ 0: 'left' }), 20)
  t.equal(lostAt({ 0: 'failed', 5: 'alive', 10: 'suspect', 14: 'failed' }), 16, 'a crash is forgotten')
})

t.test(
  'an election delays nothing, but after a long time without a leader the members get time to meet',
  async (t) => {
    t.equal(lostAt({ 0: 'suspect', 1: false, 3: true, 4: 'failed' }), 6)
    t.equal(lostAt({ 0: 'suspect', 1: false, 4: 'failed', 40: true }), 52)
  },
)
