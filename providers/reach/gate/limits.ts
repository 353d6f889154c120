import type { GateMetrics } from '../metrics.ts'

/** The bounds of the gate. */
export interface GateLimits {
  /** An answer is given up when one of its bytes has waited this long. */
  readonly heldMsMax: number
  /** A project's answers beyond this number are given up. */
  readonly answersMax: number
  /** The gate stops reading from a connection of which it has this many bytes. */
  readonly connectionBytesMax: number
  /** While all connections together have this many, each is read only up to `CROWDED_BYTES_MAX`. */
  readonly bytesMax: number
}

export const GATE_LIMITS: GateLimits = {
  heldMsMax: 30_000,
  answersMax: 1024,
  connectionBytesMax: 4 * 1024 * 1024,
  bytesMax: 64 * 1024 * 1024,
}

/** This keeps small answers at one confirmation while slow readers of large ones occupy the memory. */
const CROWDED_BYTES_MAX = 16 * 1024

/** Why an answer was not sent. */
export type GiveUpReason = 'timeout' | 'refused' | 'busy'

/** Counts what the connections of the gate hold, for its bounds and its metrics. */
export class GateUsage {
  readonly limits: GateLimits
  bytes = 0
  readonly #metrics: GateMetrics
  readonly #answers = new Map<string, number>()

  constructor(limits: GateLimits, metrics: GateMetrics) {
    this.limits = limits
    this.#metrics = metrics
  }

  /** Whether a connection of which the gate has this many bytes must not be read further. */
  isFull(bytes: number): boolean {
    return bytes >= (this.bytes < this.limits.bytesMax ? this.limits.connectionBytesMax : CROWDED_BYTES_MAX)
  }

  /** Counts an answer that begins or ceases to be held, and tells whether the project is within its bound. */
  count(project: string, change: 1 | -1): boolean {
    const answers = (this.#answers.get(project) ?? 0) + change
    if (answers === 0) this.#answers.delete(project)
    else this.#answers.set(project, answers)
    this.#metrics.held.set({ project }, answers)
    return answers <= this.limits.answersMax
  }

  released(project: string, heldMs: number): void {
    this.#metrics.heldSeconds.observe({ project }, heldMs / 1000)
  }

  gaveUp(project: string, reason: GiveUpReason): void {
    this.#metrics.givenUp.inc({ project, reason })
  }
}
