import type { LeftUpdate, MemberId } from './types.ts'

/** The last known state of a node that is not in the table. Older updates about the node are ignored. */
interface Departure {
  readonly incarnation: number
  /** Its `left` arrived before its `alive`: once the `alive` arrives, it is listed, as left. */
  readonly unlisted: boolean
  /** An operator has pruned it: it must not be listed again. */
  readonly prune: boolean
  /** It was given up and another node has its name here. Nodes that are connected to it may know better. */
  readonly replaced?: boolean
  readonly at: number
}

const DEPARTED_MAX = 1024

/**
 * Remembers nodes that are gone and not listed, so that old updates do not bring them back: a `left` may overtake its `alive`,
 * and a node that was cut off may still gossip about one that everybody has forgotten. Holds 1,024; then the oldest is dropped.
 */
export class Departed {
  readonly #keptMs: number
  readonly #nodes = new Map<MemberId, Departure>()

  constructor(keptMs: number) {
    this.#keptMs = keptMs
  }

  get size(): number {
    return this.#nodes.size
  }

  /** Keeps the departure with the higher incarnation; with equal ones, a prune wins. True if this one was kept. */
  remember(id: MemberId, departure: Departure): boolean {
    const known = this.get(id, departure.at)
    const { incarnation, prune } = known ?? { incarnation: -1, prune: false }
    const more =
      departure.incarnation > incarnation ||
      (departure.incarnation === incarnation && departure.prune && !prune)
    if (!more) return false
    this.#nodes.delete(id)
    const [oldest] = this.#nodes.keys()
    if (oldest !== undefined && this.#nodes.size >= DEPARTED_MAX) this.#nodes.delete(oldest)
    this.#nodes.set(id, departure)
    return true
  }

  get(id: MemberId, now: number): Departure | undefined {
    const departure = this.#nodes.get(id)
    if (!departure || now - departure.at < this.#keptMs) return departure
    this.#nodes.delete(id)
    return undefined
  }

  /** Called when the node is back, or listed again. */
  forget(id: MemberId): void {
    this.#nodes.delete(id)
  }
}

/** The update that tells others about a departed node. */
export function leftOf(
  id: MemberId,
  { incarnation, prune }: Pick<Departure, 'incarnation' | 'prune'>,
): LeftUpdate {
  return { status: 'left', id, incarnation, ...(prune ? { prune } : {}) }
}
