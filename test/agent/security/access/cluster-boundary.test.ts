import t from 'tap'
import { ClusterBoundary, isShutOut } from '../../../../agent/security/access/cluster-boundary.ts'
import { FakeMembership } from '../../../discovery/catalog/fixtures.ts'

const CHANNELS = ['swim', 'consensus', 'keyring', 'report', 'events', 'a-later-one']

/** `a/12`: of the cluster a, with access control since the index 12. */
function meta(short: string) {
  const [cluster, acl] = short.split('/')
  return { cluster, acl }
}

t.test('what a peer may send', async (t) => {
  for (const [own, history, passing] of [
    ['a/12', ['a/12'], CHANNELS.join(' ')],
    ['a/0', ['a/0'], CHANNELS.join(' ')],
    ['a/12', ['b/0'], 'swim consensus'],
    ['a/0', ['b/0!'], 'swim consensus'],
    ['a/12', ['b/12'], 'swim consensus'],
    ['a/0', ['b/0'], 'swim consensus events'],
    ['a/12', [], 'swim consensus'],
    ['a/12', ['/0'], 'swim consensus'],
    ['/0', ['a/12'], 'swim consensus'],
    ['a/0', ['/0'], 'swim consensus report events a-later-one'],
    ['a/12', ['a/0'], 'swim consensus keyring events'],
    ['a/12', ['a/12', '/0'], 'swim consensus keyring events'],
    ['a/0', ['b/0', '/0'], 'swim consensus events'],
    ['a/12', ['a/12', 'b/0'], 'swim consensus'],
  ] as const) {
    const membership = new FakeMembership('self')
    const boundary = new ClusterBoundary('self', membership)
    membership.set('self', { meta: meta(own) })
    for (const told of history) membership.set('peer', { meta: meta(told) })
    const passed = CHANNELS.filter((channel) => boundary.refusal('peer', channel, 'in') === null)
    t.equal(passed.join(' '), passing, `${own} and ${history.join(', then ')}`)
    t.equal(boundary.sharesFacts('peer'), passing.includes('events'))
  }
})

t.test('a stray host is shut out, and shuts nobody out', async (t) => {
  const judge = (voters: number, ...all: string[]) =>
    isShutOut(
      all.map((short) => ({ status: 'alive', meta: meta(short) })),
      { clusterId: meta(all[0]).cluster, peers: Array(voters) },
    )
  t.ok(judge(1, 'b/0', 'a/12', 'a/12'))
  t.ok(judge(1, 'b/3', 'a/12'), 'also with tokens of its own')
  t.notOk(judge(2, 'a/12', 'b/3'), 'the other host of that pair')
  t.notOk(judge(3, 'a/0', 'a/0', 'b/3'))
  t.notOk(judge(1, 'b/0', 'a/0', 'a/0'))
  t.notOk(judge(1, 'a+1-0123abcd/12', 'a/12', 'a/12'), 'the survivor of a recovery')
  t.ok(judge(3, 'a/12', 'a/12', 'a+1-0123abcd/12'), 'those that it has left behind')
})
