import type { Timer, Timers } from '../../../runtime/clock.ts'
import type { Upstream } from '../traffic.ts'

/** How long a client waits for any copy. */
export const CONNECT_MS = 5_000
/** How long a copy is tried alone, in addition to the round trip to its host. Traefik waits as long for a direct server. */
export const PATIENCE_MS = 400

interface Race<Copy, End> {
  readonly dial: (copy: Copy, signal: AbortSignal) => Promise<End>
  readonly clock: Timers
  /** How long an attempt runs alone. It goes on beside the next one. */
  readonly patienceMs: number
  readonly limitMs: number
}

/**
 * Dials a copy, and the next of the spares whenever an attempt fails or is late, as Happy Eyeballs does with addresses (RFC 8305).
 * Returns the first upstream that connects, and aborts the others. Null if none connects within the limit. Never rejects.
 */
export function firstUpstream<Copy, End extends Pick<Upstream, 'abort'>>(
  first: Copy,
  spares: Iterable<Copy>,
  { dial, clock, patienceMs, limitMs }: Race<Copy, End>,
): Promise<{ readonly copy: Copy; readonly upstream: End } | null> {
  return new Promise((resolve) => {
    const waiting = spares[Symbol.iterator]()
    const running = new Set<AbortController>()
    const limit = clock.after(limitMs, () => end(null))
    let patience: Timer | undefined
    let isOver = false
    const end = (won: { readonly copy: Copy; readonly upstream: End } | null): void => {
      if (isOver) {
        won?.upstream.abort()
        return
      }
      isOver = true
      limit.cancel()
      patience?.cancel()
      for (const attempt of running) attempt.abort()
      resolve(won)
    }
    const next = (): void => {
      if (isOver) return
      const { done, value } = waiting.next()
      if (!done) begin(value)
      else if (running.size === 0) end(null)
    }
    const begin = (copy: Copy): void => {
      const attempt = new AbortController()
      running.add(attempt)
      patience?.cancel()
      patience = clock.after(patienceMs, next)
      dial(copy, attempt.signal)
        .finally(() => running.delete(attempt))
        .then((upstream) => end({ copy, upstream }), next)
    }
    begin(first)
  })
}
