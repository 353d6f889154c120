import type { AliveUpdate, CoreContext, MemberId, MemberRecord, SyncEntry } from './types.ts'

/** A claim to a name expires if it is not repeated for this long. Longer than the interval of the state exchange. */
const CLAIM_KEPT_MS = 60_000
const CONFLICTS_REMEMBERED_MAX = 256
const WAITING_MAX = 64
const WITNESSES_MAX = 64

type Claimant = Pick<MemberRecord, 'id' | 'address'>

/**
 * Nodes that claim a name which another node holds. The node that was there first keeps it. Each of the two holds the name in
 * its own table, so neither can tell which one the cluster means; the lists of the other members decide.
 */
export class NameClaims {
  readonly #ctx: CoreContext
  readonly #conflicts = new Set<string>()
  /** Newcomers that wait for a name, by name. */
  readonly #waiting = new Map<string, { readonly update: AliveUpdate; readonly heardAt: number }>()
  /** For each peer: whether it lists this node under its name (true), or another one (false). */
  readonly #witnesses = new Map<MemberId, boolean>()

  constructor(ctx: CoreContext) {
    this.#ctx = ctx
  }

  /** Lets a newcomer wait for its name. */
  wait(update: AliveUpdate, now: number): void {
    if (!this.#waiting.has(update.name) && this.#waiting.size >= WAITING_MAX) return
    this.#waiting.set(update.name, { update, heardAt: now })
  }

  waiting(name: string): AliveUpdate | undefined {
    return this.#waiting.get(name)?.update
  }

  /** The name is free: returns the newcomer that waited for it, unless its claim has expired. */
  take(name: string, now: number): AliveUpdate | undefined {
    const claim = this.#waiting.get(name)
    this.#waiting.delete(name)
    return claim && now - claim.heardAt < CLAIM_KEPT_MS ? claim.update : undefined
  }

  /** Reports that `newcomer` is not admitted, once per pair. `by`: the peer that refuses this node. */
  report(name: string, holder: Claimant, newcomer: Claimant, by: MemberId | null = null): void {
    const pair = JSON.stringify([holder.id, newcomer.id])
    if (this.#conflicts.has(pair)) return
    if (this.#conflicts.size >= CONFLICTS_REMEMBERED_MAX) this.#conflicts.clear()
    this.#conflicts.add(pair)
    this.#ctx.emit({ type: 'conflict', name, holder: sideOf(holder), newcomer: sideOf(newcomer), by })
  }

  /**
   * Takes in which node `from` lists under the name of this node. `live`: how many living members this node knows. If another node
   * claims the name, the majority of the peers decides. On a tie it belongs to the node that knows more members, and if both
   * know as many, to the one with the smaller id.
   */
  testimony(self: MemberRecord, live: number, from: MemberId, entries: readonly SyncEntry[]): void {
    const listed = entries.filter(({ member }) => member.status === 'alive' || member.status === 'suspect')
    const rival = listed.find(({ member }) => member.name === self.name && member.id !== self.id)?.member
    if (rival?.id !== from && (rival || listed.some(({ member }) => member.id === self.id))) {
      this.#witness(from, rival === undefined)
    }
    if (!rival) return
    const said = [...this.#witnesses.values()]
    const balance = 2 * said.filter((forSelf) => forSelf).length - said.length
    const older = live === listed.length ? self.id < rival.id : live > listed.length
    if (balance > 0 || (balance === 0 && older)) this.report(self.name, self, rival)
    else this.report(self.name, rival, self, from)
  }

  #witness(from: MemberId, forSelf: boolean): void {
    this.#witnesses.delete(from)
    const [oldest] = this.#witnesses.keys()
    if (oldest !== undefined && this.#witnesses.size >= WITNESSES_MAX) this.#witnesses.delete(oldest)
    this.#witnesses.set(from, forSelf)
  }
}

function sideOf({ id, address }: Claimant): Claimant {
  return { id, address }
}
