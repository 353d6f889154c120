import type { LogRecord } from '../state/types.ts'
import type { Keyspace } from './keyspace.ts'

/*
 * The keys below the prefix:
 *   log/ERA-GENERATION/ID             one entry or one batch, never overwritten; its revision is its place in the log
 *   log/head                          written with every entry: its revision is the newest, its version counts them
 *   snapshot                          names the chunks of the newest snapshot
 *   chunks/ERA-GENERATION/ID/NUMBER   a part of a snapshot
 *   founders                          the nodes that may enter the log although no peer is in it
 *   probe                             written before a move, to see that all nodes mean the same etcd
 */
export const HEAD = 'log/head'
export const SNAPSHOT = 'snapshot'
export const FOUNDERS = 'founders'
export const PROBE = 'probe'

/** A stretch of the log that is removed as a whole. */
export interface Generation {
  readonly clusterId: string
  readonly era: number
  readonly generation: number
}

/** A place in the log. `count`: the version of the head there, which shows whether an entry is missing. */
export interface Position extends Generation {
  readonly revision: number
  readonly count: number
}

/** What the log says about the agents. */
export interface Group {
  readonly members: readonly string[]
  readonly term: number
  /** The node that acts, and which start of it; '' if none does. */
  readonly leader: string
  readonly run: string
  /** The index at which the leader last answered a doubt. */
  readonly stoodAt: number
  /** Whether batches may be written. Undefined if this log has never allowed them. */
  readonly takesBatches?: boolean
  /** While it takes batches: no later entry may have changed the access rules. */
  readonly rulesIndex?: number
}

/** The term of a command with a `rulesIndex`. Releases that cannot check that index thus take the command as void. */
export const NO_TERM = -1

/** An entry of the log. One that names a term is void in any other term. */
export type EtcdEntry = { readonly term?: number } & (
  | { readonly kind: 'join' | 'remove'; readonly node: string }
  /** With `rulesIndex`, that of its `RulesGuard`, it is void unless the log takes batches and has no newer rules. */
  | { readonly kind: 'command'; readonly record: LogRecord; readonly rulesIndex?: number }
  /** A node that reaches `reach` members does not reach the leader. */
  | { readonly kind: 'doubt'; readonly reach: number }
  | { readonly kind: 'stand' }
  /** Begins the next term. With `doubtedAt`, an index, it is void if the leader has stood since. */
  | { readonly kind: 'lead'; readonly node: string; readonly run: string; readonly doubtedAt?: number }
  /** Releases without batches stop at this entry. */
  | { readonly kind: 'allowBatches' }
  /** The last entry of its generation. The next one has no batches, unless it `keepsBatches`. */
  | { readonly kind: 'cut'; readonly keepsBatches?: boolean }
)

/** Several encoded commands in one key. They get consecutive indexes, so the indexes of the log run ahead of etcd's revisions. */
export interface Batch {
  readonly kind: 'batch'
  readonly entries: readonly Uint8Array[]
}

/** A number as a part of a key, which sorts as numbers do. */
export function sortable(number: number): string {
  return String(number).padStart(9, '0')
}

export function folderOf(root: 'log' | 'chunks', { era, generation }: Generation): string {
  return `${root}/${sortable(era)}-${sortable(generation)}`
}

export function headValue({ clusterId, era, generation }: Generation): string {
  return `${clusterId} ${era} ${generation}`
}

/** The end of the log, and the revision of the whole store; null if there is no log. @throws Error */
export async function readHead(keys: Keyspace): Promise<(Position & { readonly readAt: number }) | null> {
  const { found, revision: readAt } = await keys.get(HEAD)
  if (found === undefined) return null
  const [, clusterId, era, generation] = /^(\S+) (\d+) (\d+)$/.exec(Buffer.from(found.value).toString()) ?? []
  if (clusterId === undefined) throw foreignLog(keys)
  const { revision, version: count } = found
  return { clusterId, era: Number(era), generation: Number(generation), revision, count, readAt }
}

export function foreignLog({ prefix }: Keyspace): Error {
  return new Error(`"${prefix}" holds the log of another cluster; give each cluster its own etcd.prefix`)
}
