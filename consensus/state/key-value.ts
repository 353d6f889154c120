import sortedBTree from 'sorted-btree'
import { prefixEnd } from './keys.ts'
import { recordBytes } from './size.ts'
import type { ByteKey, KvEntry, StoreSize } from './types.ts'

type OrderedMap<V> = sortedBTree.default<ByteKey, V>

/** Maximum number of deleted keys remembered. Beyond it the older half is forgotten. */
const TOMBSTONES_MAX = 20_000
const TOMBSTONES_PER_RECORD = 256
/** Maximum number of prefixes whose index is cached until the next change. */
const NEWEST_MAX = 1_024

const DELETE = { delete: true }

/** A deleted key and the index of its deletion. */
export type Tombstone = readonly [key: ByteKey, index: number]

/** Indexes of the whole table. `tableIndex`: its last change. `floor`: the newest tombstone that was forgotten. */
export interface Marks {
  readonly tableIndex: number
  readonly floor: number
}

function compare(a: ByteKey, b: ByteKey): number {
  return a < b ? -1 : a === b ? 0 : 1
}

/** Calls `each` for all values below a prefix, in order. It is several times as fast as an iterator. */
function forPrefix<V>(tree: OrderedMap<V>, prefix: ByteKey, each: (value: V) => void): void {
  const end = prefixEnd(prefix)
  const high = end ?? tree.maxKey()
  if (high !== undefined && high >= prefix)
    tree.forRange(prefix, high, end === undefined, (_key, value) => void each(value))
}

/**
 * The keys and values in bytewise order, with the indexes that blocking queries compare. A deleted key leaves a
 * tombstone, so that a watcher of its prefix sees the index rise.
 */
export class KeyValueTable {
  #entries: OrderedMap<KvEntry>
  #tombstones: OrderedMap<number>
  /** Largest index among forgotten tombstones. No prefix index is lower. */
  #floor: number
  /** Index of the last change of any key. */
  tableIndex: number
  /** Cached indexes of the prefixes that were read since the last change. */
  readonly #newest = new Map<ByteKey, number>()
  #bytes = 0
  /** The last lookup. One write asks for its key several times. */
  #lastKey: ByteKey | null = null
  #lastEntry: KvEntry | undefined

  constructor() {
    this.#entries = new sortedBTree.default<ByteKey, KvEntry>(undefined, compare)
    this.#tombstones = new sortedBTree.default<ByteKey, number>(undefined, compare)
    this.#floor = 0
    this.tableIndex = 1
  }

  get size(): StoreSize {
    return { keys: this.#entries.size, bytes: this.#bytes }
  }

  get(key: ByteKey): KvEntry | undefined {
    if (key !== this.#lastKey) {
      this.#lastKey = key
      this.#lastEntry = this.#entries.get(key)
    }
    return this.#lastEntry
  }

  list(prefix: ByteKey): KvEntry[] {
    const result: KvEntry[] = []
    forPrefix(this.#entries, prefix, (entry) => result.push(entry))
    return result
  }

  put(entry: KvEntry): void {
    const before = this.get(entry.key)
    this.#bytes += recordBytes(entry) - (before === undefined ? 0 : recordBytes(before))
    if (this.#newest.size > 0) this.#newest.clear()
    this.touch(entry)
    if (before === undefined) this.#tombstones.delete(entry.key)
    this.tableIndex = entry.modifyIndex
  }

  /** Replaces an entry by one that looks the same to a reader. */
  touch(entry: KvEntry): void {
    this.#entries.set(entry.key, entry)
    this.#lastKey = entry.key
    this.#lastEntry = entry
  }

  /** Removes entries of this table, which must be in order of their keys, and leaves tombstones. */
  remove(entries: readonly KvEntry[], index: number): void {
    const first = entries[0]
    const last = entries.at(-1)
    if (first === undefined || last === undefined) return
    this.#lastKey = null
    let next = 0
    this.#entries.editRange(first.key, last.key, true, (_key, entry) => {
      if (entry !== entries[next]) return undefined
      next++
      this.#bytes -= recordBytes(entry)
      return DELETE
    })
    this.#newest.clear()
    this.tableIndex = index
    this.#bury(entries, index)
  }

  /** Which tombstones stay is part of the replicated state: those that stay if the keys are deleted one by one. */
  #bury(entries: readonly KvEntry[], index: number): void {
    for (let at = 0; at < entries.length; ) {
      this.#tombstones.set((entries[at++] as KvEntry).key, index)
      if (this.#tombstones.size <= TOMBSTONES_MAX) continue
      this.#forgetTombstones()
      // From here on all tombstones have one index, so each overflow would forget all of them.
      if (this.#floor === index) at = entries.length - ((entries.length - at) % (TOMBSTONES_MAX + 1))
    }
  }

  #forgetTombstones(): void {
    const indexes = [...this.#tombstones.values()].sort((a, b) => a - b)
    this.#floor = indexes[Math.floor(indexes.length / 2)] ?? this.#floor
    for (const [key, index] of [...this.#tombstones.entries()]) {
      if (index <= this.#floor) this.#tombstones.delete(key)
    }
  }

  prefixIndex(prefix: ByteKey): number {
    if (prefix === '') return Math.max(this.tableIndex, 1)
    const index = this.#newestBelow(prefix)
    if (index === 0) return Math.max(this.tableIndex, 1)
    return Math.max(index, this.#floor)
  }

  /** An index after which nothing below the prefix has changed; 0 if nothing ever has. */
  lastChange(prefix: ByteKey): number {
    return Math.max(this.#newestBelow(prefix), this.#floor)
  }

  /**
   * Many callers may wait for one prefix, and each asks again after every change. The cache lets them share one walk.
   */
  #newestBelow(prefix: ByteKey): number {
    const known = this.#newest.get(prefix)
    if (known !== undefined) return known
    const index = this.#walkBelow(prefix)
    if (this.#newest.size >= NEWEST_MAX) this.#newest.clear()
    this.#newest.set(prefix, index)
    return index
  }

  #walkBelow(prefix: ByteKey): number {
    let index = 0
    const note = (at: number): void => {
      index = Math.max(index, at)
    }
    forPrefix(this.#entries, prefix, ({ modifyIndex }) => note(modifyIndex))
    forPrefix(this.#tombstones, prefix, note)
    return index
  }

  /**
   * A frozen copy that shares its structure with this table. It costs nothing, and later changes here do not show in
   * it.
   */
  freeze(): KeyValueTable {
    const copy = new KeyValueTable()
    copy.#entries = this.#entries.clone()
    copy.#tombstones = this.#tombstones.clone()
    copy.#bytes = this.#bytes
    copy.#floor = this.#floor
    copy.tableIndex = this.tableIndex
    return copy
  }

  *records(): Generator<KvEntry> {
    yield* this.#entries.values()
  }

  /** Tombstones in groups, so that no record of a snapshot outgrows a network frame. */
  *tombstones(): Generator<Tombstone[]> {
    let group: Tombstone[] = []
    for (const [key, index] of this.#tombstones.entries()) {
      group.push([key, index])
      if (group.length < TOMBSTONES_PER_RECORD) continue
      yield group
      group = []
    }
    if (group.length > 0) yield group
  }

  restoreTombstones(tombstones: readonly Tombstone[]): void {
    this.#newest.clear()
    for (const [key, index] of tombstones) this.#tombstones.set(key, index)
  }

  marks(): Marks {
    return { tableIndex: this.tableIndex, floor: this.#floor }
  }

  /** Call this after everything else was restored. */
  restoreMarks(marks: Marks): void {
    this.#floor = marks.floor
    this.tableIndex = marks.tableIndex
  }
}
