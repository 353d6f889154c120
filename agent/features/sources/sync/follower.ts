import { isDeepStrictEqual } from 'node:util'
import { short, type TargetReport } from '../../../../providers/sources/source.ts'
import { backoffMs } from '../../../../runtime/backoff.ts'
import type { Timers } from '../../../../runtime/clock.ts'
import { asError, messageOf } from '../../../../runtime/errors.ts'
import { Loop } from '../../../../runtime/loop.ts'
import { advance, CommandFailed, driftText, type SyncTarget, type WantedRevision } from './target.ts'

interface FollowerCollaborators {
  readonly timers: Timers
  /** Called when `report` has changed. */
  readonly onReport: () => void
}

/** Why the target is not on a revision. */
interface Failure {
  readonly id: string | undefined
  readonly isCommand: boolean
  /** Of this kind, in a row. */
  readonly count: number
  readonly retryAtMs: number
}

/** After a failure to write. */
const WRITE_RETRY = { firstMs: 500, maxMs: 60_000 }
/** Each try shows the readers a release that has failed before, so tries are rare. */
const COMMAND_RETRY = { firstMs: 30_000, maxMs: 3_600_000 }
/** Time between two looks at the folder. A large tree is looked at so rarely that this takes a hundredth of the time. */
const INSPECT_MS = 10_000
/** What has just been reloaded gets the disk and the processor first. */
const CALM_MS = 250

/** Keeps a target on the revision that it is told, and uses the time between changes to be ready for the next. */
export class SyncFollower {
  readonly #target: SyncTarget
  readonly #repairs: boolean
  readonly #with: FollowerCollaborators
  readonly #loop: Loop
  #report: TargetReport | null = null
  #wanted: WantedRevision | null = null
  #failure: Failure | null = null
  #inspectAtMs = 0
  #idle = new AbortController()
  #tidyError: string | null = null

  /** @param repairs whether drift leads to a fresh release */
  constructor(target: SyncTarget, repairs: boolean, collaborators: FollowerCollaborators) {
    this.#target = target
    this.#repairs = repairs
    this.#with = collaborators
    const failed = (error: unknown): void => {
      if (this.#tidyError !== messageOf(error)) target.note(`warning: ${messageOf(error)}`)
      this.#tidyError = messageOf(error)
    }
    const step = (signal: AbortSignal) => this.#step(signal)
    this.#loop = new Loop({ retryMs: INSPECT_MS }, { step, failed, timers: collaborators.timers })
  }

  /** It names a revision only when the command has succeeded for it, or has failed. Null before `start`. */
  get report(): TargetReport | null {
    return this.#report
  }

  /** Takes the lock of the folder. @throws SourceError as `Releases` */
  async start(): Promise<void> {
    const { releases, folder } = this.#target
    const isConfirmed = (await releases.trial()) === null
    const revision = (isConfirmed && (await releases.current())?.manifest.id) || null
    this.#report = { folder, revision, error: null, drift: null }
    this.#loop.start()
  }

  stop(): Promise<void> {
    return this.#loop.stop()
  }

  /** With null the files stay as they are. A release that is being written is finished first, or constant changes would let none end. */
  want(revision: WantedRevision | null): void {
    const isNews = revision?.id !== this.#wanted?.id
    this.#wanted = revision
    if (!isNews) return
    this.#idle.abort()
    this.#loop.wake()
  }

  /** Ends the pause after a failure to write, for when the agent is back. */
  retry(): void {
    if (this.#failure?.isCommand !== false) return
    this.#failure = { ...this.#failure, count: 0, retryAtMs: 0 }
    this.#loop.wake()
  }

  async #step(signal: AbortSignal): Promise<number> {
    const { timers } = this.#with
    const wanted = this.#wanted
    this.#idle = new AbortController()
    if (wanted !== null && this.#failure !== null && this.#failure.id !== wanted.id) {
      this.#failure = null
      this.#tell({ error: null })
    }
    const retryInMs = (): number => (this.#failure?.retryAtMs ?? Infinity) - timers.now()
    if ((this.#failure === null || retryInMs() <= 0) && (await this.#advance(wanted, signal))) return CALM_MS
    const idle = AbortSignal.any([signal, this.#idle.signal])
    try {
      return Math.min(await this.#tidy(idle, signal), retryInMs(), INSPECT_MS)
    } catch (error) {
      if (idle.aborted) return 0
      if (this.#failure !== null) return Math.min(retryInMs(), INSPECT_MS)
      throw error
    }
  }

  /** Answers whether it has switched. */
  async #advance(wanted: WantedRevision | null, signal: AbortSignal): Promise<boolean> {
    const { releases, note } = this.#target
    const currentId = async () => (await releases.current())?.manifest.id ?? null
    try {
      const isFresh = this.#repairs && Boolean(this.#report?.drift)
      const hasSwitched = await advance(this.#target, wanted, isFresh, signal)
      const revision = await currentId()
      if (hasSwitched) this.#inspectAtMs = 0
      if (hasSwitched && revision !== null) note(`switched to ${short(revision)}`)
      this.#failure = null
      this.#tell({ revision, error: null, ...(hasSwitched && { drift: null }) })
      return hasSwitched
    } catch (error) {
      const isCommand = error instanceof CommandFailed
      if (signal.aborted && !isCommand) throw error
      const text =
        isCommand || wanted === null ? messageOf(error) : `${short(wanted.id)}: ${messageOf(error)}`
      if (isCommand || text !== this.#report?.error) note(`error: ${text}`)
      const count = this.#failure?.isCommand === isCommand ? this.#failure.count : 0
      const retryAtMs = this.#with.timers.now() + backoffMs(isCommand ? COMMAND_RETRY : WRITE_RETRY, count)
      this.#failure = { count: count + 1, isCommand, retryAtMs, id: isCommand ? error.revision : wanted?.id }
      this.#tell({ revision: await currentId().catch(() => null), error: text, isOfCommand: isCommand })
      return false
    }
  }

  /** Answers when it is due again. `idle` aborts as soon as another revision is wanted. */
  async #tidy(idle: AbortSignal, stop: AbortSignal): Promise<number> {
    const { releases } = this.#target
    idle.throwIfAborted()
    // The next release needs these links in any case, so a new revision does not interrupt them.
    const unprepared = await releases.prepare(stop).then(() => null, asError)
    await this.#inspect(idle)
    const dueInMs = await releases.prune(idle)
    if (unprepared !== null) throw unprepared
    this.#tidyError = null
    return this.#repairs && this.#report?.drift && this.#failure === null && this.#wanted ? 0 : dueInMs
  }

  async #inspect(signal: AbortSignal): Promise<void> {
    const { timers } = this.#with
    const begunAtMs = timers.now()
    if (begunAtMs < this.#inspectAtMs) return
    const drift = await this.#target.releases.drift(signal)
    this.#inspectAtMs = begunAtMs + Math.max(INSPECT_MS, 100 * (timers.now() - begunAtMs))
    if (drift !== null && !isDeepStrictEqual(drift, this.#report?.drift))
      this.#target.note(`warning: ${driftText(drift)}`)
    this.#tell({ drift })
  }

  #tell(news: Partial<TargetReport>): void {
    const before = this.#report
    this.#report = before && { ...before, ...news }
    if (!isDeepStrictEqual(before, this.#report)) this.#with.onReport()
  }
}
