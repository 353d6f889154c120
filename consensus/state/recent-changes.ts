import { BLOCK_CHANGES, ChangeBlock } from './change-block.ts'
import type { ByteKey, ChangePosition, KvChange, KvEntry } from './types.ts'

/**
 * Maximum number of changes remembered, and the maximum bytes of their keys and values. The oldest log entries are
 * forgotten first.
 */
export const CHANGES_MAX = 16_384
export const CHANGES_BYTES_MAX = 16 << 20
const CHANGE_OVERHEAD_BYTES = 128

/**
 * The latest changes of keys in the order of the log, for readers that follow them one by one. They are no part of the
 * replicated state: each copy begins with none, and a position before its beginning is unknown.
 */
export class RecentChanges {
  #blocks: ChangeBlock[] = []
  /** Counted through all blocks: the first change that is not forgotten, and the place behind the last. */
  #first = 0
  #end = 0
  #bytes = 0
  /** Changes of log entries up to this index are unknown. */
  #floor = 0

  /** Forgets everything, and begins after the log entry `index`. */
  reset(index: number): void {
    this.#blocks = []
    this.#first = 0
    this.#end = 0
    this.#bytes = 0
    this.#floor = index
  }

  /**
   * Adds the keys that one log entry has changed, with their present entries. `keys` must have the same order in every
   * copy.
   */
  add(index: number, keys: readonly ByteKey[], get: (key: ByteKey) => KvEntry | undefined): void {
    if (keys.length > CHANGES_MAX) {
      this.reset(index)
      return
    }
    for (let at = 0; at < keys.length; at++) {
      const key = keys[at] as ByteKey
      if (this.#blocks.at(-1)?.isFull !== false) this.#blocks.push(new ChangeBlock())
      const ordinal = at + 1 < keys.length ? at + 1 : null
      this.#block(this.#end).push({ index, ordinal, key, entry: get(key) ?? null })
      this.#bytes += this.#sizeOf(this.#end++)
    }
    this.#forget()
  }

  /** Forgets only whole log entries, so that no reader misses a part of one. */
  #forget(): void {
    while (
      this.#end - this.#first > CHANGES_MAX ||
      (this.#bytes > CHANGES_BYTES_MAX && this.#first < this.#end)
    ) {
      this.#floor = this.#indexOf(this.#first)
      while (this.#first < this.#end && this.#indexOf(this.#first) === this.#floor) {
        this.#bytes -= this.#sizeOf(this.#first)
        this.#block(this.#first).drop(this.#first % BLOCK_CHANGES)
        this.#first++
      }
    }
    for (; this.#first >= BLOCK_CHANGES; this.#first -= BLOCK_CHANGES) {
      this.#blocks.shift()
      this.#end -= BLOCK_CHANGES
    }
  }

  /**
   * Up to `limit` changes below a prefix that follow a position, and the position after the last change examined. Null
   * if changes after the position are forgotten.
   */
  after(
    position: ChangePosition,
    prefix: ByteKey,
    limit: number,
  ): { readonly changes: readonly KvChange[]; readonly position: ChangePosition } | null {
    if (position.index < this.#floor) return null
    // The reader has seen a part of the entry at the floor, and the rest is forgotten.
    if (position.index === this.#floor && position.ordinal !== null) return null
    const changes: KvChange[] = []
    const from = this.#firstBehind(position)
    let at = from
    for (; at < this.#end && changes.length < limit; at++) {
      const block = this.#block(at)
      if (block.key(at % BLOCK_CHANGES).startsWith(prefix)) changes.push(block.change(at % BLOCK_CHANGES))
    }
    return { changes, position: at === from ? position : this.#positionOf(at - 1) }
  }

  #firstBehind(position: ChangePosition): number {
    let low = this.#first
    let high = this.#end
    while (low < high) {
      const middle = (low + high) >>> 1
      if (isBehind(this.#positionOf(middle), position)) high = middle
      else low = middle + 1
    }
    return low
  }

  #block(at: number): ChangeBlock {
    return this.#blocks[Math.floor(at / BLOCK_CHANGES)] as ChangeBlock
  }

  #indexOf(at: number): number {
    return this.#block(at).index(at % BLOCK_CHANGES)
  }

  #positionOf(at: number): ChangePosition {
    return { index: this.#indexOf(at), ordinal: this.#block(at).ordinal(at % BLOCK_CHANGES) }
  }

  #sizeOf(at: number): number {
    const block = this.#block(at)
    return block.key(at % BLOCK_CHANGES).length + block.valueBytes(at % BLOCK_CHANGES) + CHANGE_OVERHEAD_BYTES
  }
}

function isBehind(change: ChangePosition, { index, ordinal }: ChangePosition): boolean {
  if (change.index !== index) return change.index > index
  return ordinal !== null && (change.ordinal === null || change.ordinal > ordinal)
}
