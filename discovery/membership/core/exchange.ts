import type { CoordinateBook } from './coordinate-book.ts'
import type { MemberTable } from './member-table.ts'
import { bucketCount, bucketOf, digestOf, type StateDigest } from './state-digest.ts'
import type { MemberId, SyncEntry } from './types.ts'

/**
 * Random coordinates sent with each exchange: coordinates change even if nothing else differs. They are left out where all are
 * connected, because there each member probes every other and gets its coordinate with the answer.
 */
const PLACES_MAX = 32

/** The coordinate a member had `ageMs` ago. */
export interface CoordinateUpdate extends NonNullable<SyncEntry['place']> {
  readonly id: MemberId
}

/** Begins an exchange: a digest of everything the sender knows. */
export interface SyncOffer {
  readonly digest: StateDigest
  readonly places: readonly CoordinateUpdate[]
}

/** Answers an offer: the buckets in which the two differ, and every member the sender knows in those. */
export interface SyncAnswer {
  readonly buckets: readonly number[]
  readonly entries: readonly SyncEntry[]
  readonly places: readonly CoordinateUpdate[]
}

/**
 * Compares everything known with a peer in three steps: an offer (a digest), an answer with the members that differ, and at
 * last the members that the first node knows better. If nothing differs, only the digest is sent.
 */
export class Exchange {
  readonly #table: MemberTable
  readonly #places: CoordinateBook
  readonly #connectionsMax: number

  constructor(parts: { table: MemberTable; places: CoordinateBook; connectionsMax: number }) {
    this.#connectionsMax = parts.connectionsMax
    this.#table = parts.table
    this.#places = parts.places
  }

  offer(now: number): SyncOffer {
    const members = this.#table.all()
    return {
      digest: digestOf(members, bucketCount(members.length)),
      places: this.#somePlaces(now),
    }
  }

  answer({ digest }: SyncOffer, now: number): SyncAnswer {
    const own = digestOf(this.#table.all(), digest.length)
    const buckets = digest.flatMap((sum, at) => (sum === own[at] ? [] : [at]))
    return { buckets, entries: this.#entriesIn(buckets, digest.length, now), places: this.#somePlaces(now) }
  }

  /** The members that the sender of this answer lacks or knows differently. `offered`: number of buckets in the offer. */
  rest(answer: SyncAnswer, offered: number, now: number): SyncEntry[] {
    const theirs = new Map(answer.entries.map(({ member }) => [member.id, member]))
    return this.#entriesIn(answer.buckets, offered, now).filter(({ member }) => {
      const known = theirs.get(member.id)
      return known?.incarnation !== member.incarnation || known.status !== member.status
    })
  }

  /** Adds the coordinate of the member to the entry, if it is known. */
  withPlace(entry: SyncEntry, now: number): SyncEntry {
    const place = this.#places.entry(entry.member.id, now)
    return place ? { ...entry, place } : entry
  }

  /** Takes in coordinates of members; the newest of each is kept. */
  hear(places: readonly CoordinateUpdate[], now: number): void {
    for (const { id, coordinate, ageMs } of places)
      if (this.#table.get(id)) this.#places.heard(id, coordinate, ageMs, now)
  }

  #entriesIn(buckets: readonly number[], of: number, now: number): SyncEntry[] {
    if (buckets.length === 0) return []
    const wanted = new Set(buckets)
    return this.#table
      .fullState(now)
      .filter(({ member }) => wanted.has(bucketOf(member.id, of)))
      .map((entry) => this.withPlace(entry, now))
  }

  #somePlaces(now: number): CoordinateUpdate[] {
    const isFullMesh = this.#table.all().length - 1 <= this.#connectionsMax
    const ids = isFullMesh ? [] : this.#table.pick(PLACES_MAX, () => true).map(({ id }) => id)
    return [this.#table.self.id, ...ids].flatMap((id) => {
      const place = this.#places.entry(id, now)
      return place ? [{ id, ...place }] : []
    })
  }
}
