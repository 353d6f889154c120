import t from 'tap'
import { STANDING_MS, StandingRenewals } from '../../../consensus/expiry/standing-renewals.ts'
import type { Session } from '../../../consensus/state/types.ts'

function setUp(askedEveryMs: number, ttlMs: number) {
  const world = { now: 0, locks: [] as string[], renewedAt: [] as number[] }
  const standing = new StandingRenewals({
    clock: { now: () => world.now },
    state: () => ({ session: () => ({ expiresAfterMs: ttlMs }) as Session, lockedKeys: () => world.locks }),
    askedEveryMs: () => askedEveryMs,
    prolong: () => world.renewedAt.push(world.now),
  })
  const answerUntil = (ms: number): void => {
    while (world.now + askedEveryMs <= ms) {
      world.now += askedEveryMs
      standing.heard('n2')
    }
  }
  return { world, begun: standing.begin('n2', 'spare'), answerUntil }
}

t.test('answers renew as often as the node would, so the session of a dead one ends no later', async (t) => {
  for (const [askedEveryMs, expected] of [
    [200, [1000, 2000, 3000]],
    [800, [800, 1600, 2400]],
  ] as const) {
    const { world, answerUntil } = setUp(askedEveryMs, 3000)
    answerUntil(3000)
    t.same(world.renewedAt, expected)
  }
})

t.test('a node that is asked less often than it would renew is refused', async (t) => {
  t.same(
    [setUp(200, 2000), setUp(800, 2000), setUp(Number.POSITIVE_INFINITY, 3000)].map(({ begun }) => begun),
    [true, false, false],
  )
})

t.test('it ends after its time', async (t) => {
  const { world, answerUntil } = setUp(200, 3000)
  answerUntil(3 * STANDING_MS)
  t.equal(world.renewedAt.at(-1), STANDING_MS)
})

t.test('a session that holds a lock is left to its holder', async (t) => {
  const { world, answerUntil } = setUp(200, 3000)
  world.locks = ['lease']
  answerUntil(3000)
  t.same(world.renewedAt, [])
})
