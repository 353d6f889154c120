import t from 'tap'
import { type GuardDeadline, LEASE_LABEL, OPTIONAL_LEASE_LABEL } from '../../../providers/guard/files.ts'
import { overdue, type RunningContainer } from '../../../providers/guard/overdue.ts'
import { PROJECT_TIMING, RUN_ONCE_TIMING } from '../../../providers/guard/timing.ts'

const RUN_ONCE = { 'Constellation.Run-Once': ' True' }
const RUNNING: readonly RunningContainer[] = [
  { id: '1', name: 'shop', labels: { [LEASE_LABEL]: 'project/shop' } },
  { id: '2', name: 'job', labels: RUN_ONCE },
  { id: '3', name: 'other', labels: {} },
  { id: '4', name: 'off', labels: { 'constellation.run-once': 'false' } },
]
const DEADLINE: GuardDeadline = { bootId: 'b', stopAtMs: 1000, killAtMs: 3000, containers: [] }
const BOTH = { 'project/shop': DEADLINE, 'run-once/job': { ...DEADLINE, containers: ['2', '/job'] } }

function due(
  leases: Record<string, GuardDeadline> | null,
  uptimeMs: number,
  { bootId = 'b', withRunOnce = true, running = RUNNING } = {},
) {
  const found = overdue(running, leases && { serial: 1, leases }, { bootId, uptimeMs }, withRunOnce)
  return found.map(({ container, graceMs }) => `${container.name} ${graceMs}`)
}

t.test('containers are stopped at their deadline, and killed after the grace', async (t) => {
  t.same(due(BOTH, 999), [])
  t.same(due(BOTH, 1000), ['shop 2000', 'job 2000'])
  t.same(due(BOTH, 3001), ['shop 0', 'job 0'])
  t.same(due(BOTH, 5, { bootId: 'next' }), ['shop 0', 'job 0'], 'a deadline of another boot has passed')
  t.same(
    due({ ...BOTH, 'project/shop': { ...DEADLINE, stopAtMs: 9000 } }, 4000),
    ['job 0'],
    'each lease has its own',
  )
})

t.test(
  'a project needs a deadline; a run-once container is left to the agent unless the file is lost',
  async (t) => {
    t.same(due({}, 0), ['shop 0'])
    t.same(due(null, 0), ['shop 0', 'job 0'])
    t.same(due(null, 0, { withRunOnce: false }), ['shop 0'])
  },
)

t.test(
  'a container that was made anew under its name still belongs to the lease, unless it lost the label',
  async (t) => {
    t.same(due(BOTH, 4000, { running: [{ id: '9', name: 'job', labels: RUN_ONCE }] }), ['job 0'])
    t.same(due(BOTH, 4000, { running: [{ id: '9', name: 'job', labels: {} }] }), [])
  },
)

t.test('the kill comes seconds before anybody else can have the lease', async (t) => {
  for (const [{ validMs, stopMs, killMs, ttlMs, lockDelayMs }, marginMs] of [
    [PROJECT_TIMING, 3000],
    [RUN_ONCE_TIMING, 4000],
  ] as const) {
    t.ok(validMs < ttlMs && validMs <= stopMs && stopMs < killMs)
    t.ok(killMs + marginMs <= ttlMs + lockDelayMs)
  }
  const { ttlMs, lockDelayMs, sessionSuffix } = PROJECT_TIMING
  t.equal(
    sessionSuffix,
    `-${(ttlMs + lockDelayMs) / 1000}s`,
    'no release with other times adopts the session',
  )
  t.match(RUN_ONCE_TIMING, { validMs: 8000, ttlMs: 10_000, lockDelayMs: 15_000 }, 'as in earlier releases')
})

t.test(
  'a container with the optional label needs no deadline, but has to keep one that exists',
  async (t) => {
    const running = [{ id: '1', name: 'shop', labels: { [OPTIONAL_LEASE_LABEL]: 'project/shop' } }]
    t.same(due({ 'project/other': DEADLINE }, 4000, { running }), [])
    t.same(due(BOTH, 999, { running }), [])
    t.same(due(BOTH, 1000, { running }), ['shop 2000'])
    t.same(
      due(null, 0, { running, withRunOnce: false }),
      ['shop 0'],
      'an unreadable file may have had a deadline',
    )
  },
)
