import { Suspicion, suspicionMinMs } from './suspicion.ts'
import type { MemberId, SwimTimings } from './types.ts'

/** The open suspicions, by suspect. All times in ms. */
export class Suspicions {
  readonly #timings: SwimTimings
  readonly #open = new Map<MemberId, Suspicion>()
  /** When the next one is due; null: not computed yet. */
  #nextAt: number | null = Number.POSITIVE_INFINITY

  constructor(timings: SwimTimings) {
    this.#timings = timings
  }

  has(suspect: MemberId): boolean {
    return this.#open.has(suspect)
  }

  /** Begins a suspicion in a cluster of `n` living members. */
  begin(suspect: MemberId, from: MemberId, n: number, now: number): void {
    const { suspicionMult, suspicionMaxMult, probeIntervalMs } = this.#timings
    const wanted = suspicionMult - 2
    // Neither this node nor the suspect can confirm, so in a small cluster there may not be enough others.
    const k = n - 2 < wanted ? 0 : wanted
    const minMs = suspicionMinMs(this.#timings, n)
    this.#open.set(suspect, new Suspicion(from, now, k, minMs, minMs * suspicionMaxMult, probeIntervalMs))
    this.#nextAt = null
  }

  /** Counts an accuser, see {@link Suspicion.confirm}. */
  confirm(suspect: MemberId, from: MemberId): boolean {
    const isNew = this.#open.get(suspect)?.confirm(from) ?? false
    if (isNew) this.#nextAt = null
    return isNew
  }

  /** Another node gave the suspect up, see {@link Suspicion.conclude}. */
  conclude(suspect: MemberId, now: number): void {
    if (this.#open.get(suspect)?.conclude(now)) this.#nextAt = null
  }

  end(suspect: MemberId): void {
    if (this.#open.delete(suspect)) this.#nextAt = null
  }

  /** Suspects whose time is nearly over and which this node should probe once more. Each is returned once. */
  toLookAt(now: number): MemberId[] {
    const out: MemberId[] = []
    if (this.deadline > now) return out
    for (const [id, suspicion] of this.#open) if (suspicion.takeLook(now)) out.push(id)
    this.#nextAt = null
    return out
  }

  /** The suspects whose time is over. */
  expired(now: number): MemberId[] {
    if (this.deadline > now) return []
    return [...this.#open].filter(([, suspicion]) => suspicion.deadline <= now).map(([id]) => id)
  }

  /** When something is due next; Infinity without suspicions. */
  get deadline(): number {
    if (this.#nextAt !== null) return this.#nextAt
    let next = Number.POSITIVE_INFINITY
    for (const suspicion of this.#open.values()) next = Math.min(next, suspicion.nextAt)
    this.#nextAt = next
    return next
  }

  /** This process was stalled for `ms`: the suspects get that time back. */
  shift(ms: number): void {
    for (const suspicion of this.#open.values()) suspicion.shift(ms)
    this.#nextAt = null
  }
}
