import { setImmediate as turn } from 'node:timers/promises'
import t from 'tap'
import type { MemberStatus } from '../../../../discovery/membership/types.ts'
import { completeness, type SyncProgress } from '../../../../providers/reach/any/completeness.ts'
import { OTHER_SIDE_STOPS_MS, PartitionGuard } from '../../../../providers/reach/any/partition-guard.ts'
import { FakeTimers } from '../../../fake-timers.ts'

const LOOK_MS = 200
/** A leader without a quorum steps down within this time. */
const STEPS_DOWN_MS = 2000

/** A guard that watches the host b. `sequence` is that of b's record there, `held` that of the record here. */
function watch(more: { hasLeader?: boolean } = {}) {
  const clock = new FakeTimers()
  const world = {
    hasLeader: true,
    status: 'alive' as MemberStatus,
    answers: true,
    sequence: 1 as number | null,
    held: 1,
    asked: 0,
    ...more,
  }
  const guard = new PartitionGuard({
    leaderContactMs: () => (world.hasLeader ? 0 : null),
    statusOf: () => world.status,
    heldVersion: () => ({ incarnation: 1, sequence: world.held }),
    async askVersion() {
      world.asked++
      if (world.answers) return world.sequence === null ? null : { incarnation: 1, sequence: world.sequence }
      return await new Promise((_, reject) => clock.after(1500, () => reject(new Error('timeout'))))
    },
    clock,
  })
  guard.look(new Set('b'))
  /** Answers after how long the doubt first was as `wanted`; null if it never was within `ms`. */
  const until = async (wanted: boolean, ms = 60_000): Promise<number | null> => {
    for (let passed = LOOK_MS; passed <= ms; passed += LOOK_MS) {
      await turn()
      clock.advance(LOOK_MS)
      guard.look(new Set('b'))
      if (guard.mayBeStale('b') === wanted) return passed
    }
    return null
  }
  return { clock, world, guard, until }
}

t.test('with a leader a failed host raises no doubt, and nobody is asked', async (t) => {
  const { world, until } = watch()
  Object.assign(world, { status: 'failed', answers: false })
  t.same([await until(true), world.asked], [null, 0])
})

t.test('a lost quorum alone raises none, also if the host is of an earlier release', async (t) => {
  for (const sequence of [1, null]) {
    const { world, until } = watch()
    Object.assign(world, { hasLeader: false, sequence })
    t.equal(await until(true), null)
  }
})

t.test('nor does an election after the death of a host with a copy', async (t) => {
  const { world, until } = watch()
  Object.assign(world, { hasLeader: false, status: 'failed', answers: false })
  t.equal(await until(true, 2400), null)
  world.hasLeader = true
  t.equal(await until(true), null)
})

t.test(
  'the side without a quorum stops before the other starts, whether or not its membership has noticed',
  async (t) => {
    for (const status of ['suspect', 'alive'] as const) {
      const minority = watch()
      Object.assign(minority.world, { hasLeader: false, status, answers: false })
      const stopsMs = STEPS_DOWN_MS + (await minority.until(true))
      t.ok(stopsMs > STEPS_DOWN_MS && stopsMs <= 5000, `${status}: after ${stopsMs} ms`)
      t.equal(await minority.until(false), null, 'and stays so')
    }
    const majority = watch()
    majority.world.status = 'failed'
    await majority.until(true, 5000 + LOOK_MS)
    t.equal(majority.guard.isJustLost('b'), true)
    await majority.until(true, 1000)
    t.equal(majority.guard.isJustLost('b'), false)
  },
)

t.test('after a partition it waits for the newest record, or for 7 s with a leader', async (t) => {
  const cutOff = async () => {
    const watched = watch()
    Object.assign(watched.world, { hasLeader: false, status: 'failed', answers: false, sequence: 2 })
    await watched.until(true)
    return watched
  }
  const healed = await cutOff()
  Object.assign(healed.world, { hasLeader: true, status: 'alive', answers: true })
  t.equal(await healed.until(false, 4000), null)
  healed.world.held = 2
  t.equal(await healed.until(false), LOOK_MS)
  const dead = await cutOff()
  dead.world.hasLeader = true
  t.equal(await dead.until(false), 7000)
})

t.test('a host that is first seen without a leader, or after a standstill, must answer first', async (t) => {
  const started = watch({ hasLeader: false })
  t.equal(started.guard.mayBeStale('b'), true)
  t.equal(await started.until(false), LOOK_MS)
  const frozen = watch()
  frozen.clock.stall(OTHER_SIDE_STOPS_MS)
  frozen.world.sequence = 2
  t.equal(await frozen.until(true), LOOK_MS)
  t.equal(await frozen.until(false, 2000), null)
})

t.test(
  'a catalog is complete with the records of all nodes, or with a leader of the living ones',
  async (t) => {
    const knowing = (records: string, more: Partial<SyncProgress> = {}): SyncProgress => ({
      isSynced: true,
      hasCaughtUp: false,
      peers: ['a', 'b', 'c'],
      members: [
        { id: 'a', status: 'alive' },
        { id: 'b', status: 'alive' },
        { id: 'c', status: 'failed' },
        { id: 'd', status: 'left' },
      ],
      hasRecord: (node) => records.includes(node),
      ...more,
    })
    const after = (ms: number, progress: SyncProgress): boolean => {
      const clock = new FakeTimers()
      const isComplete = completeness(() => progress, clock)
      isComplete()
      clock.advance(ms)
      return isComplete()
    }
    t.equal(after(0, knowing('abc')), true)
    t.equal(after(0, knowing('ab', { hasCaughtUp: true })), true)
    t.equal(after(9000, knowing('a', { hasCaughtUp: true })), false)
    t.equal(after(10_000, knowing('a', { hasCaughtUp: true })), true)
    const alone = { members: [{ id: 'a', status: 'alive' }] } as const
    for (const lacking of [
      knowing('ab'),
      knowing('a', alone),
      knowing('a', { ...alone, peers: [] }),
      knowing('abc', { isSynced: false }),
    ])
      t.equal(after(3_600_000, lacking), false)
  },
)
