/** The first and the longest pause between attempts, in milliseconds. */
interface BackoffOptions {
  readonly firstMs: number
  readonly maxMs: number
}

/**
 * Exponential backoff: the pause in milliseconds that follows `earlier` other pauses in a row. With 0 it is `firstMs`, and each
 * further one doubles up to `maxMs`. The caller adds jitter.
 */
export function backoffMs({ firstMs, maxMs }: BackoffOptions, earlier: number): number {
  return Math.min(maxMs, firstMs * 2 ** earlier)
}

/** Counts failures in a row, and tells when the next attempt is allowed. */
export class Backoff {
  readonly #options: BackoffOptions
  #failures = 0
  #readyAtMs = 0

  constructor(options: BackoffOptions) {
    this.#options = options
  }

  /** Milliseconds until the next attempt is allowed; 0 when it is. */
  waitMs(nowMs: number): number {
    return Math.max(0, this.#readyAtMs - nowMs)
  }

  /** Records a failure at this time. */
  failed(nowMs: number): void {
    this.#readyAtMs = nowMs + backoffMs(this.#options, this.#failures++)
  }

  /** Records a success: the next failure starts again with the first pause. */
  reset(): void {
    this.#failures = 0
    this.#readyAtMs = 0
  }
}
