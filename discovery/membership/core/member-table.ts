import type { BroadcastQueue } from './broadcast-queue.ts'
import { Departed, leftOf } from './departed.ts'
import { NameConflicts } from './name-conflicts.ts'
import { isLive, type MemberFilter, Roster } from './roster.ts'
import { Suspicions } from './suspicions.ts'
import type {
  AccusationUpdate,
  AliveUpdate,
  CoreContext,
  ForceLeaveRefusal,
  LeftUpdate,
  MemberId,
  MemberRecord,
  SyncEntry,
  Update,
} from './types.ts'

/** For this long after its return, a member may still gossip what it decided while it was cut off. */
const BACK_MS = 60_000

/**
 * The known members, and the rules by which updates change them (SWIM §4.2, memberlist's state.go). An `alive` update needs a
 * higher incarnation than the known one; an accusation needs the same or a higher one. Only a member itself raises its
 * incarnation. Every update that changes something is queued for the others.
 */
export class MemberTable {
  readonly #ctx: CoreContext
  readonly #queue: BroadcastQueue
  readonly #selfId: MemberId
  readonly #roster: Roster
  readonly #suspicions: Suspicions
  /** When each failed member came back. */
  readonly #backAt = new Map<MemberId, number>()
  readonly #departed: Departed
  readonly #names: NameConflicts
  #fullReported = false
  /** True while this node learns most of the cluster in one merge. Then it does not gossip what it learns: the others know it. */
  #newcomer = false

  constructor(self: MemberRecord, now: number, ctx: CoreContext, queue: BroadcastQueue) {
    this.#ctx = ctx
    this.#queue = queue
    this.#selfId = self.id
    this.#roster = new Roster(self, now, ctx.random)
    this.#suspicions = new Suspicions(ctx.timings)
    this.#names = new NameConflicts(ctx, this.#roster)
    this.#departed = new Departed(ctx.timings.failedKeptMs)
    queue.push(aliveOf(self))
  }

  get self(): MemberRecord {
    return this.#roster.self
  }

  get(id: MemberId): MemberRecord | undefined {
    return this.#roster.get(id)
  }

  all(): MemberRecord[] {
    return this.#roster.all()
  }

  /** Number of living members, this node included: the n of every formula. */
  get liveCount(): number {
    return this.#roster.liveCount
  }

  /** The other members that pass `accept`. */
  others(accept: MemberFilter): MemberRecord[] {
    return this.#roster.others(accept)
  }

  /** The members of `ids` that pass `accept`. Unknown ids are left out. */
  among(ids: Iterable<MemberId>, accept: MemberFilter): MemberRecord[] {
    return this.#roster.among(ids, accept)
  }

  /** Up to `count` random other members that pass `accept`. */
  pick(count: number, accept: MemberFilter): MemberRecord[] {
    return this.#roster.pick(count, accept)
  }

  /** Applies one update. True if it was about this node and was refuted. */
  apply(update: Update, now: number): boolean {
    if (update.id === this.#selfId) return this.#applyToSelf(update, now)
    if (update.status === 'alive') this.#alive(update, now)
    else if (update.status === 'left') this.#left(update, now)
    else if (update.status === 'suspect') this.#suspect(update, now)
    else this.#failed(update, now)
    return false
  }

  /**
   * Takes another node's `failed` about a member only as a suspicion, but the shortest possible one. Otherwise, after a
   * partition has healed, members would count as dead because the other side had given them up.
   */
  doubt(update: AccusationUpdate, now: number): void {
    this.#suspect(update, now)
    const known = this.get(update.id)
    if (!known || update.incarnation < known.incarnation) return
    this.#suspicions.conclude(update.id, now)
  }

  /** Whether the member is failed here, or was until recently. Then one of the two was cut off, and its verdicts are doubtful. */
  isJustBack(id: MemberId, now: number): boolean {
    const at = this.#backAt.get(id)
    if (at !== undefined && now - at < BACK_MS) return true
    this.#backAt.delete(id)
    return this.get(id)?.status === 'failed'
  }

  /**
   * Applies another node's full state. A remote `failed` only makes a living member suspect, so that it can refute. True if
   * this node refuted something.
   */
  merge(from: MemberId, entries: readonly SyncEntry[], now: number): boolean {
    const strangers = entries.filter(({ member: m }) => isLive(m) && !this.#roster.has(m.id)).length
    this.#newcomer = strangers > this.liveCount
    this.#names.beginMerge(from, entries)
    let refuted = false
    for (const entry of entries) refuted = this.#mergeOne(from, entry, now) || refuted
    this.#names.endMerge()
    this.#newcomer = false
    return refuted
  }

  /** Every known member, for a full state exchange. */
  fullState(now: number): SyncEntry[] {
    return Array.from(this.#roster.entries(), ({ member, since }) => ({
      member,
      ageMs: Math.max(0, now - since),
    }))
  }

  /** The update that tells a node that it counts as suspect, failed or left here, so that it can refute. */
  verdictOn(id: MemberId, now: number): Update | undefined {
    const member = this.get(id)
    const departed = this.#departed.get(id, now)
    if (!member && departed) return leftOf(id, departed)
    if (!member || member.id === this.#selfId || member.status === 'alive') return undefined
    if (member.status === 'left') return { status: 'left', id, incarnation: member.incarnation }
    return { status: member.status, id, incarnation: member.incarnation, from: this.#selfId }
  }

  /** Replaces this node's meta under a new incarnation. */
  setMeta(meta: Readonly<Record<string, string>>, now: number): void {
    const self = this.self
    this.#set({ ...self, meta, incarnation: self.incarnation + 1 }, now)
    this.#queue.push(aliveOf(this.self))
  }

  /** Marks this node as left under a new incarnation, so that no older update revives it. */
  leave(now: number): LeftUpdate {
    const self = this.self
    const update: LeftUpdate = { status: 'left', id: self.id, incarnation: self.incarnation + 1 }
    this.#set({ ...self, status: 'left', incarnation: update.incarnation }, now)
    this.#queue.push(update)
    return update
  }

  /**
   * Declares a failed member left, for the whole cluster. A member that already left can still be pruned. A living one is
   * refused, since it would refute it. Null when done.
   */
  forceLeave(id: MemberId, prune: boolean, now: number): ForceLeaveRefusal | null {
    const member = this.get(id)
    if (!member) return 'unknown'
    if (id === this.#selfId) return 'self'
    if (isLive(member)) return 'living'
    this.#left(leftOf(id, { incarnation: member.incarnation, prune }), now)
    return null
  }

  /** The `alive` update of this node. */
  selfUpdate(): Update {
    return aliveOf(this.self)
  }

  /** Suspects whose time is nearly over and which this node should probe once more. Each is returned once. */
  suspectsToLookAt(now: number): MemberId[] {
    return this.#suspicions.toLookAt(now)
  }

  /** Declares the suspects failed whose time is over. */
  expireSuspicions(now: number): void {
    for (const id of this.#suspicions.expired(now)) {
      const member = this.get(id)
      if (member)
        this.#failed({ status: 'failed', id, incarnation: member.incarnation, from: this.#selfId }, now)
    }
  }

  /** Forgets members that left or failed long ago. A failed one counts as left from then on. */
  reap(now: number): void {
    const { leftKeptMs, failedKeptMs } = this.#ctx.timings
    const over = this.others((member, since) => {
      const keptMs = member.status === 'left' ? leftKeptMs : failedKeptMs
      return !isLive(member) && now - since >= keptMs
    })
    for (const member of over) this.#forget(member, now)
  }

  /** When the next suspicion ends; Infinity if there is none. */
  get deadline(): number {
    return this.#suspicions.deadline
  }

  /** This process was stalled for `ms`: the suspects get that time back. */
  shift(ms: number): void {
    this.#suspicions.shift(ms)
  }

  #applyToSelf(update: Update, now: number): boolean {
    const self = this.self
    if (self.status === 'left' || update.incarnation < self.incarnation) return false
    if (update.status === 'alive' && update.incarnation === self.incarnation && sameData(update, self)) {
      return false
    }
    this.#set({ ...self, incarnation: update.incarnation + 1 }, now)
    this.#queue.push(aliveOf(this.self))
    return true
  }

  #alive(update: AliveUpdate, now: number): void {
    const known = this.get(update.id)
    if (known && update.incarnation <= known.incarnation) return
    if (this.#isGone(update, now)) return
    if (!this.#claimName(update, now)) return
    if (!known && this.#isFull(update)) return
    this.#suspicions.end(update.id)
    this.#departed.forget(update.id)
    this.#set(update, now)
    if (known || !this.#newcomer) this.#queue.push(update)
  }

  /** True if the node is gone and this update is older than that. Then the departure is gossiped to whoever still believes the update. */
  #isGone(update: AliveUpdate, now: number): boolean {
    const departed = this.#departed.get(update.id, now)
    if (!departed || update.incarnation > departed.incarnation) return false
    const { id } = update
    const { incarnation, replaced } = departed
    // `failed` and not `left`: nodes connected to it then only suspect it. Its name may have been given away during a partition.
    if (replaced) this.#queue.push({ status: 'failed', id, incarnation, from: this.#selfId })
    else this.#queue.push(leftOf(id, departed))
    if (departed.unlisted && !this.#roster.called(update.name) && !this.#isFull(update)) {
      this.#departed.forget(update.id)
      this.#set({ ...update, status: 'left', incarnation: departed.incarnation }, now)
    }
    return true
  }

  #suspect(update: AccusationUpdate, now: number): void {
    const known = this.get(update.id)
    if (!known || update.incarnation < known.incarnation) return
    if (this.#suspicions.has(update.id)) {
      // It refuted this suspicion and is suspected again: only an even higher incarnation may clear it.
      if (update.incarnation > known.incarnation)
        this.#set({ ...known, incarnation: update.incarnation }, now)
      if (this.#suspicions.confirm(update.id, update.from)) this.#queue.push(update)
      return
    }
    if (known.status !== 'alive') return
    this.#suspicions.begin(update.id, update.from, this.liveCount, now)
    this.#set({ ...known, status: 'suspect', incarnation: update.incarnation }, now)
    this.#queue.push(update)
  }

  #failed(update: AccusationUpdate, now: number): void {
    const known = this.get(update.id)
    if (!known || update.incarnation < known.incarnation) return
    // A failed member that came back and failed again: keep the higher incarnation, so that older updates do not revive it.
    if (!isLive(known) && update.incarnation === known.incarnation) return
    this.#suspicions.end(update.id)
    this.#set({ ...known, status: 'failed', incarnation: update.incarnation }, now)
    this.#queue.push(update)
    this.#admitWaiting(known.name, now)
  }

  #left(update: LeftUpdate, now: number): void {
    const { id, incarnation } = update
    const known = this.get(id)
    const prune = update.prune === true
    if (!known) {
      // The `left` arrived before the `alive`, or it is a prune that others may not know yet.
      const news = this.#departed.remember(id, { incarnation, prune, unlisted: !prune, at: now })
      if (news && prune) this.#queue.push(update)
      return
    }
    const again = known.status === 'left' && incarnation === known.incarnation
    if (incarnation < known.incarnation || (again && !prune)) return
    this.#suspicions.end(id)
    if (!again) this.#set({ ...known, status: 'left', incarnation }, now)
    if (prune) this.#forget({ ...known, status: 'left', incarnation }, now, { prune })
    this.#queue.push(update)
    this.#admitWaiting(known.name, now)
  }

  #mergeOne(from: MemberId, { member, ageMs }: SyncEntry, now: number): boolean {
    const { id, incarnation } = member
    if (id === this.#selfId || this.#roster.has(id) || isLive(member)) {
      let refuted = false
      if (isLive(member)) refuted = this.apply(isAlive(member) ? member : aliveOf(member), now)
      if (member.status === 'left') return this.apply({ status: 'left', id, incarnation }, now)
      const known = this.get(id)
      if (member.status === 'failed' && known && !isLive(known)) {
        if (incarnation > known.incarnation) this.#set(member, now - ageMs)
        return false
      }
      // The sender may only have heard of the suspicion, so it does not count as an independent confirmation.
      if (member.status !== 'alive' && !this.#suspicions.has(id)) {
        refuted = this.apply({ status: 'suspect', id, incarnation, from }, now) || refuted
      }
      return refuted
    }
    // A dead member that is unknown here: list it as the sender does, and for no longer, so that every node lists the same.
    const { leftKeptMs, failedKeptMs, membersMax } = this.#ctx.timings
    const keptMs = member.status === 'left' ? leftKeptMs : failedKeptMs
    const departed = this.#departed.get(id, now)
    if (departed && !departed.unlisted && incarnation <= departed.incarnation) {
      if (departed.prune) this.#queue.push(leftOf(id, departed))
      return false
    }
    if (ageMs >= keptMs || this.#roster.called(member.name) || this.#roster.size >= membersMax) return false
    this.#departed.forget(id)
    this.#set(member, now - ageMs)
    return false
  }

  /** Whether the node may have its name. False if a living node holds it; one that is gone makes room. */
  #claimName(update: AliveUpdate, now: number): boolean {
    const holder = this.#roster.called(update.name)
    if (!holder || holder.id === update.id) return true
    if (!isLive(holder)) {
      if (holder.id === this.#selfId) return false
      this.#forget(holder, now, { replaced: holder.status === 'failed' })
      return true
    }
    if (!this.#names.isTakenOver(holder, update, now)) return false
    this.#drop(holder, now)
    return true
  }

  #admitWaiting(name: string, now: number): void {
    const claim = this.#names.takeWaiting(name, now)
    if (claim) this.#alive(claim, now)
  }

  #isFull(update: AliveUpdate): boolean {
    if (this.#roster.size < this.#ctx.timings.membersMax) {
      this.#fullReported = false
      return false
    }
    if (!this.#fullReported) this.#ctx.emit({ type: 'full', name: update.name, id: update.id })
    this.#fullReported = true
    return true
  }

  #forget(member: MemberRecord, now: number, { prune = false, replaced = false } = {}): void {
    const { id, incarnation } = member
    this.#departed.remember(id, { incarnation, prune, replaced, unlisted: false, at: now })
    this.#drop(member, now)
  }

  #drop(member: MemberRecord, now: number): void {
    if (member.status !== 'left') this.#set({ ...member, status: 'left' }, now)
    this.#roster.remove(member.id)
    this.#suspicions.end(member.id)
    this.#queue.drop(member.id)
    this.#backAt.delete(member.id)
    this.#ctx.emit({ type: 'remove', member: { ...member, status: 'left' } })
  }

  #set(next: MemberRecord, now: number): void {
    const previous = this.#roster.set(next, now)
    if (previous?.status === 'failed' && next.status === 'alive') this.#backAt.set(next.id, now)
    this.#ctx.emit({ type: 'change', member: next, previous })
    if (next.status === 'alive' && previous?.status === 'suspect') this.#names.holderRefuted(next)
  }
}

/** An alive record has the fields of an update. */
function isAlive(member: MemberRecord): member is AliveUpdate {
  return member.status === 'alive'
}

function aliveOf(member: MemberRecord): AliveUpdate {
  const { id, incarnation, name, address, meta } = member
  return { status: 'alive', id, incarnation, name, address, meta }
}

function sameData(update: AliveUpdate, self: MemberRecord): boolean {
  if (update.name !== self.name || update.address !== self.address) return false
  const keys = Object.keys(self.meta)
  return keys.length === Object.keys(update.meta).length && keys.every((k) => self.meta[k] === update.meta[k])
}
