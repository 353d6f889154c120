import { hash } from 'node:crypto'
import type { Mesh } from '../mesh/types.ts'
import { EntryTree } from './entry-tree.ts'
import { type Stamp, signStamp } from './stamp.ts'
import type { HealthCheck, NodeRecord, ServiceInstance } from './types.ts'

/** An entry of a record and its text as written by the owner. Fields that this version does not know are only in the text. */
export interface EntryWithText<T> {
  readonly entry: T
  readonly text: string
}

/** A record with the stamp of its owner, and everything needed to pass it on unchanged. */
export interface SealedNodeRecord {
  readonly record: NodeRecord
  readonly stamp: Stamp
  /** Name, address, meta and facts of the node as its owner wrote them, also the fields that this version does not know. */
  readonly head: string
  readonly tree: EntryTree
  /** Size of the texts of its services and checks. */
  readonly bytes: number
}

type Kind = 'service' | 'check'
type Entry = ServiceInstance | HealthCheck

interface SealedEntry {
  readonly text: string
  /** SHA-256 in hex of the kind and the text. */
  readonly hash: string
  readonly bytes: number
}

/** A sealed record without its stamp. */
export type SealedContent = Omit<SealedNodeRecord, 'stamp'>

/**
 * Caches the texts and hashes of entries. An unchanged entry is the same object in the next record, so each is serialized and
 * hashed once, and forgotten together with the last record that contains it.
 */
export class EntrySeals {
  readonly #sealed = new WeakMap<Entry, SealedEntry>()

  service(entry: ServiceInstance): SealedEntry {
    return this.#of('service', entry)
  }

  check(entry: HealthCheck): SealedEntry {
    return this.#of('check', entry)
  }

  /** Stores the original texts of received entries. */
  keep(
    services: readonly EntryWithText<ServiceInstance>[],
    checks: readonly EntryWithText<HealthCheck>[],
  ): void {
    for (const { entry, text } of services) this.#sealed.set(entry, sealed('service', text))
    for (const { entry, text } of checks) this.#sealed.set(entry, sealed('check', text))
  }

  #of(kind: Kind, entry: Entry): SealedEntry {
    const known = this.#sealed.get(entry)
    if (known) return known
    const made = sealed(kind, JSON.stringify(entry))
    this.#sealed.set(entry, made)
    return made
  }
}

function sealed(kind: Kind, text: string): SealedEntry {
  return { text, hash: hash('sha256', `${kind} ${text}`), bytes: Buffer.byteLength(text) + 1 }
}

/** Computes the content of a record from scratch. */
export function contentOf(record: NodeRecord, head: string, seals: EntrySeals): SealedContent {
  const entries = [
    ...[...record.services.values()].map((entry) => seals.service(entry)),
    ...[...record.checks.values()].map((entry) => seals.check(entry)),
  ]
  return {
    record,
    head,
    tree: EntryTree.empty.with([], hashesOf(entries)),
    bytes: bytesOf(entries),
  }
}

/** Computes the content of a later record with the same head, from the changed entries alone. */
export function nextContent(before: SealedContent, record: NodeRecord, seals: EntrySeals): SealedContent {
  const removed: SealedEntry[] = []
  const added: SealedEntry[] = []
  const compare = <T extends Entry>(
    old: ReadonlyMap<string, T>,
    now: ReadonlyMap<string, T>,
    seal: (entry: T) => SealedEntry,
  ): void => {
    for (const [id, entry] of old) if (now.get(id) !== entry) removed.push(seal(entry))
    for (const [id, entry] of now) if (old.get(id) !== entry) added.push(seal(entry))
  }
  compare(before.record.services, record.services, (entry) => seals.service(entry))
  compare(before.record.checks, record.checks, (entry) => seals.check(entry))
  return {
    record,
    head: before.head,
    tree: before.tree.with(hashesOf(removed), hashesOf(added)),
    bytes: before.bytes - bytesOf(removed) + bytesOf(added),
  }
}

function hashesOf(entries: readonly SealedEntry[]): string[] {
  return entries.map((entry) => entry.hash)
}

function bytesOf(entries: readonly SealedEntry[]): number {
  return entries.reduce((sum, { bytes }) => sum + bytes, 0)
}

/** Computes the digest of a record from the texts of a message, before they are parsed. */
export function digestOfTexts(head: string, services: readonly string[], checks: readonly string[]): string {
  const entries = [
    ...services.map((text) => sealed('service', text)),
    ...checks.map((text) => sealed('check', text)),
  ]
  return digestOfContent({ head, tree: EntryTree.empty.with([], hashesOf(entries)) })
}

/** The digest that a stamp signs: one hash over the head and all entries. */
export function digestOfContent({ head, tree }: Pick<SealedContent, 'head' | 'tree'>): string {
  return hash('sha256', `${hash('sha256', head)} ${tree.root}`)
}

/** Signs a record of this node. `before`: an earlier sealed one, whose unchanged parts are reused. */
export function sealRecord(
  mesh: Pick<Mesh, 'id' | 'sign'>,
  record: NodeRecord,
  seals: EntrySeals,
  before?: SealedNodeRecord,
): SealedNodeRecord {
  const { name, address, meta, facts, version } = record
  const head = JSON.stringify({ name, address, meta, facts })
  const content = before?.head === head ? nextContent(before, record, seals) : contentOf(record, head, seals)
  return Object.freeze({ ...content, stamp: signStamp(mesh, version, digestOfContent(content)) })
}
