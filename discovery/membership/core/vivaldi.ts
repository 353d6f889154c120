import {
  type Coordinate,
  distanceS,
  ERROR_MAX,
  isValidCoordinate,
  NEAR_S,
  ORIGIN,
  push,
  RTT_MAX_S,
  rawDistanceS,
} from './coordinate.ts'
import type { MemberId } from './types.ts'

/** How fast the error (Vivaldi's c_e) and the coordinate (c_c) follow a measurement. */
const ERROR_RATE = 0.25
const PLACE_RATE = 0.25
const ADJUSTMENT_WINDOW = 20
const LATENCY_WINDOW = 3
/** Gravity pulls every coordinate towards the origin, with the square of its distance, so that the space does not drift. */
const GRAVITY_RHO_S = 150
/** Most that one measurement moves the coordinate, so that a lying peer cannot throw it across the space. */
const STEP_MAX_S = 0.1

/** The coordinate of this node, corrected with every measured round trip. Pure; `random` returns numbers in [0, 1). */
export class Vivaldi {
  readonly #random: () => number
  readonly #latencies = new Map<MemberId, number[]>()
  readonly #offsets: number[] = []
  #offsetAt = 0
  #coordinate = ORIGIN

  constructor(random: () => number) {
    this.#random = random
  }

  get coordinate(): Coordinate {
    return this.#coordinate
  }

  /**
   * Takes a measurement: `peer`, with the coordinate `theirs`, answered in `rttMs`. False if one of the two is impossible. If the
   * own coordinate becomes invalid, it starts again from the origin.
   */
  observe(peer: MemberId, theirs: Coordinate, rttMs: number): boolean {
    const rttS = rttMs / 1000
    if (!isValidCoordinate(theirs) || !(rttS >= 0 && rttS <= RTT_MAX_S)) return false
    const usual = Math.max(NEAR_S, this.#usualS(peer, rttS))
    this.#follow(theirs, usual)
    this.#adjust(theirs, usual)
    this.#coordinate = push(this.#coordinate, -gravity(this.#coordinate), ORIGIN, this.#random)
    if (!isValidCoordinate(this.#coordinate)) this.#coordinate = ORIGIN
    return true
  }

  /** Forgets the measurements with a peer that is gone. */
  forget(peer: MemberId): void {
    this.#latencies.delete(peer)
  }

  /** Median of the last round trips with the peer, so that a single late answer does not count. */
  #usualS(peer: MemberId, rttS: number): number {
    const last = [...(this.#latencies.get(peer) ?? []), rttS].slice(-LATENCY_WINDOW)
    this.#latencies.set(peer, last)
    return last.toSorted((a, b) => a - b)[Math.floor(last.length / 2)] ?? rttS
  }

  #follow(theirs: Coordinate, rttS: number): void {
    const own = this.#coordinate
    const distance = distanceS(own, theirs)
    const weight = own.error / Math.max(NEAR_S, own.error + theirs.error)
    const wrong = Math.abs(distance - rttS) / rttS
    const error = Math.min(ERROR_MAX, ERROR_RATE * weight * wrong + own.error * (1 - ERROR_RATE * weight))
    const force = PLACE_RATE * weight * (rttS - distance)
    const step = Math.min(STEP_MAX_S, Math.max(-STEP_MAX_S, force))
    this.#coordinate = push({ ...own, error }, step, theirs, this.#random)
  }

  /** Sets the adjustment to half of the mean recent error of the estimates. The peers' own adjustments are the other half. */
  #adjust(theirs: Coordinate, rttS: number): void {
    this.#offsets[this.#offsetAt] = rttS - rawDistanceS(this.#coordinate, theirs)
    this.#offsetAt = (this.#offsetAt + 1) % ADJUSTMENT_WINDOW
    const sum = this.#offsets.reduce((a, b) => a + b, 0)
    this.#coordinate = { ...this.#coordinate, adjustment: sum / (2 * ADJUSTMENT_WINDOW) }
  }
}

function gravity(coordinate: Coordinate): number {
  return (distanceS(ORIGIN, coordinate) / GRAVITY_RHO_S) ** 2
}
