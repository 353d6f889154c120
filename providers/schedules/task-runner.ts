import { randomBytes } from 'node:crypto'
import type { Logger } from 'pino'
import type { RecordMap } from '../../consensus/records/record-map.ts'
import type { Clock, Timers } from '../../runtime/clock.ts'
import { messageOf } from '../../runtime/errors.ts'
import { fixedDelayLoop, Loop } from '../../runtime/loop.ts'
import { shorten } from '../../runtime/text.ts'
import { pauseBy } from '../../runtime/wait.ts'
import {
  NEW_QUEUE,
  nextRunMs,
  type QueuedTask,
  type QueueState,
  type TaskOutcome,
  type TaskRun,
  taskStateOf,
  withRunBegun,
  withRunEnded,
} from './queue.ts'

/** What a run gets besides its tasks. */
export interface RunContext {
  /** Eight random hexadecimal digits. */
  readonly id: string
  /** The state of the queue when the run began. */
  readonly state: QueueState
  /** Receives a line of progress, as often as the run likes. */
  readonly tell: (text: string) => void
  readonly signal: AbortSignal
}

export interface TaskQueue<Task extends QueuedTask = QueuedTask> {
  readonly name: string
  /** Its runs are so frequent that only their failures are worth a line in the log. */
  readonly isRoutine?: boolean
  tasks(state: QueueState): readonly Task[]
  /** Returns the outcome of each task by its key. If it throws, all tasks have failed. */
  run(tasks: readonly Task[], context: RunContext): Promise<ReadonlyMap<string, TaskOutcome>>
}

interface TaskRunnerCollaborators {
  readonly states: RecordMap<QueueState>
  readonly queues: () => readonly TaskQueue[]
  /** Tells whether the cluster has stopped waiting for a host. */
  readonly isLost: (node: string) => boolean
  /** Resolves when `queues` reflects every write that was committed before this call. */
  readonly refresh: (signal: AbortSignal) => Promise<void>
  /** Subscribes to changes of the queues and their states. */
  readonly onChange: (listener: () => void) => () => void
  readonly clock: Clock & Timers
  readonly log: Logger
}

/** Nothing announces that a time has come or that a host is lost. */
const LOOK_MS = 2_000
const PROGRESS_MS = 1_000

/** Runs the tasks that are due on this host. Scheduled runs of one kind take turns, and requested runs begin at once. */
export class TaskRunner {
  readonly #node: string
  readonly #with: TaskRunnerCollaborators
  readonly #loop: Loop
  /** By the name of the queue. */
  readonly #runs = new Map<string, { readonly kind: string; readonly ended: Promise<void> }>()

  constructor(node: string, collaborators: TaskRunnerCollaborators) {
    this.#node = node
    this.#with = collaborators
    this.#loop = new Loop(
      { retryMs: LOOK_MS },
      {
        step: (signal) => this.#step(signal),
        failed: (err) => collaborators.log.debug({ err }, 'scheduled work cannot begin now'),
        watch: (wake) => [collaborators.onChange(wake)],
        timers: collaborators.clock,
      },
    )
  }

  start(): void {
    this.#loop.start()
  }

  /** Aborts the runs. The next start, or another host, records them as failed. */
  async stop(): Promise<void> {
    await this.#loop.stop()
    await Promise.all(this.#runs.values().map(({ ended }) => ended))
  }

  async #step(signal: AbortSignal): Promise<number> {
    const stateOf = ({ name }: TaskQueue): QueueState => this.#with.states.values.get(name) ?? NEW_QUEUE
    const lastMs = (queue: TaskQueue): number =>
      Math.max(0, ...Object.values(stateOf(queue).tasks).map(({ last }) => last?.startedMs ?? 0))
    // In a fixed order, two frequent queues could take all turns.
    for (const queue of this.#with.queues().toSorted((a, b) => lastMs(a) - lastMs(b))) {
      if (this.#runs.has(queue.name)) continue
      const state = stateOf(queue)
      if (state.running !== null) await this.#endIfOrphaned(queue.name, state.running, signal)
      else if (this.#dueIn(queue, state).length > 0) await this.#claim(queue.name, signal)
    }
    return LOOK_MS
  }

  async #endIfOrphaned(name: string, { id, node }: TaskRun, signal: AbortSignal): Promise<void> {
    if (node !== this.#node && !this.#with.isLost(node)) return
    const text = `it was interrupted, because ${node === this.#node ? `the agent on ${node} has restarted` : `${node} went away`}`
    await this.#end(
      name,
      { id, endedMs: this.#with.clock.wall() },
      () => ({ isOk: false, isInterrupted: true, text }),
      signal,
    )
  }

  #dueIn(queue: TaskQueue, state: QueueState): readonly QueuedTask[] {
    const nowMs = this.#with.clock.wall()
    const lastMs = ({ key }: QueuedTask): number => taskStateOf(state, key).last?.startedMs ?? 0
    const due = queue
      .tasks(state)
      .filter(
        (task) =>
          task.node !== null && (nextRunMs(task, taskStateOf(state, task.key), nowMs) ?? Infinity) <= nowMs,
      )
    // The task that has waited longest goes first, so that a frequent task cannot keep another from running.
    const [first] = due.toSorted((a, b) => lastMs(a) - lastMs(b))
    if (first?.node !== this.#node) return []
    const hasTurn =
      due.some(({ key }) => taskStateOf(state, key).isRequested) ||
      !this.#runs.values().some(({ kind }) => kind === first.kind)
    return hasTurn ? due.filter(({ node, kind }) => node === first.node && kind === first.kind) : []
  }

  async #claim(name: string, signal: AbortSignal): Promise<void> {
    const { states, refresh, clock } = this.#with
    await refresh(signal)
    const { value, index } = await states.at(name).read('consistent', { signal })
    const [queue, old] = [this.#queueOf(name), value ?? NEW_QUEUE]
    const tasks = queue !== undefined && old.running === null ? this.#dueIn(queue, old) : []
    if (queue === undefined || tasks[0] === undefined) return
    const current = Object.fromEntries(queue.tasks(old).map(({ key }) => [key, taskStateOf(old, key)]))
    const id = randomBytes(4).toString('hex')
    const running = {
      id,
      node: this.#node,
      tasks: tasks.map(({ key }) => key),
      startedMs: clock.wall(),
      text: 'beginning',
    }
    const state = withRunBegun({ ...old, tasks: current }, running)
    if (!(await states.at(name).write(state, { signal }, index))) return
    const ended = this.#run(queue, tasks, { id, state, signal }).finally(() => {
      this.#runs.delete(name)
      this.#loop.wake()
    })
    this.#runs.set(name, { kind: tasks[0].kind, ended })
  }

  /** Never rejects. */
  async #run(
    queue: TaskQueue,
    tasks: readonly QueuedTask[],
    context: Omit<RunContext, 'tell'>,
  ): Promise<void> {
    const { id, signal: stopping } = context
    const { clock, log } = this.#with
    const cancelled = new AbortController()
    let text = 'beginning'
    const tell = (line: string): void => {
      text = line
    }
    const step = (signal: AbortSignal): Promise<void> =>
      this.#publish(queue.name, { id, text }, cancelled, signal)
    // A run continues without a quorum.
    const progress = fixedDelayLoop(PROGRESS_MS, { step, failed: () => {}, timers: clock })
    progress.start(PROGRESS_MS / 4)
    const outcomes = await queue
      .run(tasks, { ...context, tell, signal: AbortSignal.any([stopping, cancelled.signal]) })
      .catch((error) => new Map(tasks.map(({ key }) => [key, failureOf(error)])))
    const endedMs = clock.wall()
    await progress.stop()
    for (const { isOk, text: result } of outcomes.values())
      log[!isOk ? 'warn' : queue.isRoutine ? 'debug' : 'info'](
        { job: queue.name, result },
        `a run has ${isOk ? 'succeeded' : 'failed'}`,
      )
    const outcomeOf = (key: string): TaskOutcome => {
      const { input } = tasks.find((each) => each.key === key) ?? {}
      const outcome = outcomes.get(key) ?? failureOf('it has not run')
      // An obstacle that has come up during the run is the likely cause of its failure.
      const isInterrupted =
        !outcome.isOk &&
        this.#queueOf(queue.name)
          ?.tasks(context.state)
          .some((each) => each.key === key && each.node === null)
      return { ...outcome, ...(isInterrupted && { isInterrupted }), ...(input !== undefined && { input }) }
    }
    while (
      !stopping.aborted &&
      !(await this.#end(queue.name, { id, endedMs }, outcomeOf, stopping).catch(() => false))
    )
      await pauseBy(clock, LOOK_MS, stopping)
  }

  /** Writes the progress of a run, or cancels the run if the cluster has written it off or has none of its tasks any more. */
  async #publish(
    name: string,
    { id, text }: Pick<TaskRun, 'id' | 'text'>,
    cancelled: AbortController,
    signal: AbortSignal,
  ): Promise<void> {
    await this.#with.states.at(name).update(
      ({ value: state }) => {
        const running = state?.running
        if (
          state &&
          running?.id === id &&
          this.#queueOf(name)
            ?.tasks(state)
            .some(({ key }) => running.tasks.includes(key))
        )
          return running.text === text ? undefined : { ...state, running: { ...running, text } }
        return void cancelled.abort(new Error('it was cancelled'))
      },
      { signal },
    )
  }

  #end(
    name: string,
    { id, endedMs }: { readonly id: string; readonly endedMs: number },
    outcomeOf: (key: string) => TaskOutcome,
    signal: AbortSignal,
  ): Promise<boolean> {
    return this.#with.states
      .at(name)
      .update(
        ({ value }) => (value?.running?.id === id ? withRunEnded(value, outcomeOf, endedMs) : undefined),
        { signal },
      )
  }

  #queueOf(name: string): TaskQueue | undefined {
    return this.#with.queues().find((queue) => queue.name === name)
  }
}

/** Returns the outcome of a task that has thrown. */
export function failureOf(error: unknown): TaskOutcome {
  return { isOk: false, text: shorten(messageOf(error), 1_000) }
}
