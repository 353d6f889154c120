import { prefixEnd } from './keys.ts'
import type { ByteKey } from './types.ts'

/** The keys from `low` up to, but without, `high`. Without `high` the range has no end. */
export type KeyRange = readonly [low: ByteKey, high: ByteKey | undefined]

/** The keys that begin with a prefix. */
export function rangeOf(prefix: ByteKey): KeyRange {
  return [prefix, prefixEnd(prefix)]
}

/** The smallest key that is larger than this one. */
export function keyAfter(key: ByteKey): ByteKey {
  return `${key}\0`
}

/** Position of the first of the sorted keys that is not less than `key`; their number if there is none. */
export function lowerBound(sorted: readonly ByteKey[], key: ByteKey): number {
  let low = 0
  let high = sorted.length
  while (low < high) {
    const middle = (low + high) >>> 1
    if ((sorted[middle] as ByteKey) < key) low = middle + 1
    else high = middle
  }
  return low
}
