import { setImmediate as turn } from 'node:timers/promises'
import { pino } from 'pino'
import t, { type Test } from 'tap'
import { RecordMap } from '../../../consensus/records/record-map.ts'
import {
  NEW_QUEUE,
  type QueuedTask,
  type QueueState,
  withRequests,
} from '../../../providers/schedules/queue.ts'
import { type TaskQueue, TaskRunner } from '../../../providers/schedules/task-runner.ts'
import { Listeners } from '../../../runtime/listeners.ts'
import { FakeConsensus } from '../../agent/http/fake-consensus.ts'
import { FakeTimers } from '../../fake-timers.ts'
import { safety } from '../../safety.ts'

const MINUTE_MS = 60_000
const TASK: QueuedTask = {
  key: 'k',
  kind: 'backup',
  schedule: { everyMs: 10 * MINUTE_MS, anchorMs: 0 },
  sinceMs: 0,
  retryMs: MINUTE_MS,
  node: 'n1',
  obstacle: null,
}

/** Runners over the real state machine, in virtual time. */
async function setUp(t: Test) {
  const [client, timers, changes, log] = [
    new FakeConsensus(),
    new FakeTimers(),
    new Listeners(),
    pino({ level: 'silent' }),
  ]
  const states = new RecordMap<QueueState>(
    { prefix: 'jobs/', decode: ({ value }) => JSON.parse(Buffer.from(value).toString()) },
    { client, log, onChange: () => changes.notify() },
  )
  await states.start()
  t.teardown(() => states.stop())
  const world = {
    queues: ['a'],
    tasksSeenBy: (_node: string): readonly Partial<QueuedTask>[] => [{}],
    lost: [] as string[],
    runMs: 5_000,
    fails: false,
    aborted: 0,
  }
  const runs: { queue: string; node: string; keys: string; minute: number }[] = []
  const queueOf = (name: string, node: string): TaskQueue => ({
    name,
    tasks: () => world.tasksSeenBy(node).map((fields) => ({ ...TASK, ...fields })),
    async run(tasks, { tell, signal }) {
      runs.push({
        queue: name,
        node,
        keys: tasks.map(({ key }) => key).join(),
        minute: Math.floor(timers.now() / MINUTE_MS),
      })
      tell('half done')
      await new Promise<void>((resolve) => {
        timers.after(world.runMs, resolve)
        signal.addEventListener('abort', () => resolve())
      })
      if (signal.aborted) world.aborted++
      signal.throwIfAborted()
      if (world.fails) throw new Error('the target is full')
      return new Map(tasks.map(({ key }) => [key, { isOk: true, text: 'saved' }]))
    },
  })
  return {
    ...{ client, world, runs },
    minutes: () => runs.map(({ minute }) => minute),
    state: () => states.values.get('a') ?? NEW_QUEUE,
    request: (queue = 'a') =>
      states.at(queue).update(({ value }) => withRequests(value ?? NEW_QUEUE, ['k']), {}),
    start(node: string, aheadMs = 0): TaskRunner {
      const runner = new TaskRunner(node, {
        ...{ states, log },
        queues: () => world.queues.map((name) => queueOf(name, node)),
        isLost: (name) => world.lost.includes(name),
        refresh: (signal) => states.refresh('consistent', { signal }),
        onChange: (listener) => changes.add(listener),
        clock: {
          now: () => timers.now(),
          wall: () => timers.now() + aheadMs,
          after: (ms, fire) => timers.after(ms, fire),
        },
      })
      runner.start()
      t.teardown(() => runner.stop())
      return runner
    },
    async pass(minutes: number): Promise<void> {
      for (const endMs = timers.now() + minutes * MINUTE_MS; timers.now() < endMs; await turn())
        timers.advance(1_500)
    },
  }
}

t.test('a task runs once for each time, though every host takes it for its own', async (t) => {
  const { world, start, pass, minutes, state } = await setUp(t)
  world.tasksSeenBy = (node) => [{ node }]
  for (const node of ['n1', 'n2', 'n3']) start(node)
  await pass(25)
  t.same(minutes(), [0, 10, 20], safety('once in the cluster'))
  t.has(state(), { running: null, tasks: { k: { failures: 0, lastOk: { text: 'saved' } } } })
})

t.test('a task is due at once when its input changes, unless it has no schedule', async (t) => {
  const { world, start, pass, minutes } = await setUp(t)
  start('n1')
  for (const fields of [{ input: 'a' }, { input: 'a' }, { input: 'b' }, { input: 'c', schedule: null }]) {
    world.tasksSeenBy = () => [fields]
    await pass(2)
  }
  t.same(minutes(), [0, 4])
})

t.test('missed times are made up for with one run', async (t) => {
  const { start, pass, minutes } = await setUp(t)
  const runner = start('n1')
  await pass(1)
  await runner.stop()
  await pass(33)
  start('n1')
  await pass(7)
  t.same(minutes(), [0, 34, 40])
})

t.test('the pause after failures doubles, and ends at the next scheduled time', async (t) => {
  const { world, start, pass, minutes, state } = await setUp(t)
  world.fails = true
  start('n1')
  await pass(9)
  t.has(state().tasks.k, { failures: 4, lastOk: null, last: { text: 'the target is full' } })
  world.fails = false
  await pass(12)
  t.same(minutes(), [0, 1, 3, 7, 10, 20])
})

t.test('a run fails and is repeated when its agent restarts or its host is lost', async (t) => {
  const { world, start, pass, runs, state } = await setUp(t)
  world.runMs = 3 * MINUTE_MS
  const first = start('n1')
  start('n2')
  await pass(0.5)
  await first.stop()
  await pass(0.5)
  t.has(state().running, { node: 'n1', text: 'half done' }, 'the others wait for a host that is not lost')
  start('n1')
  await pass(1.5)
  t.match(state().tasks.k?.last?.text, 'the agent on n1 has restarted')
  Object.assign(world, { lost: ['n1'], tasksSeenBy: () => [{ node: 'n2' }] })
  await pass(0.5)
  t.match(state().tasks.k?.last?.text, 'n1 went away')
  t.equal(world.aborted, 2, 'the host that was written off ends its run')
  await pass(5)
  t.has(runs, [{ node: 'n1' }, { node: 'n1' }, { node: 'n2' }])
  t.equal(state().tasks.k?.failures, 0)
})

t.test('without a quorum no run begins, but one continues and is recorded later', async (t) => {
  const { client, world, start, pass, minutes, state } = await setUp(t)
  world.runMs = MINUTE_MS
  client.loseLeader()
  start('n1')
  await pass(2)
  client.leader = 'peer-1'
  await pass(0.5)
  client.loseLeader()
  await pass(10)
  client.leader = 'peer-1'
  await pass(0.5)
  t.equal(state().tasks.k?.lastOk?.text, 'saved')
  t.same(minutes(), [2, 12], 'the time that was missed meanwhile is made up for')
})

t.test('clocks that differ repeat no run, and a clock from the future puts none off', async (t) => {
  const { world, start, pass, minutes } = await setUp(t)
  world.tasksSeenBy = (node) => [{ node }]
  const wrong = start('n1', 1e6 * MINUTE_MS)
  await pass(1)
  await wrong.stop()
  start('n1')
  start('n2', 2 * MINUTE_MS)
  await pass(21)
  t.same(minutes(), [0, 1, 8, 18])
})

t.test('requests during a run lead to one more run', async (t) => {
  const { world, start, pass, minutes, request } = await setUp(t)
  Object.assign(world, { runMs: MINUTE_MS, fails: true, tasksSeenBy: () => [{ schedule: null }] })
  start('n1')
  await pass(1)
  for (let count = 0; count < 3; count++) await request().then(() => pass(0.2))
  await pass(10)
  t.same(minutes(), [1, 2])
})

t.test('a run is cancelled when its tasks are gone', async (t) => {
  const { world, start, pass, state } = await setUp(t)
  world.runMs = MINUTE_MS
  start('n1')
  await pass(0.2)
  world.tasksSeenBy = () => []
  await pass(0.2)
  t.has(state(), { running: null, tasks: { k: { last: { text: 'it was cancelled' } } } })
})

t.test('scheduled queues take turns, and a requested queue does not wait', async (t) => {
  const { world, start, pass, runs, request } = await setUp(t)
  Object.assign(world, { queues: ['a', 'b', 'c'], runMs: 11 * MINUTE_MS })
  start('n1')
  await pass(35)
  await request('c')
  await pass(1)
  t.same(
    runs.map(({ queue, minute }) => `${queue} ${minute}`),
    ['a 0', 'b 11', 'c 22', 'a 33', 'c 35'],
  )
})

t.test('the tasks of one kind and host run together, and all others get their turn', async (t) => {
  const { world, start, pass, runs } = await setUp(t)
  world.runMs = 11 * MINUTE_MS
  world.tasksSeenBy = () => [
    { key: 'hindered', node: null },
    {},
    { key: 'l' },
    { key: 'v', kind: 'verify' },
    { key: 'far', node: 'n2' },
  ]
  start('n1')
  start('n2')
  await pass(35)
  t.same(
    runs.map(({ keys }) => keys),
    ['k,l', 'v', 'far', 'k,l'],
  )
})

t.test('an interrupted run is no success, and is repeated sooner than one that has failed', async (t) => {
  const { world, start, pass, minutes, state } = await setUp(t)
  Object.assign(world, { runMs: MINUTE_MS, tasksSeenBy: () => [{ retryMs: 60 * MINUTE_MS }] })
  const first = start('n1')
  await pass(0.5)
  await first.stop()
  world.fails = true
  start('n1')
  await pass(7)
  t.same([minutes(), state().tasks.k?.lastOk], [[0, 1], null])
})

t.test(
  'runs that meet an obstacle are repeated after a minute, until that has happened six times',
  async (t) => {
    const { world, start, pass, minutes, state } = await setUp(t)
    const schedule = { everyMs: 60 * MINUTE_MS, anchorMs: 0 }
    Object.assign(world, {
      fails: true,
      runMs: 1,
      tasksSeenBy: () => [{ schedule, node: state().running ? null : 'n1' }],
    })
    start('n1')
    await pass(13)
    t.same(minutes(), [0, 1, 2, 3, 4, 5, 6, 8, 12])
  },
)
