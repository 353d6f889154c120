import type { MemberId, MemberRecord } from './types.ts'

/** Counts of probes and suspicions since the start of a core. Every number only grows. */
export interface TallyCounts {
  /** Probes answered by the target itself, answered through a helper, and not answered. */
  readonly answered: number
  readonly relayed: number
  readonly silent: number
  /** Suspicions this node raised itself, and those it heard of. */
  readonly raised: number
  readonly heard: number
  /** Suspicions that ended with the member alive, and those of them that this node had raised itself. */
  readonly refuted: number
  readonly falselyRaised: number
  /** How often this node had to refute something about itself. */
  readonly refutations: number
}

/** Counts probes and suspicions. Holds the ids of members that this node accuses. */
export class ProbeTally {
  readonly #accused = new Set<MemberId>()
  readonly #counts = {
    answered: 0,
    relayed: 0,
    silent: 0,
    raised: 0,
    heard: 0,
    refuted: 0,
    falselyRaised: 0,
    refutations: 0,
  }

  get counts(): TallyCounts {
    return this.#counts
  }

  probed(outcome: 'answered' | 'relayed' | 'silent'): void {
    this.#counts[outcome]++
  }

  /** This node is about to suspect `id`. */
  accuses(id: MemberId): void {
    this.#accused.add(id)
  }

  refutes(): void {
    this.#counts.refutations++
  }

  memberChanged({ id, status }: MemberRecord, previous: MemberRecord | undefined): void {
    if (status === previous?.status) return
    if (status === 'suspect') {
      this.#counts[this.#accused.has(id) ? 'raised' : 'heard']++
      return
    }
    const own = this.#accused.delete(id)
    if (previous?.status !== 'suspect' || status !== 'alive') return
    this.#counts.refuted++
    if (own) this.#counts.falselyRaised++
  }
}
