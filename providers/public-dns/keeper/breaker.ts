import { backoffMs } from '../../../runtime/backoff.ts'
import type { DnsWriterError } from '../errors.ts'

const BACKOFF = { firstMs: 250, maxMs: 60_000 }
/** The breaker opens after this many failures in a row. */
const FAILURES_MAX = 5
/** After a refusal that only a person can mend. Services lock out those who keep trying a wrong secret. */
const DENIED_BACKOFF = { ...BACKOFF, firstMs: 15_000 }
/** How long an open breaker speaks against this node as the writer, if the node makes no further attempt. */
const OPEN_MS = 5 * 60_000

/** Backoff and circuit breaker of one zone. Times are milliseconds of a monotonic clock. */
export class ZoneBreaker {
  #error: DnsWriterError | null = null
  #failures = 0
  #retryAt = Number.NEGATIVE_INFINITY
  #openUntil = Number.NEGATIVE_INFINITY

  /** Why the last attempt failed; null if it did not. */
  get error(): DnsWriterError | null {
    return this.#error
  }

  /** No attempt is due before this time, whatever changes in the cluster. */
  get retryAt(): number {
    return this.#retryAt
  }

  /** Whether the zone fails so steadily here that another node should try. */
  isOpen(now: number): boolean {
    return now < this.#openUntil
  }

  failed(error: DnsWriterError, now: number): void {
    const isDenied = error.code === 'DNS_DENIED'
    const pauseMs = backoffMs(isDenied ? DENIED_BACKOFF : BACKOFF, this.#failures)
    this.#error = error
    this.#failures += 1
    this.#retryAt = now + Math.max(pauseMs, error.retryAfterMs ?? 0)
    // A rate limit counts for the account, so another node would fare no better.
    if (error.code === 'DNS_RATE_LIMITED') return
    if (isDenied || this.#failures >= FAILURES_MAX) this.#openUntil = now + OPEN_MS
  }

  /** Forgets all failures. */
  close(): void {
    this.#error = null
    this.#failures = 0
    this.#retryAt = Number.NEGATIVE_INFINITY
    this.#openUntil = Number.NEGATIVE_INFINITY
  }
}
