import type { CatalogInstance } from '../../../discovery/catalog/types.ts'
import type { Timers } from '../../../runtime/clock.ts'
import { CopyBreaker } from './breaker.ts'

/** After this long, a connect time has 1/e of its weight. */
const DECAY_MS = 10_000
/** Times below this, and round trips that differ by less, are noise. So the copies of one network take turns. */
const NOISE_MS = 5

/** What this node has seen of one copy. */
export class CopyLoad {
  readonly breaker: CopyBreaker
  /** Connections that are open or being opened. */
  connections = 0
  /** The number of the pick that chose it last. */
  turn = 0
  readonly #clock: Pick<Timers, 'now'>
  #connectMs = 0
  #measuredAt = 0

  constructor(clock: Pick<Timers, 'now'>) {
    this.#clock = clock
    this.breaker = new CopyBreaker(clock)
  }

  /** The peak EWMA of its connect times. It falls while nothing is measured, so a copy that was slow is tried again. */
  get connectMs(): number {
    return this.#connectMs * this.#weight()
  }

  /** Takes a connect time. A higher one counts at once, and a lower one gradually. */
  measured(ms: number): void {
    this.#connectMs = Math.max(ms, this.connectMs + ms * (1 - this.#weight()))
    this.#measuredAt = this.#clock.now()
  }

  #weight(): number {
    return Math.exp(Math.min(0, this.#measuredAt - this.#clock.now()) / DECAY_MS)
  }
}

/** A copy that may be picked. */
export interface CopyCandidate {
  readonly copy: CatalogInstance
  readonly load: CopyLoad
  /** The round trip to its host: -Infinity for this host, Infinity if unknown. The same for all unless the nearest is wanted. */
  readonly distanceMs: number
  /** This node has a zone, and the copy is in it. */
  readonly isInZone: boolean
}

/**
 * Picks among the candidates whose breaker admits them, or else among all. Those in the own zone come first. Of the nearest it
 * takes the one with the lowest product of connections and connect time; equal ones take turns. Undefined without candidates.
 */
export function pick(candidates: readonly CopyCandidate[]): CopyCandidate | undefined {
  const admitted = candidates.filter(({ load }) => load.breaker.admits)
  const inZone = admitted.filter(({ isInZone }) => isInZone)
  const usable = [inZone, admitted].find(({ length }) => length > 0) ?? candidates
  const nearestMs = Math.min(...usable.map(({ distanceMs }) => distanceMs))
  const [best] = usable
    .filter(({ distanceMs }) => distanceMs <= nearestMs + NOISE_MS)
    .map((candidate) => ({ candidate, cost: costOf(candidate.load) }))
    .sort((a, b) => a.cost - b.cost || a.candidate.load.turn - b.candidate.load.turn)
  if (best !== undefined) best.candidate.load.turn = Math.max(...candidates.map(({ load }) => load.turn)) + 1
  return best?.candidate
}

function costOf({ connections, connectMs }: CopyLoad): number {
  return (connections + 1) * Math.max(connectMs, NOISE_MS)
}
