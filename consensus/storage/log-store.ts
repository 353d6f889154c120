import type { Entry, HardState, SnapshotMeta } from '../raft/types.ts'

/** The cluster and the node to which a store belongs. Written when the node joins, and when its cluster moves. */
export interface StoreIdentity {
  readonly nodeId: string
  readonly clusterId: string
  /** Which log of the cluster this is (`engines/era.ts`). Default 0. */
  readonly era?: number
}

/** A promise to take part in one attempt to found a cluster, and in no other until the proposer gives it up. */
export interface Pledge {
  readonly attempt: string
  readonly proposer: string
  readonly founders: readonly string[]
}

export interface StoredState {
  readonly identity: StoreIdentity | null
  readonly pledge: Pledge | null
  readonly hardState: HardState
  readonly snapshot: SnapshotMeta | null
  /** Without gaps. The first may be older than the snapshot, if entries were kept that it covers. */
  readonly entries: readonly Entry[]
  /** Index and term just before the first entry. */
  readonly logStart: { readonly index: number; readonly term: number }
}

/** One durable step of the protocol. Everything in it becomes durable together, or nothing does. */
export interface LogWrite {
  readonly hardState: HardState | null
  /** An entry at index i replaces everything stored at i and after it. */
  readonly entries: readonly Entry[]
  readonly sync: boolean
}

/**
 * Durable log, vote and snapshots of one Raft node. Callers make one call after another. Once a write has failed, the
 * store is unusable: a failed sync must not be repeated, because the kernel may have dropped the pages. Only after
 * `CST_DISK_FULL` can `recover` make it usable again. Every implementation must pass the conformance suite in
 * `test/consensus/storage/conformance.ts`.
 */
export interface LogStore {
  /**
   * @throws ConsensusError `CST_LOG_DAMAGED` with what is damaged and what to do, `CST_DISK_FULL`, or
   *   `CST_STORAGE_FAILED` when the store cannot be reached; then nothing is lost.
   */
  open(): Promise<StoredState>
  /** Stores a pledge; null gives it up. */
  setPledge(pledge: Pledge | null): Promise<void>
  /**
   * Makes this store part of a cluster. A founder passes the snapshot from which all founders start. A node that joins
   * passes an empty one (`snapshot.index` 0), and the leader will send it another. On a store with content, everything
   * but the pledge is replaced in one durable step.
   */
  initialise(
    identity: StoreIdentity,
    snapshot: SnapshotMeta,
    records: Iterable<Uint8Array>,
    hardState: HardState,
  ): Promise<void>
  write(write: LogWrite): Promise<void>
  /**
   * Stores a snapshot of this node's own state, and then removes the entries up to `compactTo` (at most `meta.index`)
   * and older snapshots.
   */
  saveSnapshot(meta: SnapshotMeta, records: Iterable<Uint8Array>, compactTo: number): Promise<void>
  /** Stores a snapshot received from the leader, and removes the whole log. */
  installSnapshot(meta: SnapshotMeta, records: Iterable<Uint8Array>, hardState: HardState): Promise<void>
  /**
   * The current snapshot; null if there is none. A newer one that is saved while its records are read does not show in
   * them.
   */
  readSnapshot(): { readonly meta: SnapshotMeta; readonly records: AsyncIterable<Uint8Array> } | null
  /**
   * Makes the store usable again after a call has failed with `CST_DISK_FULL`. No other call may be under way. Reads
   * everything from the disk again, which makes what was acknowledged durable once more, so that the failed call may be
   * repeated.
   * @throws `CST_DISK_FULL` while there is no room, `CST_LOG_DAMAGED` if something acknowledged is missing.
   */
  recover(): Promise<void>
  close(): Promise<void>
}
