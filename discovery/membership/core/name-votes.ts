import type { MemberId } from './types.ts'

const NAMES_MAX = 64
const VOTES_MAX = 64
/** In larger clusters this many votes decide: the others would vote alike. */
const ELECTORATE_MAX = 16

/** A node that has or claims a name. */
interface Candidate {
  readonly id: MemberId
  readonly incarnation: number
}

/**
 * Counts which node the peers list under a name that two living members have. Normally the first one keeps its name. But during
 * a partition each side can have its own first one. After it has healed, the name belongs to the node that more members list;
 * on a tie, to the one with the higher incarnation, and then to the smaller id. Every member can know these.
 */
export class NameVotes {
  /** The candidate each peer lists, by name. */
  readonly #votes = new Map<string, Map<MemberId, MemberId>>()

  /** The contested names. */
  names(): IterableIterator<string> {
    return this.#votes.keys()
  }

  /** Notes that `peer` lists `candidate` under the name. */
  cast(name: string, peer: MemberId, candidate: MemberId): void {
    const votes = this.#votes.get(name) ?? new Map<MemberId, MemberId>()
    if (!this.#votes.has(name)) {
      evict(this.#votes, NAMES_MAX)
      this.#votes.set(name, votes)
    }
    votes.delete(peer)
    evict(votes, VOTES_MAX)
    votes.set(peer, candidate)
  }

  /** True if `rival` should have the name that `holder` has here. `voters`: number of living members except the two. */
  isOutvoted(name: string, holder: Candidate, rival: Candidate, voters: number): boolean {
    const said = [...(this.#votes.get(name)?.values() ?? [])]
    const forRival = said.filter((id) => id === rival.id).length
    // Plus one: this node itself lists the holder.
    const forHolder = 1 + said.filter((id) => id === holder.id).length
    const half = Math.min(voters, ELECTORATE_MAX) / 2
    if (forRival < half || forRival < forHolder) return false
    return forRival > Math.max(half, forHolder) || precedes(rival, holder)
  }

  /** Called when the name is no longer contested. */
  forget(name: string): void {
    this.#votes.delete(name)
  }
}

function precedes(a: Candidate, b: Candidate): boolean {
  return a.incarnation === b.incarnation ? a.id < b.id : a.incarnation > b.incarnation
}

function evict(map: Map<string, unknown>, max: number): void {
  const [oldest] = map.keys()
  if (oldest !== undefined && map.size >= max) map.delete(oldest)
}
