import { sample } from './random.ts'
import type { MemberId, MemberRecord, MemberState } from './types.ts'

/** Up to this many members, `pick` looks at all of them. In a larger roster a few random tries usually suffice. */
const SCANNED_MAX = 64
const TRIES_PER_PICK = 6

/** Index of this node in the lists. It comes first and is never removed. */
const SELF_AT = 0

/** Decides whether a member is wanted. `since`: when it reached its status. */
export type MemberFilter = (member: MemberRecord, since: number) => boolean

/**
 * The records of all members, with the time each reached its status. Records are stored as given and never changed, so callers
 * may share them. A member costs its record and about a hundred bytes (see docs/internals/testing/membership-simulation.md).
 */
export class Roster {
  readonly #random: () => number
  /** Index of each member in the lists, in order of arrival. */
  readonly #index = new Map<MemberId, number>()
  readonly #members: MemberRecord[] = []
  readonly #since: number[] = []
  readonly #byName = new Map<string, MemberId>()
  #live = 0

  constructor(self: MemberRecord, now: number, random: () => number) {
    this.#random = random
    this.#enter(self, now)
    this.#byName.set(self.name, self.id)
  }

  get self(): MemberRecord {
    return this.#members[SELF_AT] as MemberRecord
  }

  get size(): number {
    return this.#members.length
  }

  /** Number of living members, this node included. */
  get liveCount(): number {
    return this.#live
  }

  get(id: MemberId): MemberRecord | undefined {
    const at = this.#index.get(id)
    return at === undefined ? undefined : this.#members[at]
  }

  has(id: MemberId): boolean {
    return this.#index.has(id)
  }

  /** The member with this name, dead or alive. */
  called(name: string): MemberRecord | undefined {
    const id = this.#byName.get(name)
    return id === undefined ? undefined : this.get(id)
  }

  all(): MemberRecord[] {
    return Array.from(this.#index.values(), (at) => this.#members[at] as MemberRecord)
  }

  /** Every member with the time it reached its status. */
  *entries(): IterableIterator<{ readonly member: MemberRecord; readonly since: number }> {
    for (const at of this.#index.values()) {
      yield { member: this.#members[at] as MemberRecord, since: this.#since[at] as number }
    }
  }

  /** The other members that pass `accept`. */
  others(accept: MemberFilter): MemberRecord[] {
    return this.#filter(this.#index.values(), accept)
  }

  /** The members of `ids` that pass `accept`. This node and unknown ids are left out. */
  among(ids: Iterable<MemberId>, accept: MemberFilter): MemberRecord[] {
    return this.#filter(
      Iterator.from(ids).map((id) => this.#index.get(id) ?? SELF_AT),
      accept,
    )
  }

  /** Up to `count` random other members that pass `accept`. */
  pick(count: number, accept: MemberFilter): MemberRecord[] {
    if (this.#members.length <= SCANNED_MAX) return sample(this.others(accept), count, this.#random)
    const picked: MemberRecord[] = []
    for (let tries = count * TRIES_PER_PICK; tries > 0 && picked.length < count; tries--) {
      const at = Math.floor(this.#random() * this.#members.length)
      const member = this.#members[at] as MemberRecord
      if (at === SELF_AT || picked.includes(member)) continue
      if (accept(member, this.#since[at] as number)) picked.push(member)
    }
    // Too few were found by chance, so look at all.
    return picked.length === count ? picked : sample(this.others(accept), count, this.#random)
  }

  /** Adds a record or replaces the one with the same id, and makes it the holder of its name. Returns the replaced record. */
  set(next: MemberRecord, now: number): MemberRecord | undefined {
    const at = this.#index.get(next.id)
    const previous = at === undefined ? undefined : this.#members[at]
    if (at === undefined || previous === undefined) this.#enter(next, now)
    else {
      this.#live += Number(isLive(next)) - Number(isLive(previous))
      if (previous.status !== next.status) this.#since[at] = now
      this.#members[at] = next
    }
    if (previous !== undefined && previous.name !== next.name) this.#freeName(previous)
    this.#byName.set(next.name, next.id)
    return previous
  }

  /** Removes a member. Does nothing for this node itself. */
  remove(id: MemberId): void {
    const at = this.#index.get(id)
    if (at === undefined || at === SELF_AT) return
    const removed = this.#members[at] as MemberRecord
    this.#index.delete(id)
    this.#freeName(removed)
    if (isLive(removed)) this.#live--
    const last = this.#members.pop() as MemberRecord
    const since = this.#since.pop() as number
    if (last.id === id) return
    this.#index.set(last.id, at)
    this.#members[at] = last
    this.#since[at] = since
  }

  #filter(places: Iterable<number>, accept: MemberFilter): MemberRecord[] {
    const out: MemberRecord[] = []
    for (const at of places) {
      const member = this.#members[at] as MemberRecord
      if (at !== SELF_AT && accept(member, this.#since[at] as number)) out.push(member)
    }
    return out
  }

  #enter(member: MemberRecord, now: number): void {
    this.#index.set(member.id, this.#members.length)
    this.#members.push(member)
    this.#since.push(now)
    if (isLive(member)) this.#live++
  }

  #freeName({ id, name }: MemberRecord): void {
    if (this.#byName.get(name) === id) this.#byName.delete(name)
  }
}

/** Whether a member is alive or suspect. A suspect counts as living until the verdict. */
export function isLive(member: { readonly status: MemberState }): boolean {
  return member.status === 'alive' || member.status === 'suspect'
}
