/*
 * Moves a project's data to another host. `Mover` follows the records, and takes this host's steps as the target (`target.ts`). The target
 * fetches from `source.ts`: in `passes.ts` while the project runs, then the rest, and last the attributes (`metadata.ts`).
 */
import type { CallOptions } from '../../../../consensus/client.ts'
import { backoffMs } from '../../../../runtime/backoff.ts'
import { messageOf } from '../../../../runtime/errors.ts'
import { Loop } from '../../../../runtime/loop.ts'
import { shorten } from '../../../../runtime/text.ts'
import { pause } from '../../../../runtime/wait.ts'
import { modeOf } from '../../model/mode.ts'
import type { PoolMoveKind } from '../../model/operation.ts'
import type { PooledProject } from '../../model/pooled.ts'
import type { Move, Project } from '../../model/project.ts'
import { isRemoved, recordOn } from '../../model/record.ts'
import type { ProjectStore } from '../../model/store.ts'
import type { DataHost } from '../host/data-host.ts'
import { blockNames, freeBlockedNames, isBlockingHost, namesToBlock } from '../names/blocking.ts'
import { keptElsewhere } from '../names/leftovers.ts'
import { isRestoredAway } from '../settle/notes.ts'
import { writeProofs } from '../settle/proofs.ts'
import { updateMarks } from '../settle/settle.ts'
import type { MoveAttempt, MoveProgress, MoveSteps } from '../transfer/steps.ts'
import type { Connect } from '../transfer/wire.ts'
import { isLasting } from '../transfer/wire.ts'
import { MoveTarget } from './target.ts'

type TargetStep = 'preparing' | 'copying'

interface MoverCollaborators {
  readonly connect: Connect
  readonly store: Pick<ProjectStore, 'projects' | 'moves' | 'refresh' | 'onChange'> &
    Partial<Pick<ProjectStore, 'pools'>>
  readonly standbys: () => {
    stepsOf(kind: PoolMoveKind, attempt: MoveAttempt & { readonly project: PooledProject }): MoveSteps
  }
}

/** The times by which the steps of a move are retried, in milliseconds. */
interface MoverTimes {
  readonly retryMs: number
  /** For how long after its first failure each step of a move is retried. The project is stopped during the step `copying`. */
  readonly patienceMs: Readonly<Record<TargetStep, number>>
}

/** This host's current step or cleanup of a move for one project. It is aborted when the project's record asks for something else. */
interface Task {
  readonly purpose: string
  readonly abort: AbortController
  readonly ended: Promise<void>
}

const TIMES: MoverTimes = { retryMs: 1_000, patienceMs: { preparing: 20_000, copying: 120_000 } }
const CALL_MS = 10_000
const PROGRESS_MS = 1_000
/** Cleanup after a move is retried quickly: after a boot the host waits for a leader, Docker and old containers, and shows stale data meanwhile. */
const SETTLE_RETRY = { firstMs: 250, maxMs: 1_000 }
const WARN_ATTEMPT = 15
/** A short time limit for the first read of the project records, since after a boot it may go to a Raft leader that is gone. */
const SETTLE_CALL_MS = 2_000
/** After this many failed attempts to clean up after a move, the cause is no longer the host's boot, so the retries slow down. */
const QUICK_ATTEMPTS = 60
const SETTLE_LATER_MS = 5_000

/** Watches the moves of all projects: fetches the data of projects that move to this host, and cleans up after moves that have ended. */
export class Mover {
  readonly #host: DataHost
  readonly #with: MoverCollaborators
  readonly #times: MoverTimes
  readonly #tasks = new Map<string, Task>()
  /** The projects whose volume names and paths this host may have made unusable, to keep plain Compose from starting them empty. */
  readonly #blocking = new Set<string>()
  readonly #loop: Loop
  #isMoving = false

  constructor(host: DataHost, collaborators: MoverCollaborators, times = TIMES) {
    this.#host = host
    this.#with = collaborators
    this.#times = times
    this.#loop = new Loop(
      { retryMs: times.retryMs },
      {
        step: () => this.#follow(),
        failed: (err) => host.log.warn({ err }, 'moves of data cannot be followed'),
        watch: (wake) => [collaborators.store.onChange(wake)],
      },
    )
  }

  async start(): Promise<void> {
    this.#loop.start()
  }

  async stop(): Promise<void> {
    await this.#loop.stop()
    const tasks = [...this.#tasks.values()]
    this.#tasks.clear()
    for (const { abort } of tasks) abort.abort()
    await Promise.all(tasks.map(({ ended }) => ended))
  }

  #follow(): number {
    const projects = this.#with.store.projects.values
    for (const name of new Set([...projects.keys(), ...this.#tasks.keys()])) {
      const project = recordOn(projects.get(name), this.#host.node)
      const purpose = project === undefined ? '' : this.#purposeOf(project)
      const before = this.#tasks.get(name)
      if (purpose === (before?.purpose ?? '')) continue
      before?.abort.abort()
      const abort = new AbortController()
      const ended: Promise<void> = Promise.resolve(before?.ended).then(async () => {
        if (project !== undefined && purpose !== '') await this.#work(project, abort.signal)
        else {
          if (project === undefined) await this.#unblock(name, abort.signal)
          if (this.#tasks.get(name)?.ended === ended) this.#tasks.delete(name)
        }
      })
      this.#tasks.set(name, { purpose, abort, ended })
    }
    this.#keepHelperReady(
      projects.values().some(({ move }) => [move?.from, move?.to].includes(this.#host.node)),
    )
    return Infinity
  }

  /** A move reads and writes many marker files and names while the project is down, and a container for each would take seconds in all. */
  #keepHelperReady(isMoving: boolean): void {
    if (isMoving !== this.#isMoving) this.#host.names?.().keepReady(isMoving)
    this.#isMoving = isMoving
  }

  /** Returns a token that changes whenever this host has a new move step or cleanup to do for a project; "" if the project's data have never moved. */
  #purposeOf(project: Project): string {
    const { move, outcomes, homes } = project
    if (move !== null && this.#stepOf(move) !== null) return `${move.step} ${move.id}`
    const ended = outcomes.flatMap(({ of }) => (typeof of === 'string' ? [of] : []))
    const starting = move?.step === 'starting' ? [`starting ${move.id}`] : []
    if (move !== null && isRestoredAway(project, this.#host.node)) return `away ${move.id}`
    const kept = keptElsewhere(project, this.#host.node).map(({ key }) => key)
    const isPerCopy = modeOf(project).hasDataPerCopy && homes.some(({ node }) => node === this.#host.node)
    const { node } = this.#host
    // When a btrfs pool is deleted, the volumes bound to it go too, so their names must be blocked again against an empty start by plain Compose.
    const hasPool = this.#with.store.pools?.values.has(`${project.name}/${node}`)
    const blocks =
      move === null && (isBlockingHost(project, node) || ended.length > 0)
        ? Object.values(namesToBlock(project, node))
        : []
    return [
      ...(blocks.length > 0 ? [JSON.stringify([blocks, hasPool])] : []),
      ...(isRemoved(project) && this.#blocking.has(project.name) ? ['removed'] : []),
      ...(project.movedFolders?.[node] ?? []).map(({ to }) => to),
      ...ended,
      ...starting,
      ...kept,
      ...(isPerCopy ? ['per copy'] : []),
      ...(project.replacedCopies ?? []).map(({ at }) => at),
      ...homes.flatMap(({ acceptedAt }) => acceptedAt ?? []),
    ].join()
  }

  #stepOf({ to, step }: Move): TargetStep | null {
    return to === this.#host.node && (step === 'preparing' || step === 'copying') ? step : null
  }

  /** Takes this host's step of a move, or tidies up after one, and retries until that succeeds. Never rejects. */
  async #work(project: Project, signal: AbortSignal): Promise<void> {
    const host = this.#host
    const { store } = this.#with
    const { name, move } = project
    const step = move && this.#stepOf(move)
    for (let attempt = 1; !signal.aborted; attempt++) {
      try {
        // The project records are refreshed first, because a node that has just started replays old ones from the Raft log.
        await store.refresh(
          step ? callOf(signal) : { signal, timeoutMs: attempt === 1 ? SETTLE_CALL_MS : CALL_MS },
        )
        const latest = recordOn(store.projects.values.get(name), host.node)
        if (move && step) await this.#takeStep(project, move, step, signal)
        else if (latest) {
          await host.marks.alone(name, () => this.#settle(latest, signal))
          if (latest.move === null) await writeProofs(host, latest, signal)
        }
        return
      } catch (err) {
        if (attempt === (step ? ATTEMPTS_MIN : WARN_ATTEMPT))
          host.log.warn({ err, project: name }, `a move of "${name}" has to wait`)
        const settleMs = attempt < QUICK_ATTEMPTS ? backoffMs(SETTLE_RETRY, attempt - 1) : SETTLE_LATER_MS
        await pause(step ? this.#times.retryMs : settleMs, signal)
      }
    }
  }

  async #settle(project: Project, signal: AbortSignal): Promise<void> {
    const host = this.#host
    const marks = await updateMarks(host, project, signal)
    if (host.names === undefined || project.move !== null) return
    if (isRemoved(project)) return freeBlockedNames(host, project.name, signal)
    this.#blocking.add(project.name)
    await blockNames(host, project, marks ?? (await host.marks.read(project.name, signal)), signal)
  }

  /** Makes a project's blocked volume names and paths usable again, if its record was deleted before this host saw the removal. Never rejects. */
  async #unblock(project: string, signal: AbortSignal): Promise<void> {
    const host = this.#host
    if (!this.#blocking.delete(project)) return
    await host.marks
      .alone(project, () => freeBlockedNames(host, project, signal))
      .catch((err) => host.log.warn({ err, project }, 'the names of a removed project stay blocked'))
  }

  async #takeStep(project: Project, move: Move, step: TargetStep, signal: AbortSignal): Promise<void> {
    const { store } = this.#with
    const isCurrent = () => {
      const now = store.projects.values.get(project.name)?.move
      return now?.id === move.id && now.step === step
    }
    const isAnswered = (report = store.moves.values.get(project.name)) =>
      report?.id === move.id && ['failed', step === 'preparing' ? 'checked' : 'equal'].includes(report.state)
    if (!isCurrent() || isAnswered()) return
    // The move's status report is written by compare-and-set, so that a late progress update never replaces the final result.
    const write = (progress: MoveProgress) =>
      store.moves
        .at(project.name)
        .update(
          ({ value }) =>
            !isCurrent() || (value && isAnswered(value)) ? undefined : { id: move.id, ...progress },
          callOf(signal),
        )
    let told = { state: '', atMs: 0 }
    const tell = (progress: MoveProgress) => {
      if (progress.state === told.state && performance.now() - told.atMs < PROGRESS_MS) return
      told = { state: progress.state, atMs: performance.now() }
      write(progress).catch(() => {})
    }
    const answer = await this.#attempts({ project, move, tell, signal }, step)
    while (!signal.aborted && !(await write(answer).catch(() => false)))
      await pause(this.#times.retryMs, signal)
  }

  #stepsOf(attempt: MoveAttempt): MoveSteps {
    const { project, move } = attempt
    if (move.backup) return this.#host.restores().stepsOf(attempt, move.backup)
    if (move.kind)
      return this.#with.standbys().stepsOf(move.kind, { ...attempt, project: project as PooledProject })
    return new MoveTarget(this.#host, this.#with.connect, attempt)
  }

  async #attempts({ project, move, tell, signal }: MoveAttempt, step: TargetStep): Promise<MoveProgress> {
    const patience = new Patience(this.#times.patienceMs[step])
    const onProgress = (progress: MoveProgress): void => {
      // Progress extends a move's retries only in the step `preparing`, because the project is down in the step `copying`.
      if (step === 'preparing' && progress.bytes > 0) patience.renew()
      tell(progress)
    }
    for (let attempt = 1; ; attempt++) {
      const target = this.#stepsOf({ project, move, tell: onProgress, signal })
      try {
        return await (step === 'preparing' ? target.check() : target.copy())
      } catch (err) {
        signal.throwIfAborted()
        const text = shorten(messageOf(err), 1_000)
        if (isLasting(err) || patience.endsWithFailure(performance.now()))
          return { state: 'failed', text, bytes: 0, places: {} }
        if (attempt <= ATTEMPTS_MIN)
          this.#host.log.warn(
            { err, project: project.name },
            `a step of the move of "${project.name}" is tried again`,
          )
        if (step === 'copying')
          tell({ state: 'copying', text: `trying again: ${text}`, bytes: 0, places: {} })
        await pause(this.#times.retryMs, signal)
      }
    }
  }
}

function callOf(signal: AbortSignal): CallOptions {
  return { signal, timeoutMs: CALL_MS }
}

/** A step of a move is tried at least this often, however long each attempt takes. */
const ATTEMPTS_MIN = 4
/** How often progress may reset the failure count of a move's step, so that a transfer which always breaks midway is given up in the end. */
const RENEWALS_MAX = 3

/** Decides when a step that keeps failing is given up. */
export class Patience {
  readonly #limitMs: number
  #failures = 0
  #firstFailureMs = 0
  #renewals = 0

  /** @param limitMs for how long after its first failure the step is tried again */
  constructor(limitMs: number) {
    this.#limitMs = limitMs
  }

  /** Resets the failure count of a move's step, because data are arriving again. */
  renew(): void {
    if (this.#failures > 0 && this.#renewals++ < RENEWALS_MAX) this.#failures = 0
  }

  /** Counts a failure of a move's step, and tells whether the step must now be given up. */
  endsWithFailure(nowMs: number): boolean {
    if (this.#failures++ === 0) this.#firstFailureMs = nowMs
    return this.#failures >= ATTEMPTS_MIN && nowMs - this.#firstFailureMs > this.#limitMs
  }
}
