import { type KeyRange, rangeOf } from './key-range.ts'
import { recordBytes } from './size.ts'
import { SortedMap } from './sorted-map.ts'
import { type Tombstone, Tombstones } from './tombstones.ts'
import type { ByteKey, KvEntry, StoreSize } from './types.ts'

/** Maximum number of prefixes whose index is cached until the next change. */
const NEWEST_MAX = 1_024

/** Indexes of the whole table. `tableIndex`: its last change. `floor`: the newest tombstone that was forgotten. */
export interface Marks {
  readonly tableIndex: number
  readonly floor: number
}

/**
 * The keys and values in bytewise order, with the indexes that blocking queries compare. A deleted key leaves a
 * tombstone, so that a watcher of its prefix sees the index rise.
 */
export class KeyValueTable {
  #entries = new SortedMap<KvEntry>(recordBytes)
  #tombstones = new Tombstones()
  /** The keys with a TTL. */
  readonly #expiring = new SortedMap<true>()
  /** The locked keys, by session. A session that holds none is left out. */
  readonly #held = new Map<string, SortedMap<true>>()
  /** Index of the last change of any key. */
  tableIndex = 1
  /** Cached indexes of the prefixes that were read since the last change. */
  readonly #newest = new Map<ByteKey, number>()
  /** The last lookup. One write asks for its key several times. */
  #lastKey: ByteKey | null = null
  #lastEntry: KvEntry | undefined

  get size(): StoreSize {
    return { keys: this.#entries.size, bytes: this.#entries.weight }
  }

  get(key: ByteKey): KvEntry | undefined {
    if (key !== this.#lastKey) {
      this.#lastKey = key
      this.#lastEntry = this.#entries.get(key)
    }
    return this.#lastEntry
  }

  list(prefix: ByteKey): KvEntry[] {
    return this.#entries.values(rangeOf(prefix))
  }

  count(prefix: ByteKey): number {
    return this.#entries.count(rangeOf(prefix))
  }

  /** The first key that is not less than this one. */
  firstFrom(key: ByteKey): ByteKey | undefined {
    return this.#entries.firstFrom(key)
  }

  /** The keys with a TTL, in order. */
  expiring(): ByteKey[] {
    return this.#expiring.keys()
  }

  /** The keys that a session holds, in order. */
  heldBy(session: string): ByteKey[] {
    return this.#held.get(session)?.keys() ?? []
  }

  /** The keys that any session holds. */
  locked(): ByteKey[] {
    return [...this.#held.values()].flatMap((keys) => keys.keys())
  }

  put(entry: KvEntry): void {
    const { key, session, ttl, modifyIndex } = entry
    const before = this.get(key)
    if (before === undefined) this.#tombstones.remove(key)
    if (before?.session !== session) {
      if (before?.session) this.#release(before.session, (keys) => keys.delete(key))
      if (session !== null) this.#held.getOrInsertComputed(session, () => new SortedMap()).set(key, true)
    }
    if (ttl !== undefined) this.#expiring.set(key, true)
    else if (before?.ttl !== undefined) this.#expiring.delete(key)
    if (this.#newest.size > 0) this.#newest.clear()
    this.touch(entry)
    this.tableIndex = modifyIndex
  }

  /** Replaces an entry by one that looks the same to a reader. */
  touch(entry: KvEntry): void {
    this.#entries.set(entry.key, entry)
    this.#lastKey = entry.key
    this.#lastEntry = entry
  }

  /** Removes the keys of a range, leaves tombstones, and answers what it has removed. It does not look at each key. */
  remove(range: KeyRange, index: number): SortedMap<KvEntry> {
    const removed = this.#entries.cut(range)
    if (removed.size === 0) return removed
    if (this.#expiring.size > 0) this.#expiring.cut(range)
    const holders =
      removed.size > this.#held.size ? this.#held.keys() : removed.values(range).map(({ session }) => session)
    for (const session of holders) if (session !== null) this.#release(session, (keys) => keys.cut(range))
    this.#lastKey = null
    if (this.#newest.size > 0) this.#newest.clear()
    this.tableIndex = index
    this.#tombstones.add(removed, index)
    return removed
  }

  #release(session: string, removeFrom: (keys: SortedMap<true>) => void): void {
    const keys = this.#held.get(session)
    if (keys === undefined) return
    removeFrom(keys)
    if (keys.size === 0) this.#held.delete(session)
  }

  prefixIndex(prefix: ByteKey): number {
    if (prefix === '') return Math.max(this.tableIndex, 1)
    const index = this.#newestBelow(prefix)
    if (index === 0) return Math.max(this.tableIndex, 1)
    return Math.max(index, this.#tombstones.floor)
  }

  /** An index after which nothing below the prefix has changed; 0 if nothing ever has. */
  lastChange(prefix: ByteKey): number {
    return Math.max(this.#newestBelow(prefix), this.#tombstones.floor)
  }

  /**
   * Many callers may wait for one prefix, and each asks again after every change. The cache lets them share one walk.
   */
  #newestBelow(prefix: ByteKey): number {
    const known = this.#newest.get(prefix)
    if (known !== undefined) return known
    const range = rangeOf(prefix)
    let index = this.#tombstones.newest(range)
    this.#entries.forEach(range, ({ modifyIndex }) => {
      index = Math.max(index, modifyIndex)
    })
    if (this.#newest.size >= NEWEST_MAX) this.#newest.clear()
    this.#newest.set(prefix, index)
    return index
  }

  /** What a snapshot needs. It shares its structure with this table, and later changes here do not show in it. */
  freeze(): Pick<KeyValueTable, 'records' | 'tombstones' | 'marks'> {
    const copy = new KeyValueTable()
    copy.#entries = this.#entries.clone()
    copy.#tombstones = this.#tombstones.clone()
    copy.tableIndex = this.tableIndex
    return copy
  }

  *records(): Generator<KvEntry> {
    for (const [, entry] of this.#entries.entries()) yield entry
  }

  tombstones(): Generator<Tombstone[]> {
    return this.#tombstones.groups()
  }

  restoreTombstones(tombstones: readonly Tombstone[]): void {
    this.#newest.clear()
    this.#tombstones.restore(tombstones)
  }

  marks(): Marks {
    return { tableIndex: this.tableIndex, floor: this.#tombstones.floor }
  }

  /** From now on every prefix counts as changed at `index`. */
  forgetHistory(index: number): void {
    this.#tombstones = new Tombstones()
    this.#newest.clear()
    this.restoreMarks({ tableIndex: index, floor: index })
  }

  /** Call this after everything else was restored. */
  restoreMarks(marks: Marks): void {
    this.#tombstones.floor = marks.floor
    this.tableIndex = marks.tableIndex
  }
}
