/**
 * A key as a byte string: one UTF-16 code unit (0–255) per byte. JavaScript's string order is then the bytewise order
 * of Consul, and any byte string is a key. Convert with `bytesToKey`/`keyToBytes` in `keys.ts`.
 */
export type ByteKey = string

/** One key of the KV store (Consul's KVPair). Indexes are Raft log indexes. */
export interface KvEntry {
  readonly key: ByteKey
  readonly value: Uint8Array
  /** Any number from 0 to 2^64−1 that the client chooses. */
  readonly flags: bigint
  /** How often the key was locked. */
  readonly lockIndex: number
  /** Id of the session that holds the lock, or null. */
  readonly session: string | null
  readonly createIndex: number
  readonly modifyIndex: number
  /** Set on a key that expires unless it is written again in time. */
  readonly ttl?: {
    readonly ms: number
    /** Log index of the write that last gave it its full time. */
    readonly renewIndex: number
  }
}

/** One key changed by one log entry. */
export interface KvChange {
  readonly index: number
  /** Number of the change within that entry, from 1; null for the last one, which completes the entry. */
  readonly ordinal: number | null
  readonly key: ByteKey
  /** The entry after the change; null = deleted. */
  readonly entry: KvEntry | null
}

/**
 * How far a reader has followed the changes of keys: up to one of them, or (`ordinal` null) to the end of a log entry.
 */
export interface ChangePosition {
  readonly index: number
  readonly ordinal: number | null
}

/** A key in a backup, without indexes and locks, which mean something only in their own log. */
export interface KeyRecord extends Pick<KvEntry, 'key' | 'value' | 'flags'> {
  /** A restore gives the key this whole time again. */
  readonly ttlMs?: number
}

/** What happens to the keys that a session holds when it ends: they are unlocked, or deleted. */
export type SessionBehavior = 'release' | 'delete'

/** The part of a session its creator chooses. */
export interface SessionSpec {
  /** UUID v4, chosen by the proposer so that every replica has the same one. */
  readonly id: string
  readonly name: string
  /** Name of the node the session belongs to. */
  readonly node: string
  readonly behavior: SessionBehavior
  /** How long nobody may lock the keys that the session held after it has ended. */
  readonly lockDelayMs: number
  /** Time to live as the creator wrote it ("15.0s"); "" for none. */
  readonly ttl: string
  /**
   * The leader ends the session when it was not renewed for this long; 0 = never. It includes the factor for the API
   * (×2 for /v1, ×1 for leases).
   */
  readonly expiresAfterMs: number
  readonly nodeChecks: readonly string[]
  readonly serviceChecks: readonly { readonly id: string; readonly namespace: string }[] | null
}

export interface Session extends SessionSpec {
  readonly createIndex: number
  readonly modifyIndex: number
}

/** A write. All times and ids are in it, or in the log entry that carries it, and never chosen while it is applied. */
export type Command =
  | {
      readonly type: 'kv.set'
      readonly key: ByteKey
      readonly value: Uint8Array
      readonly flags: bigint
      readonly cas?: number
      /** The key expires unless it is written again with a TTL within this time. */
      readonly ttlMs?: number
    }
  | {
      readonly type: 'kv.acquire'
      readonly key: ByteKey
      readonly value: Uint8Array
      readonly flags: bigint
      readonly session: string
    }
  | {
      readonly type: 'kv.release'
      readonly key: ByteKey
      readonly value: Uint8Array
      readonly flags: bigint
      readonly session: string
    }
  | { readonly type: 'kv.delete'; readonly key: ByteKey; readonly cas?: number }
  | { readonly type: 'kv.deleteTree'; readonly prefix: ByteKey }
  /** Deletes an expired key, unless it was written again after `renewIndex`. */
  | { readonly type: 'kv.expire'; readonly key: ByteKey; readonly renewIndex: number }
  /** All of them or none. */
  | { readonly type: 'kv.txn'; readonly operations: readonly KvOperation[] }
  | { readonly type: 'session.create'; readonly session: SessionSpec }
  | { readonly type: 'session.destroy'; readonly id: string }
  /** Begins to restore a backup. Its keys are staged until `restore.commit`, which replaces all keys at once. */
  | { readonly type: 'restore.begin'; readonly id: string }
  /** The same for a full restore (`needsFullRestore`), which has no bound on its size. 0.1.0 does not know this command. */
  | { readonly type: 'restore.beginFull'; readonly id: string }
  /** `part` counts from 0. */
  | {
      readonly type: 'restore.part'
      readonly id: string
      readonly part: number
      readonly records: readonly KeyRecord[]
    }
  /** `crc`: `restoreCrc` over all parts. */
  | { readonly type: 'restore.commit'; readonly id: string; readonly parts: number; readonly crc: number }
  /** Ends this log, because the cluster moves to another engine. Older releases do not know this command. */
  | ({ readonly type: 'log.seal' } & Omit<Seal, 'index'>)

/** The end of a log: no command after `index` has an effect. `members` begin the next log, in a term after `term`. */
export interface Seal {
  readonly index: number
  readonly members: readonly string[]
  readonly term: number
}

/** The error in the result of a command that came after the seal. */
export const SEALED = 'the log is sealed'

/**
 * One operation of a transaction, with the verbs of Consul's transaction API. For `get-tree` and `delete-tree`, `key`
 * is a prefix.
 */
export type KvOperation =
  | {
      readonly verb: 'set'
      readonly key: ByteKey
      readonly value: Uint8Array
      readonly flags: bigint
    }
  | {
      readonly verb: 'cas'
      readonly key: ByteKey
      readonly value: Uint8Array
      readonly flags: bigint
      readonly index: number
    }
  | {
      readonly verb: 'lock' | 'unlock'
      readonly key: ByteKey
      readonly value: Uint8Array
      readonly flags: bigint
      readonly session: string
    }
  | { readonly verb: 'check-index' | 'delete-cas'; readonly key: ByteKey; readonly index: number }
  | { readonly verb: 'check-session'; readonly key: ByteKey; readonly session: string }
  | {
      readonly verb: 'get' | 'get-or-empty' | 'get-tree' | 'check-not-exists' | 'delete' | 'delete-tree'
      readonly key: ByteKey
    }

/** The outcome of a transaction: results if it was carried out, errors if not. */
export interface TransactionOutcome {
  /** Entries in the order of the operations, without their value where the client has it. */
  readonly results: readonly KvEntry[]
  /** The operations that failed, counted from 0. Empty if the transaction was carried out. */
  readonly errors: readonly { readonly operation: number; readonly what: string }[]
}

/** The result of applying a command, the same on every replica. */
export interface CommandResult {
  /** Log index of the entry that carried the command. */
  readonly index: number
  /** False for a failed compare-and-set or lock: the command was applied and changed nothing. */
  readonly ok: boolean
  /** Set when the command was refused as invalid, with the text clients match on, e.g. `invalid session "…"`. */
  readonly error?: string
  /** Set for a transaction. */
  readonly transaction?: TransactionOutcome
}

/** How much the store holds. `bytes` counts keys, values and sessions (`size.ts`). */
export interface StoreSize {
  readonly keys: number
  readonly bytes: number
}

/** Read-only view of the replicated state. Valid until the caller yields to the event loop. */
export interface StateView {
  /** Index of the last applied log entry. */
  readonly appliedIndex: number
  readonly size: StoreSize
  kvGet(key: ByteKey): KvEntry | undefined
  /** Entries whose key starts with `prefix`, in bytewise order. */
  kvList(prefix: ByteKey): KvEntry[]
  /** How many keys start with `prefix`. It does not look at each. */
  kvCount(prefix: ByteKey): number
  /** The first key that is not less than this one. */
  kvFirstFrom(key: ByteKey): ByteKey | undefined
  /** All entries as they are now, in bytewise order. Unlike the view, they stay valid while the caller yields. */
  kvFrozen(): Iterable<KvEntry>
  /**
   * Index for a read of a missing key or of a prefix: the largest ModifyIndex or tombstone below `prefix`, or the index
   * of the table if there is none. At least 1.
   */
  kvPrefixIndex(prefix: ByteKey): number
  /**
   * Up to `limit` changes below `prefix` after a position, one for each key and log entry, and the position to continue
   * from. Null if this copy no longer knows all of them.
   */
  kvChanges(
    after: ChangePosition,
    prefix: ByteKey,
    limit: number,
  ): { readonly changes: readonly KvChange[]; readonly position: ChangePosition } | null
  /** Evaluates a transaction that writes nothing. */
  readTransaction(operations: readonly KvOperation[]): TransactionOutcome
  session(id: string): Session | undefined
  sessions(): Session[]
  /** The keys that a session holds, in bytewise order. */
  lockedKeys(session: string): ByteKey[]
  /** The milliseconds of a key's lock delay that were left at the last applied entry; 0 if it has none. */
  lockDelayLeftMs(key: ByteKey): number
  /** Index of the last change of the sessions table. At least 1. */
  readonly sessionsIndex: number
}

/** The content of a log entry: a command, and what its proposer and the leader stamped on it. */
export interface LogRecord {
  /**
   * Log time in milliseconds when the leader accepted the proposal (`LogClock`). It is the only time the state machine
   * knows.
   */
  readonly at: number
  /** The proposer: one node since one of its starts. */
  readonly origin: string
  /** Number of the proposal among those of `origin`. A repeated one is applied once (thesis §6.3). */
  readonly sequence: number
  /** The proposer has the results of all its proposals below this sequence. */
  readonly acknowledged: number
  readonly command: Command
}
