import type { MemberId, SwimTimings } from './types.ts'

/**
 * How long a suspicion still lasts. It starts at `maxMs` and falls logarithmically with each independent confirmation, down to
 * `minMs` at `k` of them (Lifeguard, arXiv 1707.00788 §IV-B). Negative once it is over.
 */
export function remainingSuspicionMs(
  confirmations: number,
  k: number,
  elapsedMs: number,
  minMs: number,
  maxMs: number,
): number {
  const fraction = k < 1 ? 1 : Math.log(confirmations + 1) / Math.log(k + 1)
  return Math.max(minMs, Math.floor(maxMs - fraction * (maxMs - minMs))) - elapsedMs
}

/** Shortest suspicion in a cluster of `n`: long enough for the news to reach the suspect and for its answer to return. */
export function suspicionMinMs(timings: SwimTimings, n: number): number {
  return timings.suspicionMult * Math.max(1, Math.log10(Math.max(1, n))) * timings.probeIntervalMs
}

/** How often a deadline is moved because this process was stalled. The limit lets even a process that is always late reach a verdict. */
export const STALLS_FORGIVEN_MAX = 8

/** An open suspicion: who confirmed it, and when it ends. */
export class Suspicion {
  readonly #k: number
  readonly #minMs: number
  readonly #maxMs: number
  readonly #lookMs: number
  readonly #accusers: Set<MemberId>
  #concludedAt: number | null = null
  #looked = false
  #shifts = 0
  #startedAt: number

  /**
   * @param k expected confirmations; with 0 the suspicion always lasts `minMs`
   * @param lookMs how long before the end this node probes the suspect once more, so that nobody is given up on hearsay
   */
  constructor(from: MemberId, now: number, k: number, minMs: number, maxMs: number, lookMs = 0) {
    this.#accusers = new Set([from])
    this.#startedAt = now
    this.#k = k
    this.#minMs = minMs
    this.#maxMs = maxMs
    this.#lookMs = lookMs
  }

  /** Confirmations beyond the first accusation. */
  get confirmations(): number {
    return this.#accusers.size - 1
  }

  /** Counts an accuser. True if it is new and still needed, so that the accusation is worth passing on. */
  confirm(from: MemberId): boolean {
    if (this.confirmations >= this.#k || this.#accusers.has(from)) return false
    this.#accusers.add(from)
    return true
  }

  /**
   * Another node has given the suspect up. Shortens the suspicion to the least time in which the suspect can still refute, and
   * lets this node probe it once more. False if that was already done.
   */
  conclude(now: number): boolean {
    if (this.#concludedAt !== null) return false
    this.#concludedAt = now
    this.#looked = false
    return true
  }

  /** When the suspect is given up. */
  get deadline(): number {
    const end =
      this.#startedAt + remainingSuspicionMs(this.confirmations, this.#k, 0, this.#minMs, this.#maxMs)
    if (this.#concludedAt === null) return end
    return Math.min(end, Math.max(this.#startedAt + this.#minMs, this.#concludedAt + this.#lookMs))
  }

  /** When something is due: first the last probe, then the end. */
  get nextAt(): number {
    return this.#looked ? this.deadline : this.deadline - this.#lookMs
  }

  /** True once, when the last probe is due. */
  takeLook(now: number): boolean {
    if (this.#looked || now < this.deadline - this.#lookMs) return false
    this.#looked = true
    return true
  }

  /** This process was stalled for `ms`: the suspect gets that time back, at most {@link STALLS_FORGIVEN_MAX} times. */
  shift(ms: number): void {
    if (this.#shifts >= STALLS_FORGIVEN_MAX) return
    this.#shifts++
    this.#startedAt += ms
    if (this.#concludedAt !== null) this.#concludedAt += ms
  }
}
