import { isDiscarded } from '../errors.ts'

const USUAL_MS = 2000
const LONGEST_MS = 8000
/** Fewer discards in a row are taken for a busy moment, which is not worth a longer pause. */
const DISCARDS_BEFORE_DOUBLING = 2

/** How long the snapshots of one pool may pause its containers. A host that always needs more than usual must still get copies. */
export class PauseLimit {
  #limitMs = USUAL_MS
  #discards = 0

  /** Runs an attempt that receives the limit, and returns the milliseconds of its pause. */
  async apply(attempt: (limitMs: number) => Promise<number>): Promise<number> {
    try {
      const pauseMs = await attempt(this.#limitMs)
      this.#discards = 0
      if (pauseMs < this.#limitMs / 4) this.#limitMs = Math.max(USUAL_MS, this.#limitMs / 2)
      return pauseMs
    } catch (error) {
      if (isDiscarded(error) && ++this.#discards >= DISCARDS_BEFORE_DOUBLING)
        this.#limitMs = Math.min(LONGEST_MS, 2 * this.#limitMs)
      throw error
    }
  }
}
