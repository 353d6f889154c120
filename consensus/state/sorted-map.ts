import { type KeyRange, lowerBound } from './key-range.ts'
import type { ByteKey } from './types.ts'

/** An insertion moves up to so many entries, and a range costs one step for each chunk. */
const CHUNK_SIZE_MAX = 256

/** Neighbouring entries, at least one. Only the map that holds `owner` may change them; any other copies them first. */
interface Chunk<V> {
  readonly keys: ByteKey[]
  readonly values: V[]
  readonly owner: symbol
  weight: number
}

/** The entries of a chunk from position `from` up to, but without, `to`. */
type Piece<V> = readonly [chunk: Chunk<V>, from: number, to: number]

/** `flat` is many times slower, and `concat` takes only so many arguments. */
function joined<T>(parts: readonly T[][]): T[] {
  let all: T[] = []
  for (let at = 0; at < parts.length; at += 4096) all = all.concat(...parts.slice(at, at + 4096))
  return all
}

const weightless = (): number => 0

/**
 * A map in the order of its keys, as a list of sorted chunks. It counts a range, cuts one out and clones itself without
 * looking at the entries of whole chunks (docs/internals/adr/0036-keys-in-sorted-chunks.md).
 */
export class SortedMap<V> {
  readonly #weigh: (value: V) => number
  #chunks: Chunk<V>[] = []
  #owner = Symbol()
  #size = 0
  #weight = 0

  /** @param weigh what a value adds to `weight` */
  constructor(weigh: (value: V) => number = weightless) {
    this.#weigh = weigh
  }

  get size(): number {
    return this.#size
  }

  get weight(): number {
    return this.#weight
  }

  get(key: ByteKey): V | undefined {
    const chunk = this.#chunks[this.#chunkFor(key)]
    if (chunk === undefined) return undefined
    const at = lowerBound(chunk.keys, key)
    return chunk.keys[at] === key ? chunk.values[at] : undefined
  }

  /** The first key that is not less than this one. */
  firstFrom(key: ByteKey): ByteKey | undefined {
    const keys = this.#chunks[this.#chunkFor(key)]?.keys
    return keys?.[lowerBound(keys, key)]
  }

  set(key: ByteKey, value: V): void {
    if (this.#size === 0) this.#chunks = [this.#chunkOf([], [])]
    const place = this.#chunkFor(key)
    const chunk = this.#writable(place)
    const at = lowerBound(chunk.keys, key)
    let gain = this.#weigh(value)
    if (chunk.keys[at] === key) {
      gain -= this.#weigh(chunk.values[at] as V)
      chunk.values[at] = value
    } else {
      chunk.keys.splice(at, 0, key)
      chunk.values.splice(at, 0, value)
      this.#size++
    }
    chunk.weight += gain
    this.#weight += gain
    const { length } = chunk.keys
    if (length <= CHUNK_SIZE_MAX) return
    const half = length >>> 1
    this.#chunks.splice(place, 1, this.#copyOf([chunk, 0, half]), this.#copyOf([chunk, half, length]))
  }

  delete(key: ByteKey): void {
    const place = this.#chunkFor(key)
    const keys = this.#chunks[place]?.keys ?? []
    const at = lowerBound(keys, key)
    if (keys[at] !== key) return
    this.#take(place, at, at + 1)
    this.#mend(place)
    this.#mend(place - 1)
  }

  /** Removes a range, and answers it as a map of its own. */
  cut(range: KeyRange): SortedMap<V> {
    const cut = new SortedMap(this.#weigh)
    const pieces = this.#pieces(range)
    let place = this.#chunkFor(range[0])
    let whole = 0
    for (const [chunk, from, to] of pieces) {
      const isWhole = to - from === chunk.keys.length
      const taken = isWhole ? chunk : this.#take(place + whole, from, to)
      cut.#chunks.push(taken)
      cut.#size += to - from
      cut.#weight += taken.weight
      if (isWhole) {
        whole++
        this.#size -= to - from
        this.#weight -= chunk.weight
      } else if (whole === 0) place++
    }
    if (whole > 0) this.#chunks.splice(place, whole)
    for (let near = place; near >= place - 2; near--) this.#mend(near)
    return cut
  }

  count(range: KeyRange): number {
    return this.#pieces(range).reduce((sum, [, from, to]) => sum + to - from, 0)
  }

  /** Calls `each` with the values of a range, in order. */
  forEach(range: KeyRange, each: (value: V) => void): void {
    for (const [{ values }, from, to] of this.#pieces(range))
      for (let at = from; at < to; at++) each(values[at] as V)
  }

  /** The values of a range, in order. */
  values(range: KeyRange): V[] {
    const found: V[] = []
    this.forEach(range, (value) => found.push(value))
    return found
  }

  /** The last `count` keys in order; by default all. */
  keys(count = this.#size): ByteKey[] {
    const parts: ByteKey[][] = []
    for (let place = this.#chunks.length - 1, left = count; left > 0; place--) {
      const { keys } = this.#chunks[place] as Chunk<V>
      parts.push(left < keys.length ? keys.slice(-left) : keys)
      left -= keys.length
    }
    return joined(parts.reverse())
  }

  /** All entries in order. The map must not change meanwhile, so read a clone if it may. */
  *entries(): Generator<[ByteKey, V]> {
    for (const { keys, values } of this.#chunks)
      for (let at = 0; at < keys.length; at++) yield [keys[at] as ByteKey, values[at] as V]
  }

  /** A copy that shares the chunks. Later changes of one do not show in the other. */
  clone(): SortedMap<V> {
    const copy = new SortedMap(this.#weigh)
    copy.#chunks = this.#chunks.slice()
    copy.#size = this.#size
    copy.#weight = this.#weight
    this.#owner = Symbol()
    return copy
  }

  /** Position of the first chunk that does not end before the key, or else of the last one. */
  #chunkFor(key: ByteKey): number {
    let low = 0
    let high = this.#chunks.length - 1
    while (low < high) {
      const middle = (low + high) >>> 1
      const { keys } = this.#chunks[middle] as Chunk<V>
      if ((keys[keys.length - 1] as ByteKey) < key) low = middle + 1
      else high = middle
    }
    return low
  }

  /** The parts of the chunks that lie in a range. None is empty. */
  #pieces([low, high]: KeyRange): Piece<V>[] {
    const pieces: Piece<V>[] = []
    const first = this.#chunkFor(low)
    const last = high === undefined ? this.#chunks.length - 1 : this.#chunkFor(high)
    for (let place = first; place <= last && this.#size > 0; place++) {
      const chunk = this.#chunks[place] as Chunk<V>
      const from = place === first ? lowerBound(chunk.keys, low) : 0
      const to = place === last && high !== undefined ? lowerBound(chunk.keys, high) : chunk.keys.length
      if (from < to) pieces.push([chunk, from, to])
    }
    return pieces
  }

  /** Removes entries from one chunk, and answers them. */
  #take(place: number, from: number, to: number): Chunk<V> {
    const chunk = this.#writable(place)
    const taken = this.#chunkOf(chunk.keys.splice(from, to - from), chunk.values.splice(from, to - from))
    chunk.weight -= taken.weight
    this.#weight -= taken.weight
    this.#size -= to - from
    return taken
  }

  /** Drops an empty chunk, and joins a small one with the next, so that the chunks stay few. */
  #mend(place: number): void {
    if (place < 0) return
    const chunk = this.#chunks[place]
    const next = this.#chunks[place + 1]
    if (chunk?.keys.length === 0) this.#chunks.splice(place, 1)
    else if (chunk && next && chunk.keys.length + next.keys.length <= CHUNK_SIZE_MAX / 2) {
      const both = this.#chunkOf(chunk.keys.concat(next.keys), chunk.values.concat(next.values))
      this.#chunks.splice(place, 2, both)
    }
  }

  #writable(place: number): Chunk<V> {
    const chunk = this.#chunks[place] as Chunk<V>
    if (chunk.owner === this.#owner) return chunk
    const copy = { ...chunk, keys: chunk.keys.slice(), values: chunk.values.slice(), owner: this.#owner }
    this.#chunks[place] = copy
    return copy
  }

  #copyOf([{ keys, values }, from, to]: Piece<V>): Chunk<V> {
    return this.#chunkOf(keys.slice(from, to), values.slice(from, to))
  }

  #chunkOf(keys: ByteKey[], values: V[]): Chunk<V> {
    const weight = values.reduce((sum, value) => sum + this.#weigh(value), 0)
    return { keys, values, owner: this.#owner, weight }
  }
}
