import type { Steps } from './steps.ts'

type Entry<V> = readonly [key: string, value: V]

/** Neighbouring entries, at least one. Versions of a map share the chunks in which they do not differ. */
export type Chunk<V> = readonly Entry<V>[]

const CHUNK_MAX = 64

/**
 * An immutable map, sorted by key as `compareText` does. A change makes a new map and copies one chunk and the list of chunks.
 * So a reader can keep a version while it pauses, and learn later what has changed without a look at every entry.
 */
export class ImmutableMap<V> {
  readonly chunks: readonly Chunk<V>[]

  /** Without an argument: the empty map. */
  constructor(chunks: readonly Chunk<V>[] = []) {
    this.chunks = chunks
  }

  get size(): number {
    return this.chunks.reduce((sum, chunk) => sum + chunk.length, 0)
  }

  get(key: string): V | undefined {
    const chunk = this.chunks[this.#chunkFor(key)] ?? []
    const entry = chunk[firstNot(chunk, ([each]) => each < key)]
    return entry?.[0] === key ? entry[1] : undefined
  }

  /** The map with this value, or with `undefined` without the key. It is the same map if that changes nothing. */
  with(key: string, value: V | undefined): ImmutableMap<V> {
    const place = this.#chunkFor(key)
    const old = this.chunks[place] ?? []
    const at = firstNot(old, ([each]) => each < key)
    const had = old[at]?.[0] === key ? old[at] : undefined
    if (had?.[1] === value) return this
    const added: Chunk<V> = value === undefined ? [] : [[key, value]]
    const chunk = old.toSpliced(at, had === undefined ? 0 : 1, ...added)
    const parts =
      chunk.length > CHUNK_MAX ? [chunk.slice(0, CHUNK_MAX / 2), chunk.slice(CHUNK_MAX / 2)] : [chunk]
    return new ImmutableMap(this.chunks.toSpliced(place, 1, ...(chunk.length === 0 ? [] : parts)))
  }

  *[Symbol.iterator](): Generator<Entry<V>> {
    for (const chunk of this.chunks) yield* chunk
  }

  /** The keys whose values are not the very same in both maps, in order, each with its value here and in `before`. */
  *changesSince(
    before: ImmutableMap<V>,
  ): Generator<readonly [key: string, now: V | undefined, was: V | undefined]> {
    if (before === this) return
    const [mine, theirs] = [this.#entriesNotIn(before), before.#entriesNotIn(this)]
    let [now, was] = [mine.next().value, theirs.next().value]
    while (now !== undefined || was !== undefined) {
      const [key] = (now === undefined || (was !== undefined && was[0] < now[0]) ? was : now) as Entry<V>
      const [isHere, wasThere] = [now?.[0] === key, was?.[0] === key]
      const [value, old] = [isHere ? now?.[1] : undefined, wasThere ? was?.[1] : undefined]
      if (value !== old) yield [key, value, old]
      if (isHere) now = mine.next().value
      if (wasThere) was = theirs.next().value
    }
  }

  *#entriesNotIn(other: ImmutableMap<V>): Generator<Entry<V>, undefined> {
    const shared = new Set(other.chunks)
    for (const chunk of this.chunks) if (!shared.has(chunk)) yield* chunk
  }

  #chunkFor(key: string): number {
    return Math.max(0, firstNot(this.chunks, (chunk) => (chunk[0] as Entry<V>)[0] <= key) - 1)
  }
}

/** Collects something from all entries of a map, again and again. It asks only for the entries near a change. */
export class Collector<V, R> {
  readonly #pick: (value: V, key: string) => readonly R[]
  readonly #known = new WeakMap<Chunk<V>, readonly R[]>()

  /** @param pick must depend on nothing but its arguments */
  constructor(pick: (value: V, key: string) => readonly R[]) {
    this.#pick = pick
  }

  /** What `pick` answers for each entry, in the order of the keys. */
  *from({ chunks }: ImmutableMap<V>): Steps<R[]> {
    const all: R[] = []
    for (const chunk of chunks) {
      let picked = this.#known.get(chunk)
      if (picked === undefined) {
        picked = chunk.flatMap(([key, value]) => this.#pick(value, key))
        this.#known.set(chunk, picked)
        yield
      }
      for (const each of picked) all.push(each)
    }
    return all
  }
}

/** Binary search: the index of the first item that fails a test which all before it pass. */
function firstNot<T>(items: readonly T[], test: (item: T) => boolean): number {
  let [low, high] = [0, items.length]
  while (low < high) {
    const middle = (low + high) >>> 1
    if (test(items[middle] as T)) low = middle + 1
    else high = middle
  }
  return low
}
