import { type Coordinate, distanceS, isPlaced, isValidCoordinate } from './coordinate.ts'
import type { MemberId } from './types.ts'
import { Vivaldi } from './vivaldi.ts'

interface Heard {
  readonly coordinate: Coordinate
  /** When the node was there, on this node's clock. */
  readonly at: number
}

/** The network coordinates of this node and the last known ones of the other members. The caller must `forget` removed members. */
export class CoordinateBook {
  readonly #selfId: MemberId
  readonly #vivaldi: Vivaldi
  readonly #heard = new Map<MemberId, Heard>()
  #rejected = 0

  constructor(selfId: MemberId, random: () => number) {
    this.#selfId = selfId
    this.#vivaldi = new Vivaldi(random)
  }

  /** The coordinate of this node. */
  get own(): Coordinate {
    return this.#vivaldi.coordinate
  }

  /** How many impossible coordinates and round trips were rejected so far. */
  get rejected(): number {
    return this.#rejected
  }

  /** The coordinate of a node; null if it is unknown or the node has measured nothing yet. */
  get(id: MemberId): Coordinate | null {
    const coordinate = id === this.#selfId ? this.own : this.#heard.get(id)?.coordinate
    return coordinate !== undefined && isPlaced(coordinate) ? coordinate : null
  }

  /** Estimated round trip between two nodes, in ms; null while one of their coordinates is unknown. */
  rttMs(a: MemberId, b: MemberId): number | null {
    const [from, to] = [this.get(a), this.get(b)]
    if (!from || !to) return null
    return a === b ? 0 : distanceS(from, to) * 1000
  }

  /** The node answered after `rttMs` and sent its coordinate. `rttMs` is null if the time is not usable as a measurement. */
  answered(id: MemberId, coordinate: Coordinate, rttMs: number | null, now: number): void {
    if (!this.heard(id, coordinate, 0, now) || rttMs === null) return
    if (!this.#vivaldi.observe(id, coordinate, rttMs)) this.#rejected++
  }

  /** The node had this coordinate `ageMs` ago. The newest one is kept. False if the coordinate is impossible. */
  heard(id: MemberId, coordinate: Coordinate, ageMs: number, now: number): boolean {
    if (!isValidCoordinate(coordinate)) {
      this.#rejected++
      return false
    }
    const at = now - ageMs
    const known = this.#heard.get(id)
    if (id !== this.#selfId && (!known || known.at <= at)) this.#heard.set(id, { coordinate, at })
    return true
  }

  /** The coordinate of a node for a full exchange; undefined if it is unknown. */
  entry(id: MemberId, now: number): { readonly coordinate: Coordinate; readonly ageMs: number } | undefined {
    if (id === this.#selfId) return { coordinate: this.own, ageMs: 0 }
    const heard = this.#heard.get(id)
    return heard && { coordinate: heard.coordinate, ageMs: Math.max(0, now - heard.at) }
  }

  forget(id: MemberId): void {
    this.#heard.delete(id)
    this.#vivaldi.forget(id)
  }
}
