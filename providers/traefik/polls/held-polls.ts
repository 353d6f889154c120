import type { Timer, Timers } from '../../../runtime/clock.ts'
import { COARSE_MS } from '../../../runtime/coarse-timers.ts'

/** How often the held polls are looked at after an event. While nothing changes, a look costs one comparison for each variant. */
const LOOK_MS = 50
/** For how long that goes on. A change may settle for a second, and a suspect host is dialled for 0.6 s. */
const ALERT_MS = 2000
/** Rendering for a catalog that never rests gets this share of the time. */
const SHARE = 0.1
/** It may use its share of this time in advance, so that one slow look does not delay the next change. No pause is longer. */
const ADVANCE_MS = 2000
/** Further polls are answered at once. */
export const HELD_MAX = 1024

/** A poll that waits for news. */
interface Wish {
  /** Polls with the same text get the same answer. */
  readonly variant: string
  /** The entity tag that the poll would get now; null while it would get no document. */
  readonly etagNow: () => string | null
  /** The entity tag of what the poller has; null if any document is news. */
  readonly etag: string | null
  readonly waitMs: number
}

/**
 * Holds polls until their document changes. One timer looks for all of them, so any number of changes between two looks cost one
 * rendering. It looks often after an event, and otherwise twice a second, for what changes by the clock alone.
 */
export class HeldPolls {
  readonly #timers: Timers
  readonly #held = new Map<Wish, () => void>()
  #next: Timer | null = null
  #notBefore = Number.NEGATIVE_INFINITY
  /** Until when the share is used up. */
  #usedUntil = Number.NEGATIVE_INFINITY
  #isStopped = false
  #alertUntil = Number.NEGATIVE_INFINITY
  #isResting = false

  constructor(timers: Timers) {
    this.#timers = timers
  }

  get size(): number {
    return this.#held.size
  }

  /** Resolves when there is news, after `waitMs`, when the signal aborts, or with `stop`. Never rejects. */
  hold(wish: Wish, signal: AbortSignal): Promise<void> {
    if (this.#isStopped || signal.aborted || this.#held.size >= HELD_MAX) return Promise.resolve()
    return new Promise((resolve) => {
      const release = (): void => {
        deadline.cancel()
        signal.removeEventListener('abort', release)
        this.#held.delete(wish)
        resolve()
        if (this.#held.size > 0) return
        this.#next?.cancel()
        this.#next = null
      }
      const deadline = this.#timers.after(wish.waitMs, release)
      signal.addEventListener('abort', release)
      this.#held.set(wish, release)
      // No event tells that an agent has its first document.
      if (wish.etag === null) this.alert()
      this.#schedule()
    })
  }

  /** Hears of an event that may change a document. */
  readonly alert = (): void => {
    this.#alertUntil = this.#timers.now() + ALERT_MS
    if (!this.#isResting) return
    this.#next?.cancel()
    this.#next = null
    this.#schedule()
  }

  async start(): Promise<void> {}

  /** Releases all polls, and holds no more. */
  async stop(): Promise<void> {
    this.#isStopped = true
    for (const release of this.#held.values()) release()
  }

  #schedule(): void {
    if (this.#held.size === 0 || this.#next !== null) return
    const now = this.#timers.now()
    this.#isResting = now >= this.#alertUntil
    // A resting look shares its wake-up with the coarse timers.
    const restMs = this.#isResting ? COARSE_MS - (now % COARSE_MS) + 1 : 0
    this.#next = this.#timers.after(Math.max(restMs, this.#notBefore - now), () => this.#look())
  }

  #look(): void {
    this.#next = null
    const began = this.#timers.now()
    const etags = new Map<string, string | null>()
    for (const [{ variant, etagNow, etag }, release] of this.#held) {
      try {
        if (!etags.has(variant)) etags.set(variant, etagNow())
        if (etags.get(variant) !== null && etags.get(variant) !== etag) release()
      } catch {
        // The request renders again and reports the error. From a timer it would end the agent.
        release()
      }
    }
    const now = this.#timers.now()
    if (etags.values().some((etag) => etag === null)) this.#alertUntil = now + ALERT_MS
    const usedUntil = Math.max(this.#usedUntil, began) + (now - began) / SHARE
    this.#usedUntil = Math.min(usedUntil, now + 2 * ADVANCE_MS)
    this.#notBefore = Math.max(now + LOOK_MS, this.#usedUntil - ADVANCE_MS)
    this.#schedule()
  }
}
