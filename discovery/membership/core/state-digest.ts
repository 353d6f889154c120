import type { MemberId, MemberRecord, MemberState } from './types.ts'

/**
 * A digest of everything a node knows: members fall into buckets by their id, and each bucket is one 32-bit number. If all
 * numbers of two nodes are equal, the nodes know the same. A false match has a chance of one in 2^32 and lasts until one of
 * them learns something new.
 */
export type StateDigest = readonly number[]

/** Most buckets of a digest. */
export const BUCKETS_MAX = 1024
const MEMBERS_PER_BUCKET = 4
const STATE_BITS: Readonly<Record<MemberState, number>> = { alive: 0, suspect: 1, failed: 2, left: 3 }

/** Number of buckets for so many members: a power of two with about four members per bucket, so that little is sent if few differ. */
export function bucketCount(members: number): number {
  let count = 1
  while (count < BUCKETS_MAX && count * MEMBERS_PER_BUCKET < members) count *= 2
  return count
}

/** The bucket of a member if there are `buckets` of them. */
export function bucketOf(id: MemberId, buckets: number): number {
  return hashOf(id) % buckets
}

/** The digest of these members. Their order does not matter, because the members of a bucket are summed. */
export function digestOf(members: readonly MemberRecord[], buckets: number): StateDigest {
  const sums = new Uint32Array(buckets)
  for (const { id, incarnation, status } of members) {
    const hash = hashOf(id)
    const version = Math.imul(incarnation, 4) + STATE_BITS[status]
    const at = hash % buckets
    sums[at] = (sums[at] as number) + mix(hash ^ mix(version) ^ mix(Math.floor(incarnation / 2 ** 30)))
  }
  return [...sums]
}

/** Not cached: a thousand ids take 0.4 ms, and exchanges are about half a minute apart. */
function hashOf(id: MemberId): number {
  let hash = 0x811c9dc5
  for (let i = 0; i < id.length; i++) hash = Math.imul(hash ^ id.charCodeAt(i), 0x01000193)
  return mix(hash)
}

function mix(value: number): number {
  let x = value
  x = Math.imul(x ^ (x >>> 16), 0x7feb352d)
  x = Math.imul(x ^ (x >>> 15), 0x846ca68b)
  return (x ^ (x >>> 16)) >>> 0
}
