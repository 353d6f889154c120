import { once } from 'node:events'
import { isDeepStrictEqual } from 'node:util'
import { isConsensusError } from '../../../consensus/errors.ts'
import { Loop } from '../../../runtime/loop.ts'
import { wait } from '../../../runtime/wait.ts'
import { OrderAttempt } from './attempt.ts'
import type { OrderRecords } from './book.ts'
import { CaSession } from './ca.ts'
import { commit, type LeaseContext, OrderingInterrupted } from './lease-context.ts'
import { obsoleteOf } from './plan.ts'
import { askRenewalInfo, renewalInfoSchedule } from './renewal-info.ts'
import { type NextAttempt, nextAttemptOf, PACE_MS } from './schedule.ts'
import { digestOf, type OrderSettings } from './settings.ts'
import { staleRecordsOf } from './tidy.ts'
import { HOUR_MS, MINUTE_MS } from './timing.ts'
import { RECHECK_MS, recheck, withSolversFor } from './tolerated-faults.ts'
import { type CaSessions, runTrial } from './trial.ts'
import { withdraw } from './validation.ts'
import { type OrderingView, orderingViewOf, type PlannedOrder, readFresh } from './view.ts'

/** How many tasks of each kind run at once. Urgent renewals have their own slots, so that other attempts cannot delay them. */
const TASKS_MAX = { attempt: 4, urgent: 4, trial: 4, withdrawal: 2, renewalInfo: 1 }
const BATCH = 32
const RETRY_MS = 1000
/** The longest time between two steps. It is bounded because the wall clock may jump, and stale records must be removed. */
const PAUSE_MS_MAX = HOUR_MS
const WITHDRAW_AGAIN_MS = MINUTE_MS
const WITHDRAWING_MS_MAX = HOUR_MS
/** How long the challenge of an open order stays published between attempts, because the CA may still be validating it. */
const CHALLENGE_KEPT_MS = 15 * MINUTE_MS

interface DispatcherCollaborators extends LeaseContext {
  readonly count: (result: string) => void
  readonly watch: (wake: () => void) => readonly (() => void)[]
}

/** The inputs that all tasks started in one step share. */
interface StepInputs {
  readonly view: OrderingView
  readonly cas: CaSessions
}

/**
 * Starts the ordering tasks that are due, for as long as this node holds the lease. Each task has an owner, such as the id of an
 * order or `trial/ID`, and two tasks with the same owner never run at the same time.
 */
export class OrderDispatcher {
  readonly #context: DispatcherCollaborators
  readonly #loop: Loop
  readonly #tasks = new Map<string, { readonly kind: keyof typeof TASKS_MAX; readonly done: Promise<void> }>()
  /**
   * The owners whose tasks were running when this step began. The step skips them, because it may have read their records before
   * the task's last write.
   */
  #busy = new Set<string>()
  #withdrawnAt = new Map<string, number>()
  #cas: (CaSessions & { readonly digest: string }) | null = null

  constructor(context: DispatcherCollaborators) {
    this.#context = context
    const { clock, watch } = context
    this.#loop = new Loop(
      { retryMs: RETRY_MS },
      { watch, timers: clock, step: () => this.#step(), failed: (error) => this.#failed(error) },
    )
  }

  /** Dispatches tasks until the signal of the lease aborts, and then waits for all tasks to stop. */
  async run(): Promise<void> {
    const { signal } = this.#context
    this.#loop.start()
    if (!signal.aborted) await once(signal, 'abort')
    await this.#loop.stop()
    await Promise.all([...this.#tasks.values()].map(({ done }) => done))
  }

  /**
   * Reads the current state, starts the tasks that are due, and returns the milliseconds until the next step. A due task without a
   * free slot needs no timer, because each task that ends wakes the loop.
   */
  async #step(): Promise<number> {
    const { signal, clock } = this.#context
    this.#busy = new Set(this.#tasks.keys())
    const book = await readFresh(this.#context, { signal })
    const settings = this.#context.settings()
    const view = settings && (await orderingViewOf(book, settings, this.#context, signal))
    // Start over if the settings changed during the read, so that new names are not ordered from the previous CA.
    if (!isDeepStrictEqual(settings, this.#context.settings())) return 0
    const times = view === null ? [] : await this.#startTasks(view)
    const now = clock.wall()
    return [...times, ...this.#startWithdrawals(book, view !== null)].reduce(
      (ms, at) => Math.min(ms, Math.max(at - now, 0)),
      PAUSE_MS_MAX,
    )
  }

  /** Starts all kinds of due tasks except withdrawals, and returns the times at which further tasks are due. */
  async #startTasks(view: OrderingView): Promise<readonly number[]> {
    const { settings, wishes, plan, nowMs } = view
    const cas = this.#casOf(settings)
    const inputs = { view, cas }
    this.#startTrials(inputs)
    if (wishes.gap !== null) return []
    const turns = plan
      .filter(({ refusal }) => refusal === null)
      .map((wanted) => ({ wanted, turn: nextAttemptOf(wanted, view, cas.digest) }))
    const times = [
      ...turns.map(({ turn }) => turn.at),
      ...this.#startRenewalInfo(inputs),
      ...this.#startRechecks(view),
    ]
    await this.#startAttempt(turns, inputs)
    await this.#tidy(view)
    return times.filter((at) => at > nowMs)
  }

  /**
   * Starts at most one due attempt. Names with the fewest failures go first, so that failing names cannot starve the others. Ties
   * go to interrupted attempts, and then to the certificate that is missing or expires first.
   */
  async #startAttempt(
    turns: readonly { wanted: PlannedOrder; turn: NextAttempt }[],
    inputs: StepInputs,
  ): Promise<void> {
    const { book, count } = this.#context
    const { nowMs } = inputs.view
    const [next] = turns
      .filter(
        ({ wanted, turn }) =>
          turn.at <= nowMs && this.#hasRoom(turn.isUrgent ? 'urgent' : 'attempt', wanted.id),
      )
      .sort(
        (a, b) =>
          (a.turn.attempts?.failures ?? 0) - (b.turn.attempts?.failures ?? 0) ||
          (b.turn.attempts?.unfinished ?? 0) - (a.turn.attempts?.unfinished ?? 0) ||
          (a.wanted.replaced?.notAfter ?? 0) - (b.wanted.replaced?.notAfter ?? 0),
      )
    if (next === undefined) return
    const { wanted, turn } = next
    const attempt = new OrderAttempt(withSolversFor(wanted, turn, this.#context), turn, inputs, this.#context)
    const at = Math.max(inputs.view.book.pace.get('attempts')?.at ?? 0, nowMs) + PACE_MS
    await attempt.begin(turn.isPaced ? [book.setting('pace', 'attempts', { at })] : [])
    this.#start(turn.isUrgent ? 'urgent' : 'attempt', wanted.id, async () => {
      let result = 'interrupted'
      try {
        result = await attempt.run()
      } finally {
        count(result)
      }
    })
    // The next step reads the updated `pace` record and starts the next attempt.
    this.#loop.wake()
  }

  #startTrials(inputs: StepInputs): void {
    const { book } = this.#context
    for (const [id, trial] of inputs.view.book.trials) {
      const owner = `trial/${id}`
      if (trial.result !== undefined || !this.#hasRoom('trial', owner)) continue
      this.#start('trial', owner, async () => {
        const result = await runTrial({ name: trial.name, owner }, inputs, this.#context)
        await commit(this.#context, [book.replacing('trials', id, { ...trial, result }, trial.index)])
      })
    }
  }

  #startRechecks({ book, nowMs }: OrderingView): readonly number[] {
    for (const [code, fault] of book.doubts) {
      const owner = `doubt/${code}`
      if (fault.at + RECHECK_MS <= nowMs && this.#hasRoom('trial', owner))
        this.#start('trial', owner, () => recheck(code, fault, owner, this.#context))
    }
    return [...book.doubts.values()].map(({ at }) => at + RECHECK_MS)
  }

  #startRenewalInfo({ view, cas }: StepInputs): readonly number[] {
    if (view.settings.problem !== null) return []
    const schedule = renewalInfoSchedule(view).toSorted((a, b) => a.at - b.at)
    const due = schedule.filter(({ at }) => at <= view.nowMs).map(({ certificate }) => certificate)
    if (due.length > 0 && this.#hasRoom('renewalInfo', 'renewal/info'))
      this.#start('renewalInfo', 'renewal/info', () =>
        askRenewalInfo(due.slice(0, BATCH), { view, ca: cas.production }, this.#context),
      )
    return schedule.map(({ at }) => at)
  }

  /** Withdraws the challenges that no running task uses, such as those of a previous lease holder. Returns when to check again. */
  #startWithdrawals({ challenges, attempts }: OrderRecords, isOrdering: boolean): readonly number[] {
    const { solvers, clock, book } = this.#context
    const now = clock.wall()
    this.#withdrawnAt = new Map([...this.#withdrawnAt].filter(([, at]) => now - at < WITHDRAW_AGAIN_MS))
    const times: number[] = []
    for (const [token, challenge] of challenges) {
      const { owner, type, at } = challenge
      const isKept = isOrdering && attempts.get(owner)?.order !== undefined && now < at + CHALLENGE_KEPT_MS
      if (isKept) times.push(at + CHALLENGE_KEPT_MS)
      if (isKept || this.#withdrawnAt.has(token) || !this.#hasRoom('withdrawal', owner)) continue
      this.#withdrawnAt.set(token, now)
      this.#start('withdrawal', owner, async () => {
        const solver = solvers.find((each) => each.type === type)
        if (solver !== undefined) await withdraw(this.#context, solver, challenge)
        if (now - at > WITHDRAWING_MS_MAX) await commit(this.#context, [book.removing('challenges', token)])
      })
    }
    return [...times, ...[...this.#withdrawnAt.values()].map((at) => at + WITHDRAW_AGAIN_MS)]
  }

  async #tidy(view: OrderingView): Promise<void> {
    const { store, log } = this.#context
    const isIdle = (id: string): boolean => !this.#busy.has(id) && !this.#tasks.has(id)
    const obsolete = obsoleteOf(view.plan, view).filter(isIdle).slice(0, BATCH)
    const keys = store.pending.filter((id) => isIdle(id) && !view.book.attempts.get(id)?.order)
    const operations = [
      ...obsolete.map((id) => store.removing(id)),
      ...keys.slice(0, BATCH).map((id) => store.storingPendingKey(id, null)),
      ...staleRecordsOf(view, this.#context).slice(0, BATCH),
    ]
    if (operations.length > 0) await commit(this.#context, operations)
    for (const name of obsolete) log.info({ name }, 'removed a certificate that has expired or is replaced')
  }

  #hasRoom(kind: keyof typeof TASKS_MAX, owner: string): boolean {
    if (this.#busy.has(owner) || this.#tasks.has(owner)) return false
    return [...this.#tasks.values()].filter((task) => task.kind === kind).length < TASKS_MAX[kind]
  }

  #start(kind: keyof typeof TASKS_MAX, owner: string, task: () => Promise<void>): void {
    const done = task()
      .catch((error) => {
        this.#failed(error)
        // The failed task may not have changed its records. Without this delay, the next step would restart it immediately.
        return wait(this.#context, RETRY_MS).catch(() => {})
      })
      .finally(() => {
        this.#tasks.delete(owner)
        this.#loop.wake()
      })
    this.#tasks.set(owner, { kind, done })
  }

  #casOf(settings: OrderSettings): CaSessions & { readonly digest: string } {
    const { directory, stagingDirectory: staging } = settings
    const digest = digestOf(settings)
    // The store keeps one account for each URL origin, so a staging CA at the origin of the production CA cannot be used.
    const isApart = staging !== null && new URL(staging).origin !== new URL(directory).origin
    if (this.#cas?.digest !== digest)
      this.#cas = {
        digest,
        production: new CaSession(directory, settings, this.#context),
        staging: isApart ? new CaSession(staging, settings, this.#context) : null,
      }
    return this.#cas
  }

  #failed(err: unknown): void {
    const { signal, log } = this.#context
    if (signal.aborted) return
    log[err instanceof OrderingInterrupted || isConsensusError(err) ? 'debug' : 'warn'](
      { err },
      'ordering was interrupted',
    )
  }
}
