import { backoffMs } from '../../../runtime/backoff.ts'
import type { Timers } from '../../../runtime/clock.ts'

/** `open`: the copy gets no connection while another one can. `half-open`: it gets one at a time, as a trial. */
export type BreakerState = 'closed' | 'open' | 'half-open'

/** One connection to a copy, as its breaker sees it. A success may follow the other two. */
export interface BreakerAttempt {
  /** True if the copy has failed, and has not succeeded since. */
  readonly followsFailure: boolean
  succeeded(): void
  /** `why` completes "the copy …". */
  failed(why: string): void
  /** The connection has shown nothing, so another may be the trial. */
  undecided(): void
}

const BACKOFF = { firstMs: 1000, maxMs: 30_000 }

/** The circuit breaker of one copy. One failure opens it, each failed trial doubles the time, and any success closes it. */
export class CopyBreaker {
  readonly #clock: Pick<Timers, 'now'>
  #failures = 0
  #successes = 0
  #openUntil = 0
  #trial: BreakerAttempt | null = null
  #why: string | null = null

  constructor(clock: Pick<Timers, 'now'>) {
    this.#clock = clock
  }

  get state(): BreakerState {
    if (this.#failures === 0) return 'closed'
    return this.#clock.now() < this.#openUntil ? 'open' : 'half-open'
  }

  /** The last failure; null while it is closed. */
  get why(): string | null {
    return this.#why
  }

  /** Whether the copy may get a connection now. */
  get admits(): boolean {
    return this.state !== 'open' && this.#trial === null
  }

  /** Notes a new connection, also one that it does not admit. `onTrip` is called if that connection opens the breaker. */
  begin(onTrip: () => void): BreakerAttempt {
    const successes = this.#successes
    let isDecided = false
    const decide = (): void => {
      isDecided = true
      if (this.#trial === attempt) this.#trial = null
    }
    const attempt: BreakerAttempt = {
      followsFailure: this.#failures > 0,
      succeeded: () => {
        decide()
        this.#successes++
        this.#failures = 0
        this.#trial = null
        this.#why = null
      },
      failed: (why) => {
        // Connections that fail together count once. One slow answer among quick ones says nothing about the copy.
        const counts =
          !isDecided && successes === this.#successes && (this.#failures === 0 || this.#trial === attempt)
        decide()
        if (!counts) return
        this.#openUntil = this.#clock.now() + backoffMs(BACKOFF, this.#failures++)
        this.#why = why
        onTrip()
      },
      undecided: decide,
    }
    if (this.state === 'half-open') this.#trial ??= attempt
    return attempt
  }
}
