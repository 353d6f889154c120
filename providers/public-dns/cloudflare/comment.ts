/* The comment of a record is its marker: `constellation:CLUSTER;t=TOKEN`, and beside it whatever a person wrote. */
import type { FencingStamp } from '../writing/fencing.ts'

const STAMP = /(?:^|\s)constellation:([^\s;]+);t=(\d{1,16})\b/
/** The limit of the free plan. */
const CHARS_MAX = 100

/** Who wrote the record with this comment; null if no cluster did. */
export function stampIn(comment: string): FencingStamp | null {
  const [, cluster, token] = STAMP.exec(comment) ?? []
  return cluster === undefined ? null : { cluster, fencingToken: Number(token) }
}

/**
 * The comment with a new stamp. An adoption keeps all of a person's words, and fails if they do not fit. Later their end gives way
 * to a token that has grown, because a comment must not stop a failover.
 */
export function stamped(comment: string, { cluster, fencingToken }: FencingStamp): string {
  const text = `constellation:${cluster};t=${fencingToken} ${comment.replace(STAMP, '').trim()}`.trim()
  const isAtLimit = STAMP.test(comment) && comment.length <= CHARS_MAX
  return isAtLimit ? text.slice(0, CHARS_MAX).toWellFormed() : text
}
