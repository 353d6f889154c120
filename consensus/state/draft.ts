import { isSame, type KeyStore } from './key-operations.ts'
import { type KeyRange, keyAfter, rangeOf } from './key-range.ts'
import type { ByteKey, KvEntry, StateView } from './types.ts'

export type KeyReader = Pick<StateView, 'kvGet' | 'kvList' | 'kvCount'>

interface DraftTarget {
  replace(entry: KvEntry): void
  remove(range: KeyRange): void
}

/** A deleted tree. */
interface Tree {
  readonly prefix: ByteKey
  /** How many keys of the table it has that no earlier tree has. */
  readonly size: number
  /** Keys of the table that went with it, and were changed again afterwards. */
  readonly changedAgain: Set<ByteKey>
}

/** The keys as they would be after the operations so far. The table below does not change before `commit`. */
export class Draft implements KeyStore {
  readonly #below: KeyReader
  /** Keys that were changed one by one; undefined = deleted. */
  readonly #changed = new Map<ByteKey, KvEntry | undefined>()
  /** Their keys are gone, unless `#changed` has them. */
  readonly #trees: Tree[] = []
  /** Each key at the place of its first change: alone, or with a tree. */
  readonly #order: (ByteKey | Tree)[] = []
  /** Number of keys in `#order`. */
  #touched = 0

  constructor(below: KeyReader) {
    this.#below = below
  }

  get(key: ByteKey): KvEntry | undefined {
    if (this.#changed.has(key)) return this.#changed.get(key)
    return this.#treeOf(key) === undefined ? this.#below.kvGet(key) : undefined
  }

  /** The first deleted tree that has this key or prefix. */
  #treeOf(key: ByteKey): Tree | undefined {
    return this.#trees.find(({ prefix }) => key.startsWith(prefix))
  }

  /** The number of keys that the table has below a prefix, and of all keys that were changed so far. */
  reach(prefix: ByteKey): number {
    return this.#below.kvCount(prefix) + this.#touched
  }

  list(prefix: ByteKey): KvEntry[] {
    let below = this.#treeOf(prefix) === undefined ? this.#below.kvList(prefix) : []
    for (const tree of this.#trees)
      if (tree.prefix.startsWith(prefix)) below = below.filter(({ key }) => !key.startsWith(tree.prefix))
    const changed = [...this.#changed].filter(([key]) => key.startsWith(prefix))
    if (changed.length === 0) return below
    const entries = new Map(below.map((entry) => [entry.key, entry]))
    for (const [key, entry] of changed) {
      if (entry === undefined) entries.delete(key)
      else entries.set(key, entry)
    }
    return [...entries.values()].sort((a, b) => (a.key < b.key ? -1 : 1))
  }

  put(entry: KvEntry): void {
    const before = this.get(entry.key)
    // As in the table. Otherwise a later check in the same transaction would see an index that never exists.
    this.#change(entry.key, before !== undefined && isSame(before, entry) ? before : entry)
  }

  remove(key: ByteKey): void {
    this.#change(key, undefined)
  }

  /** Deletes a tree without looking at its keys. */
  removeTree(prefix: ByteKey): void {
    const changed = this.#changedBelow(prefix)
    for (const key of changed) this.#changed.set(key, undefined)
    if (this.#treeOf(prefix) !== undefined) return
    const inner = this.#trees.filter((tree) => tree.prefix.startsWith(prefix))
    const size = inner.reduce((left, tree) => left - tree.size, this.#below.kvCount(prefix))
    const placed = changed.filter(
      (key) => this.#treeOf(key) === undefined && this.#below.kvGet(key) !== undefined,
    )
    const tree = { prefix, size, changedAgain: new Set<ByteKey>() }
    this.#trees.push(tree)
    this.#order.push(tree)
    this.#touched += size - placed.length
  }

  #changedBelow(prefix: ByteKey): ByteKey[] {
    return [...this.#changed.keys()].filter((key) => key.startsWith(prefix))
  }

  #change(key: ByteKey, entry: KvEntry | undefined): void {
    const hasPlace = this.#changed.has(key)
    this.#changed.set(key, entry)
    if (hasPlace) return
    const tree = this.#treeOf(key)
    if (tree !== undefined && this.#below.kvGet(key) !== undefined) tree.changedAgain.add(key)
    else {
      this.#order.push(key)
      this.#touched++
    }
  }

  /**
   * Makes the changes in order. `replace` must also write an entry that equals the one below it: a key that was changed
   * back, or deleted and written again, must get the index that the client was told.
   */
  commit(table: DraftTarget): void {
    for (const step of this.#order) {
      if (typeof step === 'string') this.#commitKey(table, step)
      else this.#commitTree(table, step)
    }
  }

  #commitKey(table: DraftTarget, key: ByteKey): void {
    const entry = this.#changed.get(key)
    if (entry === this.#below.kvGet(key)) return
    if (entry === undefined) table.remove([key, keyAfter(key)])
    else table.replace(entry)
  }

  /** Removes the ranges between the keys that were changed one by one. Those that have another place are left to it. */
  #commitTree(table: DraftTarget, { prefix, changedAgain }: Tree): void {
    let [low, high] = rangeOf(prefix)
    for (const key of this.#changedBelow(prefix).sort()) {
      table.remove([low, key])
      if (changedAgain.has(key)) this.#commitKey(table, key)
      low = keyAfter(key)
    }
    table.remove([low, high])
  }
}
