/** A step is tried this often, however long each attempt takes. */
export const ATTEMPTS_MIN = 4
/** A transfer that always breaks midway must end too. */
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

  /** Forgets the failures so far, because data arrive again. */
  renew(): void {
    if (this.#failures > 0 && this.#renewals++ < RENEWALS_MAX) this.#failures = 0
  }

  /** Counts a failure, and tells whether it was the last. */
  endsWithFailure(nowMs: number): boolean {
    if (this.#failures++ === 0) this.#firstFailureMs = nowMs
    return this.#failures >= ATTEMPTS_MIN && nowMs - this.#firstFailureMs > this.#limitMs
  }
}
