import type { KeyRange } from './key-range.ts'
import { SortedMap } from './sorted-map.ts'
import type { ByteKey } from './types.ts'

/** Maximum number of deleted keys remembered. Beyond it the older half is forgotten. */
const TOMBSTONES_MAX = 20_000
const TOMBSTONES_PER_RECORD = 256
const ALL: KeyRange = ['', undefined]

/** A deleted key and the index of its deletion. */
export type Tombstone = readonly [key: ByteKey, index: number]

/**
 * The indexes at which keys were deleted. Which tombstones stay is part of the replicated state: those that stay if the keys
 * are deleted one by one.
 */
export class Tombstones {
  /** Largest index among forgotten tombstones. No prefix index is lower. */
  floor = 0
  #indexes = new SortedMap<number>()
  /** Keys that the log entry `#index` has deleted. They are sorted in later, because the same entry may forget them again. */
  #pending: (readonly ByteKey[])[] = []
  #pendingCount = 0
  #index = 0
  /** No pending key is larger. */
  #pendingMax: ByteKey = ''

  /** Notes that the log entry `index` has deleted these keys, in their order. None of them may have a tombstone. */
  add(deleted: Pick<SortedMap<unknown>, 'size' | 'keys'>, index: number): void {
    if (index !== this.#index) this.#settle()
    this.#index = index
    let staying = deleted.size
    while (this.#indexes.size + this.#pendingCount + staying > TOMBSTONES_MAX) {
      // The pending ones are the newest, so they are the median unless the others are more than half.
      const sorted = Float64Array.from(this.#indexes.values(ALL)).sort()
      this.floor = sorted[TOMBSTONES_MAX / 2] ?? index
      if (this.floor < index) {
        this.#forgetOld()
        continue
      }
      // From here on all tombstones have one index, so each overflow forgets all of them.
      staying = (this.#indexes.size + this.#pendingCount + staying) % (TOMBSTONES_MAX + 1)
      this.#indexes = new SortedMap()
      this.#dropPending()
    }
    const keys = deleted.keys(staying)
    this.#pending.push(keys)
    this.#pendingCount += staying
    const last = keys.at(-1) ?? ''
    if (last > this.#pendingMax) this.#pendingMax = last
  }

  /** This key exists again. */
  remove(key: ByteKey): void {
    if (key <= this.#pendingMax) this.#settle()
    this.#indexes.delete(key)
  }

  /** The largest index in a range; 0 if it has no tombstone. */
  newest(range: KeyRange): number {
    this.#settle()
    return this.#indexes.values(range).reduce((newest, index) => Math.max(newest, index), 0)
  }

  /** A copy in which later changes do not show. */
  clone(): Tombstones {
    this.#settle()
    const copy = new Tombstones()
    copy.#indexes = this.#indexes.clone()
    copy.floor = this.floor
    return copy
  }

  /** All tombstones in groups, so that no record of a snapshot outgrows a network frame. */
  *groups(): Generator<Tombstone[]> {
    this.#settle()
    const all = [...this.#indexes.entries()]
    for (let at = 0; at < all.length; at += TOMBSTONES_PER_RECORD)
      yield all.slice(at, at + TOMBSTONES_PER_RECORD)
  }

  /** Takes one of the `groups` of a snapshot. */
  restore(group: readonly Tombstone[]): void {
    for (const [key, index] of group) this.#indexes.set(key, index)
  }

  #forgetOld(): void {
    const before = this.#indexes
    this.#indexes = new SortedMap()
    for (const [key, index] of before.entries()) if (index > this.floor) this.#indexes.set(key, index)
  }

  #settle(): void {
    if (this.#pending.length === 0) return
    for (const keys of this.#pending) for (const key of keys) this.#indexes.set(key, this.#index)
    this.#dropPending()
  }

  #dropPending(): void {
    this.#pending = []
    this.#pendingCount = 0
    this.#pendingMax = ''
  }
}
