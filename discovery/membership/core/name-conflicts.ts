import { NameClaims } from './name-claims.ts'
import { NameVotes } from './name-votes.ts'
import { isLive, type Roster } from './roster.ts'
import type { AliveUpdate, CoreContext, MemberId, MemberRecord, SyncEntry } from './types.ts'

/**
 * Decides which of two living nodes has a name that both claim. The one that was there first keeps it, unless most members list
 * the other one under it, as can happen after a partition. The loser waits until the name is free.
 */
export class NameConflicts {
  readonly #roster: Roster
  readonly #claims: NameClaims
  readonly #votes = new NameVotes()
  /** The peer whose full state is being merged. */
  #mergingFrom: MemberId | null = null

  constructor(ctx: CoreContext, roster: Roster) {
    this.#roster = roster
    this.#claims = new NameClaims(ctx)
  }

  /** The full state of a peer is about to be merged. Takes in which nodes it lists under contested names. */
  beginMerge(from: MemberId, entries: readonly SyncEntry[]): void {
    const { self, liveCount } = this.#roster
    if (self.status !== 'left') this.#claims.testimony(self, liveCount, from, entries)
    this.#mergingFrom = from
    this.#countVotes(from, entries)
  }

  endMerge(): void {
    this.#mergingFrom = null
  }

  /** Whether `rival` takes the name of its living `holder`, who then has to go. If not, the rival waits for the name. */
  isTakenOver(holder: MemberRecord, rival: AliveUpdate, now: number): boolean {
    if (this.#isOutvoted(holder, rival)) {
      this.#claims.report(holder.name, rival, holder)
      this.#votes.forget(holder.name)
      return true
    }
    this.#claims.wait(rival, now)
    // A suspect is probably the rival before its restart, so wait for the verdict before reporting a conflict. For the name of
    // this node itself, the lists of the others show who has it.
    if (holder.status === 'alive' && !this.#isSelf(holder)) this.#claims.report(holder.name, holder, rival)
    return false
  }

  /** The name is free: returns the node that waited for it. */
  takeWaiting(name: string, now: number): AliveUpdate | undefined {
    return this.#claims.take(name, now)
  }

  /** The holder of a name refuted its suspicion, so a node that waits for the name is a conflict after all. */
  holderRefuted(holder: MemberRecord): void {
    const claim = this.#claims.waiting(holder.name)
    if (claim && !this.#isSelf(holder)) this.#claims.report(holder.name, holder, claim)
  }

  /** Counts a peer's vote on contested names. If its state names no rival, it lists the same holder as this node. */
  #countVotes(from: MemberId, entries: readonly SyncEntry[]): void {
    for (const name of [...this.#votes.names()]) {
      const holder = this.#roster.called(name)
      if (holder?.status !== 'alive') this.#votes.forget(name)
      else if (!entries.some(({ member }) => member.name === name && isLive(member)))
        this.#votes.cast(name, from, holder.id)
    }
  }

  #isOutvoted(holder: MemberRecord, rival: AliveUpdate): boolean {
    const from = this.#mergingFrom
    if (from === null || from === rival.id || holder.status !== 'alive' || this.#isSelf(holder)) return false
    this.#votes.cast(rival.name, from, rival.id)
    return this.#votes.isOutvoted(rival.name, holder, rival, this.#roster.liveCount - 1)
  }

  #isSelf({ id }: MemberRecord): boolean {
    return id === this.#roster.self.id
  }
}
