import { isDeepStrictEqual } from 'node:util'
import type { Logger } from 'pino'
import type { Timers } from '../../runtime/clock.ts'
import type { Codes } from './catalog.ts'
import type { Diagnosis } from './diagnosis.ts'
import type { Finding } from './finding.ts'

/** Changes within this time share one look. */
const SETTLE_MS = 200
/** Some things give no sign when they change, such as the room on a disk. */
const LOOK_MS = 15_000

type Listener = (diagnosis: Diagnosis) => void

interface SubscriptionCollaborators {
  readonly codes: Codes
  /** Brings the views of the other nodes up to date. */
  refresh(onView: () => void): Promise<void>
  find(): Promise<readonly Finding[]>
  diagnose(found: readonly Finding[]): Diagnosis
  /** Follows every source, and returns the ways to stop. */
  onChange(listener: () => void): readonly (() => void)[]
  readonly timers: Timers
  readonly log: Logger
}

/** Follows the findings while somebody listens. A new finding is told when it has lasted for the time of its kind. */
export class FindingSubscriptions {
  readonly #with: SubscriptionCollaborators
  /** Each listener with what it was told last. */
  readonly #listeners = new Map<Listener, Diagnosis | null>()
  #isRunning = false
  #wake = Promise.withResolvers<void>()
  /** From when each finding may be told, by id. */
  #dueAt: ReadonlyMap<string, number> | null = null
  #told: ReadonlySet<string> = new Set()

  constructor(collaborators: SubscriptionCollaborators) {
    this.#with = collaborators
  }

  /** Returns the way to stop. */
  add(listener: Listener): () => void {
    this.#listeners.set(listener, null)
    this.#wake.resolve()
    if (!this.#isRunning) void this.#run()
    return () => {
      this.#listeners.delete(listener)
      this.#wake.resolve()
    }
  }

  async #run(): Promise<void> {
    const { refresh, find, onChange, timers } = this.#with
    const wake = (): void => this.#wake.resolve()
    this.#isRunning = true
    this.#dueAt = null
    const stops = onChange(wake)
    await refresh(wake)
    while (this.#listeners.size > 0) {
      this.#wake = Promise.withResolvers()
      void refresh(wake)
      const { diagnosis, waitMs } = this.#lasting(await find())
      this.#tell(diagnosis)
      const timer = timers.after(Math.max(0, waitMs - SETTLE_MS), wake)
      await this.#wake.promise
      timer.cancel()
      if (this.#listeners.size > 0) await new Promise<void>((resolve) => timers.after(SETTLE_MS, resolve))
    }
    for (const stop of stops) stop()
    this.#isRunning = false
  }

  /** The diagnosis of what has lasted long enough, and when to look again. */
  #lasting(found: readonly Finding[]): { diagnosis: Diagnosis; waitMs: number } {
    const { codes, diagnose, timers } = this.#with
    const now = timers.now()
    const before = this.#dueAt
    // What is wrong at the first look may have been so for days.
    const dueAt = new Map(
      found.map(({ id, code }) => [
        id,
        before === null ? now : (before.get(id) ?? now + (codes.get(code)?.afterMs ?? 0)),
      ]),
    )
    const isDue = (id: string): boolean => (dueAt.get(id) ?? now) <= now
    // A new effect waits for its cause. One that was told stays, because its absence would mean that it has ended.
    const early = new Set(
      diagnose(found).hidden.flatMap(({ id, cause }) => (isDue(cause) || this.#told.has(id) ? [] : id)),
    )
    const lasting = found.filter(({ id }) => isDue(id) && !early.has(id))
    this.#dueAt = dueAt
    this.#told = new Set(lasting.map(({ id }) => id))
    const waitMs = [...dueAt.values()].reduce(
      (least, at) => (at > now ? Math.min(least, at - now) : least),
      LOOK_MS,
    )
    return { diagnosis: diagnose(lasting), waitMs }
  }

  #tell(diagnosis: Diagnosis): void {
    for (const [listener, last] of this.#listeners) {
      if (isDeepStrictEqual(last, diagnosis)) continue
      this.#listeners.set(listener, diagnosis)
      try {
        listener(diagnosis)
      } catch (error) {
        this.#with.log.error({ err: error }, 'a subscriber of findings failed')
      }
    }
  }
}
