import { hash } from 'node:crypto'
import { compareText } from '../../runtime/text.ts'
import type { RecordVersion } from './types.ts'

/** One line of a digest: the owner of a record, and its version. */
export interface DigestEntry extends RecordVersion {
  readonly id: string
}

/** Identifies everything this node holds of the catalog with one value. */
export interface CatalogDigest {
  /** SHA-256 in hex over the ids and versions of the records. Two nodes with equal digests hold the same versions of the same records. */
  readonly digest: string
  /** Number of records in the digest: those of all known members that have not left. */
  readonly records: number
}

/** A catalog that can be compared with those of other nodes. */
export interface DigestedCatalog {
  digest(): CatalogDigest
}

/** The digest of these records. Their order does not matter. */
export function digestOf(entries: readonly DigestEntry[]): string {
  const sorted = [...entries].sort((a, b) => compareText(a.id, b.id))
  return hash('sha256', JSON.stringify(sorted.map((entry) => [entry.id, entry.incarnation, entry.sequence])))
}

/** The first 48 bits of a digest as a number, for a metric. 48 bits fit a floating point number exactly. */
export function digestNumber(digest: string): number {
  return Number.parseInt(digest.slice(0, 12), 16)
}
