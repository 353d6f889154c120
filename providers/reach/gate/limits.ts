import type { Series } from '../../../runtime/metrics.ts'
import type { ReachMetrics } from '../metrics.ts'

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

const REASONS = ['timeout', 'refused', 'busy'] as const

/** Why an answer was not sent. */
export type GiveUpReason = (typeof REASONS)[number]

/** What the metrics of the gate depend on. */
export interface UsageCollaborators {
  readonly metrics: Pick<ReachMetrics, 'gate'>
  /** Metrics name projects only while this says that access control is off. */
  readonly isAccessOff?: () => boolean
  /** Whether this host has a container of the project. */
  readonly isHere: (project: string) => boolean
}

/** Counts what the connections of the gate hold, for its bounds and its metrics. */
export class GateUsage {
  readonly limits: GateLimits
  bytes = 0
  readonly #with: UsageCollaborators
  /** The labels `project` that have series. */
  readonly #labels = new Set<string>()
  readonly #answers = new Map<string, number>()

  constructor(limits: GateLimits, collaborators: UsageCollaborators) {
    this.limits = limits
    this.#with = collaborators
    collaborators.metrics.gate.held = () => this.#scrape()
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
    return answers <= this.limits.answersMax
  }

  released(project: string, heldMs: number): void {
    this.#with.metrics.gate.heldSeconds.observe({ project: this.#label(project) }, heldMs / 1000)
  }

  gaveUp(project: string, reason: GiveUpReason): void {
    this.#with.metrics.gate.givenUp.inc({ project: this.#label(project), reason })
  }

  #label(project: string): string {
    const label = this.#with.isAccessOff?.() ? project : ''
    this.#labels.add(label)
    return label
  }

  /** Removes the series of projects that have left this host or must no longer be named, and returns the held answers. */
  #scrape(): readonly Series[] {
    const { metrics, isAccessOff, isHere } = this.#with
    for (const project of this.#labels) {
      if (project === '' || (isAccessOff?.() && isHere(project))) continue
      this.#labels.delete(project)
      metrics.gate.heldSeconds.remove({ project })
      for (const reason of REASONS) metrics.gate.givenUp.remove({ project, reason })
    }
    const held = [...this.#answers].map(([project, answers]): Series => [this.#label(project), answers])
    return [...held, ...[...this.#labels].map((label): Series => [label, 0])]
  }
}
