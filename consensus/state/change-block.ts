import type { ByteKey, KvChange, KvEntry } from './types.ts'

/** Changes in one block. */
export const BLOCK_CHANGES = 256
/** A larger value is not copied. */
const VALUE_BYTES_MAX = 256
const SPARE_BYTES = 16
const FIELD = { index: 0, ordinal: 1, lockIndex: 2, createIndex: 3, modifyIndex: 4, valueEnd: 5 } as const
const FIELDS = 6

/**
 * Changes of keys that follow each other. Small entries without flags, lock and TTL are kept as numbers and bytes. As objects
 * they would live just long enough to reach V8's old generation, where garbage costs many times more to collect.
 */
export class ChangeBlock {
  readonly #numbers = new Float64Array(BLOCK_CHANGES * FIELDS)
  readonly #keys: ByteKey[] = []
  /** Null: the key was deleted. Undefined: the entry is in `#numbers` and `#values`. */
  readonly #entries: (KvEntry | null | undefined)[] = []
  #values = new Uint8Array(0)

  get isFull(): boolean {
    return this.#keys.length === BLOCK_CHANGES
  }

  push({ index, ordinal, key, entry }: KvChange): void {
    const row = this.#keys.length * FIELDS
    const numbers = this.#numbers
    let valueEnd = this.#valueStart(this.#keys.length)
    const isCopied = entry !== null && isPlain(entry)
    if (isCopied) {
      numbers[row + FIELD.lockIndex] = entry.lockIndex
      numbers[row + FIELD.createIndex] = entry.createIndex
      numbers[row + FIELD.modifyIndex] = entry.modifyIndex
      this.#copy(entry.value, valueEnd)
      valueEnd += entry.value.length
    }
    numbers[row + FIELD.index] = index
    numbers[row + FIELD.ordinal] = ordinal ?? 0
    numbers[row + FIELD.valueEnd] = valueEnd
    this.#keys.push(key)
    this.#entries.push(isCopied ? undefined : entry)
  }

  #copy(value: Uint8Array, to: number): void {
    if (to + value.length > this.#values.length) {
      // Room for the rest of the block, if its values are not much larger than this one.
      const each = Math.min(VALUE_BYTES_MAX, value.length + SPARE_BYTES)
      const larger = new Uint8Array(to + each * (BLOCK_CHANGES - this.#keys.length))
      larger.set(this.#values)
      this.#values = larger
    }
    this.#values.set(value, to)
  }

  /** Lets go of the entry of a change that nobody will read again. */
  drop(at: number): void {
    this.#entries[at] = null
  }

  index(at: number): number {
    return this.#number(at, FIELD.index)
  }

  ordinal(at: number): number | null {
    return this.#number(at, FIELD.ordinal) || null
  }

  key(at: number): ByteKey {
    return this.#keys[at] ?? ''
  }

  valueBytes(at: number): number {
    return this.#entries[at]?.value.length ?? this.#valueStart(at + 1) - this.#valueStart(at)
  }

  /** A change that is equal to the one that was pushed. */
  change(at: number): KvChange {
    const kept = this.#entries[at]
    const entry = kept === undefined ? this.#rebuild(at) : kept
    return { index: this.index(at), ordinal: this.ordinal(at), key: this.key(at), entry }
  }

  #rebuild(at: number): KvEntry {
    return {
      key: this.key(at),
      value: this.#values.slice(this.#valueStart(at), this.#valueStart(at + 1)),
      flags: 0n,
      lockIndex: this.#number(at, FIELD.lockIndex),
      session: null,
      createIndex: this.#number(at, FIELD.createIndex),
      modifyIndex: this.#number(at, FIELD.modifyIndex),
    }
  }

  #valueStart(at: number): number {
    return at === 0 ? 0 : this.#number(at - 1, FIELD.valueEnd)
  }

  #number(at: number, field: number): number {
    return this.#numbers[at * FIELDS + field] ?? 0
  }
}

function isPlain({ value, flags, session, ttl }: KvEntry): boolean {
  return value.length <= VALUE_BYTES_MAX && flags === 0n && session === null && ttl === undefined
}
