import type { MemberId } from './types.ts'

/**
 * Chooses the nodes to keep connected when there are too many to connect to all. All ids in order form a ring; the neighbours
 * are the nodes at distances 1, 2, 4, 8, … in both directions. The choice is symmetric, so both ends want each connection. The
 * graph is connected, since everybody has the next one on the ring. News reaches n nodes in about log2 n steps.
 *
 * @param ids every living node, `self` included, sorted
 * @param max most neighbours, at least 2; if that is fewer than there are distances, some are left out evenly
 */
export function neighbours(self: MemberId, ids: readonly MemberId[], max: number): readonly MemberId[] {
  return [...new Neighbourhood(self, ids, max).offsets.keys()]
}

/** The {@link neighbours} of a node, and which of them are neighbours of each other. */
export class Neighbourhood {
  /** Distance of each neighbour along the ring, from 1 on. */
  readonly offsets: ReadonlyMap<MemberId, number>
  readonly #size: number
  readonly #distances: ReadonlySet<number> | null

  /** As for {@link neighbours}. */
  constructor(self: MemberId, ids: readonly MemberId[], max: number) {
    const n = ids.length
    const at = ids.indexOf(self)
    if (at === -1) throw new Error('invariant: a node is always on its own ring')
    this.#size = n
    this.#distances = n - 1 <= max ? null : new Set(ringDistances(n, max))
    const offsets = new Map<MemberId, number>()
    const near = this.#distances
      ? [...this.#distances].flatMap((distance) => [distance, n - distance])
      : Array.from({ length: n - 1 }, (_, i) => i + 1)
    for (const offset of near) {
      const id = ids[(at + offset) % n]
      if (id !== undefined && id !== self) offsets.set(id, offset)
    }
    this.offsets = offsets
  }

  /** The neighbours that are also neighbours of `id`. Empty if `id` is not a neighbour itself. */
  with(id: MemberId): readonly MemberId[] {
    const from = this.offsets.get(id)
    if (from === undefined) return []
    const common: MemberId[] = []
    for (const [other, to] of this.offsets) {
      const apart = Math.abs(from - to)
      if (apart !== 0 && this.#areNeighbours(apart)) common.push(other)
    }
    return common
  }

  #areNeighbours(apart: number): boolean {
    return this.#distances === null || this.#distances.has(Math.min(apart, this.#size - apart))
  }
}

/** The distances of the neighbours on a ring of `n` nodes, for at most `max` neighbours. The same for all nodes; always includes 1. */
export function ringDistances(n: number, max: number): readonly number[] {
  const all: number[] = []
  for (let distance = 1; distance <= n / 2; distance *= 2) all.push(distance)
  const wanted = Math.max(1, Math.floor(max / 2))
  if (all.length <= wanted) return all
  if (wanted === 1) return [1]
  const step = (all.length - 1) / (wanted - 1)
  return Array.from({ length: wanted }, (_, i) => all[Math.round(i * step)] ?? 1)
}
