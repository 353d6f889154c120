import { ChangeList, type Changes } from './changes.ts'
import { CodecError, decodeRecord, encodeRecord } from './codec.ts'
import { Deduplication, type OriginRecord } from './deduplication.ts'
import { Draft } from './draft.ts'
import {
  deleteKey,
  isSame,
  type KeyStore,
  type LockRules,
  lockKey,
  setKey,
  unlockKey,
} from './key-operations.ts'
import { type KeyRange, keyAfter, rangeOf } from './key-range.ts'
import { KeyValueTable, type Marks } from './key-value.ts'
import { isAddedByRestore, isLeftOutOfBackup } from './keys.ts'
import { RecentChanges } from './recent-changes.ts'
import { gapsBetween, inKeyOrder, RestoreStaging, type StagingHead } from './restore.ts'
import { sessionBytes } from './size.ts'
import type { Tombstone } from './tombstones.ts'
import { evaluateTransaction, readTransaction } from './transaction.ts'
import type {
  ByteKey,
  ChangePosition,
  Command,
  CommandResult,
  KeyRecord,
  KvEntry,
  KvOperation,
  LogRecord,
  Seal,
  Session,
  StateView,
  StoreSize,
  TransactionOutcome,
} from './types.ts'
import { SEALED } from './types.ts'

/** The result of an entry, and what it has changed. */
export interface Applied {
  readonly result: CommandResult
  readonly changes: Changes
}

type SnapshotRecord =
  | {
      readonly kind: 'head'
      readonly appliedIndex: number
      readonly lastAt: number
      readonly sessionsIndex: number
      readonly seal?: Seal
    }
  | { readonly kind: 'kv'; readonly entry: KvEntry }
  | { readonly kind: 'tombstones'; readonly tombstones: readonly Tombstone[] }
  | { readonly kind: 'marks'; readonly marks: Marks }
  | { readonly kind: 'session'; readonly session: Session }
  | { readonly kind: 'lockDelay'; readonly key: ByteKey; readonly until: number }
  | { readonly kind: 'origin'; readonly origin: OriginRecord }
  /** A full restore has a kind of its own, so that 0.1.0 refuses the snapshot. */
  | { readonly kind: 'restore' | 'fullRestore'; readonly head: StagingHead }
  | { readonly kind: 'restorePart'; readonly records: readonly KeyRecord[] }
  | { readonly kind: 'end'; readonly records: number }

/**
 * The replicated state: keys, sessions and locks, with the semantics of Consul's KV and session API. It is
 * deterministic: the same log gives the same state on every node. The only time it knows is the one that the leader
 * stamped on the entry.
 */
export class StateMachine implements StateView {
  appliedIndex = 0
  sessionsIndex = 1
  seal: Seal | null = null
  #kv = new KeyValueTable()
  readonly #sessions = new Map<string, Session>()
  #sessionBytes = 0
  /** Log time until which a key may not be locked again. */
  readonly #lockDelays = new Map<ByteKey, number>()
  readonly #deduplication = new Deduplication()
  readonly #staging = new RestoreStaging()
  readonly #recent = new RecentChanges()
  #lastAt = 0
  /** Index of the entry that is being applied. */
  #index = 0
  #changed = new ChangeList()

  get size(): StoreSize {
    const { keys, bytes } = this.#kv.size
    return { keys, bytes: bytes + this.#sessionBytes }
  }

  /** Bytes of a restore under way. They are in a snapshot, but not in `size`. */
  get stagedBytes(): number {
    return this.#staging.bytes
  }

  kvGet(key: ByteKey): KvEntry | undefined {
    return this.#kv.get(key)
  }

  kvList(prefix: ByteKey): KvEntry[] {
    return this.#kv.list(prefix)
  }

  kvCount(prefix: ByteKey): number {
    return this.#kv.count(prefix)
  }

  kvFirstFrom(key: ByteKey): ByteKey | undefined {
    return this.#kv.firstFrom(key)
  }

  kvFrozen(): Iterable<KvEntry> {
    return this.#kv.freeze().records()
  }

  kvPrefixIndex(prefix: ByteKey): number {
    return this.#kv.prefixIndex(prefix)
  }

  kvChanges(after: ChangePosition, prefix: ByteKey, limit: number): ReturnType<StateView['kvChanges']> {
    if (after.index > this.appliedIndex) return null
    const known = this.#recent.after(after, prefix, limit)
    if (known !== null) return known
    // Forgotten changes do not matter if none of them was below the prefix.
    const changedAt = this.#kv.lastChange(prefix)
    const isMissed = after.ordinal === null ? changedAt > after.index : changedAt >= after.index
    return isMissed ? null : { changes: [], position: { index: this.appliedIndex, ordinal: null } }
  }

  readTransaction(operations: readonly KvOperation[]): TransactionOutcome {
    return readTransaction(this, operations)
  }

  /** Log time: the largest stamp of any applied entry, in milliseconds from an arbitrary moment. */
  get logTime(): number {
    return this.#lastAt
  }

  lockDelayLeftMs(key: ByteKey): number {
    return Math.max(0, (this.#lockDelays.get(key) ?? 0) - this.#lastAt)
  }

  /** The keys with a TTL. */
  *expiringKeys(): Generator<KvEntry> {
    for (const key of this.#kv.expiring()) {
      const entry = this.#kv.get(key)
      if (entry !== undefined) yield entry
    }
  }

  session(id: string): Session | undefined {
    return this.#sessions.get(id)
  }

  lockedKeys(session: string): ByteKey[] {
    return this.#kv.heldBy(session)
  }

  sessions(): Session[] {
    return [...this.#sessions.values()]
  }

  /** Applies a log entry without a command (the first entry of a new leader, or a configuration change). */
  skip(index: number): void {
    this.appliedIndex = index
  }

  /** As `skip`, for a takeover. Readers may have seen changes that it undoes, so all prefixes and the sessions count as changed. */
  restartAt(index: number): void {
    this.skip(index)
    this.sessionsIndex = index
    this.#kv.forgetHistory(index)
    this.#recent.reset(index)
  }

  /** Applies one command. A repeated one (same origin and sequence) gets the answer of the first. */
  apply(index: number, record: LogRecord): Applied {
    this.appliedIndex = index
    const { origin, sequence, acknowledged, command } = record
    const known = this.#deduplication.find(origin, sequence)
    if (known !== undefined) return { result: known, changes: this.#changes() }
    if (this.#deduplication.isSettled(origin, sequence)) {
      return { result: { index, ok: false, error: 'repeated proposal' }, changes: this.#changes() }
    }
    if (this.seal !== null) return { result: { index, ok: false, error: SEALED }, changes: this.#changes() }
    // The stamp of a new leader may be behind, but log time never goes back.
    this.#lastAt = Math.max(this.#lastAt, record.at)
    this.#staging.expire(this.#lastAt)
    this.#index = index
    const outcome = this.#execute(command)
    const result: CommandResult =
      typeof outcome === 'object'
        ? { index, ok: outcome.errors.length === 0, transaction: outcome }
        : typeof outcome === 'boolean'
          ? { index, ok: outcome }
          : { index, ok: false, error: outcome }
    this.#deduplication.record(origin, sequence, acknowledged, result)
    if (this.#changed.ranges.length > 0) this.#recent.reset(index)
    else this.#recent.add(index, this.#changed.keys, (key) => this.#kv.get(key))
    return { result, changes: this.#changes() }
  }

  /** Hands the changes over. They are not kept, because they may hold all that was deleted. */
  #changes(): Changes {
    const changes = this.#changed
    this.#changed = new ChangeList()
    return changes
  }

  #execute(command: Command): boolean | string | TransactionOutcome {
    const index = this.#index
    switch (command.type) {
      case 'kv.set': {
        const { key, value, flags, cas, ttlMs } = command
        return setKey(this.#store, { index, key, value, flags }, { cas, ttlMs })
      }
      case 'kv.acquire': {
        const outcome = lockKey(this.#store, this.#rules, { ...command, index }, command.session)
        return typeof outcome === 'object' ? outcome.error : outcome === 'locked'
      }
      case 'kv.release': {
        const done = unlockKey(this.#store, { ...command, index }, command.session)
        return typeof done === 'object' ? done.error : done
      }
      case 'kv.delete':
        return deleteKey(this.#store, command.key, command.cas)
      case 'kv.deleteTree':
        this.#removeAll(index, rangeOf(command.prefix))
        return true
      case 'kv.expire':
        return this.#expire(command.key, command.renewIndex)
      case 'kv.txn':
        return this.#transact(command.operations)
      case 'session.create':
        return this.#createSession(index, { ...command.session, createIndex: index, modifyIndex: index })
      case 'session.destroy':
        this.#destroySession(index, command.id)
        return true
      case 'log.seal':
        this.seal = { index, members: command.members, term: command.term }
        // No session can be renewed in this log any more.
        this.#changed.sessions = true
        return true
      case 'restore.begin':
      case 'restore.beginFull':
        return this.#staging.begin(command.id, this.#lastAt, command.type === 'restore.beginFull')
      case 'restore.part':
        return this.#staging.add(command.id, command.part, command.records, this.#lastAt)
      case 'restore.commit': {
        const { isFull } = this.#staging
        const keys = this.#staging.take(command.id, command.parts, command.crc)
        return typeof keys === 'string' ? keys : this.#replaceKeys(index, keys, isFull)
      }
      default:
        return `unknown command ${(command as { type: string }).type}`
    }
  }

  readonly #store: KeyStore = {
    get: (key) => this.#kv.get(key),
    put: (entry) => this.#put(entry),
    remove: (key) => this.#remove(this.#index, key),
  }

  readonly #rules: LockRules = {
    hasSession: (id) => this.#sessions.has(id),
    isDelayed: (key) => (this.#lockDelays.get(key) ?? 0) > this.#lastAt,
  }

  #put(entry: KvEntry): void {
    const before = this.#kv.get(entry.key)
    // A write that changes nothing does not raise the index, so it wakes no watcher.
    if (before !== undefined && isSame(before, entry)) {
      if (entry.ttl !== undefined) this.#kv.touch({ ...before, ttl: entry.ttl })
      return
    }
    this.#replace(entry)
  }

  #replace(entry: KvEntry): void {
    this.#kv.put(entry)
    this.#changed.keys.push(entry.key)
  }

  #remove(index: number, key: ByteKey): void {
    this.#removeAll(index, [key, keyAfter(key)])
  }

  #removeAll(index: number, range: KeyRange): void {
    this.#changed.addDeleted(this.#kv.remove(range, index))
  }

  #expire(key: ByteKey, renewIndex: number): boolean {
    if (this.#kv.get(key)?.ttl?.renewIndex !== renewIndex) return false
    this.#remove(this.#index, key)
    return true
  }

  #transact(operations: readonly KvOperation[]): TransactionOutcome {
    const draft = new Draft(this)
    const outcome = evaluateTransaction(draft, this.#rules, this.#index, operations)
    if (outcome.errors.length === 0) {
      draft.commit({
        replace: (entry) => this.#replace(entry),
        remove: (range) => this.#removeAll(this.#index, range),
      })
    }
    return outcome
  }

  #createSession(index: number, session: Session): boolean | string {
    if (this.#sessions.has(session.id)) return `session "${session.id}" exists`
    this.#sessionBytes += sessionBytes(session)
    this.#sessions.set(session.id, session)
    this.sessionsIndex = index
    this.#changed.sessions = true
    return true
  }

  #destroySession(index: number, id: string): void {
    const session = this.#sessions.get(id)
    if (session === undefined) return
    for (const key of this.#kv.heldBy(id)) {
      const entry = this.#kv.get(key)
      if (entry === undefined) continue
      if (session.behavior === 'delete') this.#remove(index, key)
      else this.#put({ ...entry, session: null, modifyIndex: index })
      if (session.lockDelayMs > 0) this.#lockDelays.set(key, this.#lastAt + session.lockDelayMs)
    }
    this.#sessionBytes -= sessionBytes(session)
    this.#sessions.delete(id)
    for (const [key, until] of this.#lockDelays) if (until <= this.#lastAt) this.#lockDelays.delete(key)
    this.sessionsIndex = index
    this.#changed.sessions = true
  }

  /**
   * Replaces keys, values and flags by those of a backup. Locks stay as they are: a locked key keeps its holder, and
   * keeps its value if the backup lacks the key. So does a key with a TTL. Leases and cordons are left alone.
   */
  #replaceKeys(index: number, records: readonly KeyRecord[], isFull: boolean): true {
    const sorted = inKeyOrder(records)
    const staying = sorted
      .map(({ key }) => key)
      .concat(
        this.#kv.expiring(),
        this.#kv.locked(),
        this.#kv
          .list('constellation/')
          .map(({ key }) => key)
          .filter(isLeftOutOfBackup),
      )
    for (const gap of gapsBetween(staying.sort(), this)) this.#removeAll(index, gap)
    // Watchers count the changes of an entry, so these must come in the order that 0.1.0 gives them.
    const writes = isFull ? sorted : new Map(records.map((record) => [record.key, record])).values()
    for (const { key, value, flags, ttlMs } of writes) {
      const write = { index, key, value, flags }
      if (!isLeftOutOfBackup(key)) setKey(this.#store, write, isFull ? { ttlMs } : {})
      else if (isFull && isAddedByRestore(key)) setKey(this.#store, write, { cas: 0 })
    }
    return true
  }

  /** The whole present state in records. Later changes do not show in them, so they can be written without haste. */
  snapshot(): Generator<Uint8Array> {
    const kv = this.#kv.freeze()
    const sessions = [...this.#sessions.values()]
    const lockDelays = [...this.#lockDelays]
    const origins = this.#deduplication.records()
    const { appliedIndex, sessionsIndex, seal } = this
    const lastAt = this.#lastAt
    const staging = this.#staging.freeze()
    const { isFull } = this.#staging
    function* records(): Generator<SnapshotRecord> {
      yield { kind: 'head', appliedIndex, lastAt, sessionsIndex, ...(seal === null ? {} : { seal }) }
      for (const session of sessions) yield { kind: 'session', session }
      for (const entry of kv.records()) yield { kind: 'kv', entry }
      for (const tombstones of kv.tombstones()) yield { kind: 'tombstones', tombstones }
      yield { kind: 'marks', marks: kv.marks() }
      for (const [key, until] of lockDelays) yield { kind: 'lockDelay', key, until }
      for (const origin of origins) yield { kind: 'origin', origin }
      if (staging === null) return
      yield { kind: isFull ? 'fullRestore' : 'restore', head: staging.head }
      for (const records of staging.parts) yield { kind: 'restorePart', records }
    }
    function* encoded(): Generator<Uint8Array> {
      let count = 0
      for (const record of records()) {
        count++
        yield encodeRecord(record)
      }
      yield encodeRecord({ kind: 'end', records: count } satisfies SnapshotRecord)
    }
    return encoded()
  }

  /** Restores the state from the records of `snapshot`. @throws CodecError if they are damaged or incomplete */
  static async restore(records: AsyncIterable<Uint8Array> | Iterable<Uint8Array>): Promise<StateMachine> {
    const state = new StateMachine()
    let count = 0
    let ended = false
    for await (const bytes of records) {
      const record = decodeRecord(bytes) as SnapshotRecord
      if (ended) throw new CodecError('snapshot goes on behind its end')
      if (record.kind === 'end') {
        if (record.records !== count)
          throw new CodecError(`snapshot has ${count} of ${record.records} records`)
        ended = true
        continue
      }
      count++
      state.#restoreRecord(record)
    }
    if (!ended) throw new CodecError('snapshot is cut short')
    state.#recent.reset(state.appliedIndex)
    return state
  }

  #restoreRecord(record: SnapshotRecord): void {
    switch (record.kind) {
      case 'head':
        this.appliedIndex = record.appliedIndex
        this.sessionsIndex = record.sessionsIndex
        this.#lastAt = record.lastAt
        this.seal = record.seal ?? null
        break
      case 'session':
        this.#sessionBytes += sessionBytes(record.session)
        this.#sessions.set(record.session.id, record.session)
        break
      case 'kv':
        this.#kv.put(record.entry)
        break
      case 'tombstones':
        this.#kv.restoreTombstones(record.tombstones)
        break
      case 'marks':
        this.#kv.restoreMarks(record.marks)
        break
      case 'lockDelay':
        this.#lockDelays.set(record.key, record.until)
        break
      case 'origin':
        this.#deduplication.restore(record.origin)
        break
      case 'restore':
      case 'fullRestore':
        this.#staging.restoreHead(record.head, record.kind === 'fullRestore')
        break
      case 'restorePart':
        this.#staging.restorePart(record.records)
        break
      default:
        throw new CodecError('snapshot holds a record of an unknown kind')
    }
  }
}
