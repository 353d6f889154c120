import { hash } from 'node:crypto'
import { compareText } from '../../runtime/text.ts'
import { keyFingerprint, RING_KEYS_MAX } from '../mesh/handshake/cluster-key.ts'

/** Most removed keys that are remembered, so that a returning node does not bring them back. */
export const REMOVED_MAX = 64

/** A statement about one key. `key` is null if it was removed. */
export interface RingEntry {
  readonly fingerprint: string
  /** Of two statements about one key the higher version wins; with equal versions, the removal. */
  readonly version: number
  readonly key: Uint8Array | null
}

/**
 * The choice of the primary key. The higher version wins; with equal versions, the higher fingerprint. Version 0 is that of a
 * node which has only its key file, 1 that of the first key of a cluster, and the first choice of another key has at least 2.
 */
export interface PrimaryChoice {
  readonly fingerprint: string
  readonly version: number
  /**
   * The key itself, only set if its entry says that it was removed. That happens if a node removed it without knowing of this
   * choice. The key stays in use until another one is chosen, so that no key becomes primary that nobody chose.
   */
  readonly key?: Uint8Array
}

/**
 * The cluster keys as one node knows them: statements with versions. Rings can be merged in any order and give the same result,
 * and a node that missed a removal does not undo it.
 */
export interface Ring {
  /** Sorted by fingerprint. */
  readonly entries: readonly RingEntry[]
  readonly primary: PrimaryChoice
}

/** A key that is in use. */
interface InstalledKey extends RingEntry {
  readonly key: Uint8Array
}

/** The ring of a node that has only its key file. */
export function firstRing(key: Uint8Array): Ring {
  const fingerprint = keyFingerprint(key)
  return { entries: [{ fingerprint, version: 0, key }], primary: { fingerprint, version: 0 } }
}

/** The keys in use: the primary one, then the others, newest first. */
export function installed(ring: Ring): readonly InstalledKey[] {
  const keys = ring.entries.filter(isInstalled).sort(newestFirst)
  const { fingerprint, version, key } = ring.primary
  const kept = key === undefined ? undefined : { fingerprint, version, key }
  const primary = keys.find((entry) => entry.fingerprint === fingerprint) ?? kept
  return primary === undefined ? keys : [primary, ...keys.filter((entry) => entry !== primary)]
}

/** Fingerprint of the primary key: the chosen one, or the newest key if the chosen one is missing. */
export function primaryOf(ring: Ring): string | null {
  return installed(ring)[0]?.fingerprint ?? null
}

/** A version above everything in the ring. */
export function nextVersion(ring: Ring): number {
  return 1 + Math.max(ring.primary.version, ...ring.entries.map(({ version }) => version))
}

/**
 * Makes a ring with one statement about one key, to be merged by others. By default it does not change the primary. It always
 * includes the primary key: a node that got the choice without the key would use one that nobody chose.
 */
export function statement(ring: Ring, entry: RingEntry, primary: PrimaryChoice = ring.primary): Ring {
  const brought = ring.entries.filter((other) => other.fingerprint === primary.fingerprint)
  const others = brought.filter((other) => other.fingerprint !== entry.fingerprint)
  return withFirmChoice({ entries: [entry, ...others], primary })
}

/**
 * A changed ring with a choice of at least version 1. A new node may have any installed key in its key file, and that key would
 * else become the primary one of the whole cluster if its fingerprint is the higher one.
 */
export function withFirmChoice(ring: Ring): Ring {
  const isFirm = ring.primary.version > 0 || nextVersion(ring) === 1
  return isFirm ? ring : { ...ring, primary: { ...ring.primary, version: 1 } }
}

/** Merges two rings. Commutative, associative and idempotent as long as the bounds are not exceeded. */
export function mergeRings(a: Ring, b: Ring): Ring {
  const entries = new Map(a.entries.map((entry) => [entry.fingerprint, entry]))
  for (const entry of b.entries) {
    const known = entries.get(entry.fingerprint)
    if (known === undefined || beats(entry, known)) entries.set(entry.fingerprint, entry)
  }
  const { fingerprint, version } = choiceBeats(b.primary, a.primary) ? b.primary : a.primary
  const key = entries.get(fingerprint)?.key === null ? keyOf(fingerprint, a, b) : undefined
  const primary = key === undefined ? { fingerprint, version } : { fingerprint, version, key }
  const merged = [...entries.values()]
  if (key !== undefined) return bounded({ entries: merged, primary })
  return bounded({ entries: rescued(merged, [...a.entries, ...b.entries]), primary })
}

/** The bytes of a key, if one of the rings has it in use. */
function keyOf(fingerprint: string, ...rings: readonly Ring[]): Uint8Array | undefined {
  for (const ring of rings) {
    const found = installed(ring).find((entry) => entry.fingerprint === fingerprint)
    if (found !== undefined) return found.key
  }
  return undefined
}

function isInstalled(entry: RingEntry): entry is InstalledKey {
  return entry.key !== null
}

/** A short text that identifies the content of a ring without revealing the keys. */
export function ringDigest({ entries, primary }: Ring): string {
  const said = entries.map(({ fingerprint, version, key }) => [fingerprint, version, key !== null])
  return hash('sha256', JSON.stringify([said, primary.fingerprint, primary.version]), 'hex').slice(0, 32)
}

/** Whether the ring was never changed and has only the key of the key file. */
export function isUntouched(ring: Ring): boolean {
  return ring.entries.length === 1 && nextVersion(ring) === 1
}

function beats(one: RingEntry, other: RingEntry): boolean {
  return one.version > other.version || (one.version === other.version && one.key === null)
}

function choiceBeats(one: PrimaryChoice, other: PrimaryChoice): boolean {
  return one.version > other.version || (one.version === other.version && one.fingerprint > other.fingerprint)
}

function newestFirst(a: RingEntry, b: RingEntry): number {
  return b.version - a.version || (a.fingerprint < b.fingerprint ? 1 : -1)
}

/**
 * If two halves of a cluster each removed the other's key, no key would be left. Then the newest key that either half still had is
 * kept: a surplus key can be removed later, but a cluster without a key is lost.
 */
function rescued(merged: readonly RingEntry[], all: readonly RingEntry[]): readonly RingEntry[] {
  if (merged.some(({ key }) => key !== null)) return merged
  const best = all.filter(({ key }) => key !== null).sort(newestFirst)[0]
  if (best === undefined) return merged
  const version = 1 + Math.max(...merged.map((entry) => entry.version))
  return merged.map((entry) => (entry.fingerprint === best.fingerprint ? { ...best, version } : entry))
}

function bounded({ entries, primary }: Ring): Ring {
  const kept = installed({ entries, primary })
    .slice(0, RING_KEYS_MAX)
    .filter((entry) => entries.includes(entry))
  const removed = entries
    .filter(({ key }) => key === null)
    .sort(newestFirst)
    .slice(0, REMOVED_MAX)
  const sorted = [...kept, ...removed].sort((a, b) => compareText(a.fingerprint, b.fingerprint))
  return { entries: sorted, primary }
}
