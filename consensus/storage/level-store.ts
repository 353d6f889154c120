import { crc32 } from 'node:zlib'
import { ClassicLevel } from 'classic-level'
import { ConsensusError } from '../errors.ts'
import type { Entry, HardState, SnapshotMeta } from '../raft/types.ts'
import { isBinaryRecord } from '../state/binary-record.ts'
import { CodecError } from '../state/codec.ts'
import { asJsonEntry } from '../state/json-entries.ts'
import { databaseDamage } from './database-check.ts'
import { cannotOpen, cannotWrite, levelError } from './level-errors.ts'
import { checksum, json, KEY, logKey, snapshotKey, text } from './level-keys.ts'
import { encodeRecords, entriesOfRecord } from './log-records.ts'
import type { LogStore, LogWrite, Pledge, StoredState, StoreIdentity } from './log-store.ts'

/** The format of a log whose entries are all JSON. */
export const FORMAT = '3'
/** The log has it from its first binary record until it is closed. An older release refuses it. */
export const BINARY_FORMAT = '4'
/** A longer log keeps its binary records when it is closed, because one batch must replace them all. */
const REWRITE_MAX = { entries: 65_536, bytes: 64 << 20 }
/** It had no runs of entries, and is otherwise the same. */
export const EARLIER_FORMAT = '2'
/** Approximate size of a batch of snapshot records, so that appends do not wait for one large write. */
const SNAPSHOT_BATCH_BYTES = 1 << 20
/** The most records that one change writes for a snapshot or removes after it, for the same reason. */
const BATCH_RECORDS = 2048

type BatchOperation = { type: 'put'; key: Uint8Array; value: Uint8Array } | { type: 'del'; key: Uint8Array }
type KeyRange = { gte: Uint8Array } & ({ lt: Uint8Array } | { lte: Uint8Array })
type Database = ClassicLevel<Uint8Array, Uint8Array>

interface StoredSnapshot {
  readonly meta: SnapshotMeta
  /** Tells the records of this snapshot from those of another, half-written one. */
  readonly generation: number
  readonly records: number
  readonly crc: number
}

/**
 * A LogStore on LevelDB. One synced batch holds term, vote, entries, truncation and the last index, so a crash leaves
 * all of a step or nothing (failure catalog B5, B6, B10). Every batch is synced, because LevelDB sometimes starts a new
 * write-ahead log, and a sync reaches only the new one. Every record has its own CRC, because LevelDB does not check
 * those of its tables. With a gap or a damaged record the store refuses to open, rather than lose what was
 * acknowledged.
 */
export class LevelStore implements LogStore {
  readonly #directory: string
  #opened: Database | null = null
  #firstIndex = 1
  #lastIndex = 0
  /** The log must reach this index, whether the last write succeeded or not. */
  #lastIndexMin = 0
  #snapshot: StoredSnapshot | null = null
  #hasBinaryFormat = false
  #failure: unknown = null
  /** The end of the last change; null if none is under way. */
  #turn: Promise<void> | null = null

  constructor(directory: string) {
    this.#directory = directory
  }

  async open(): Promise<StoredState> {
    try {
      // Before LevelDB opens the database: it would discard what it cannot read, and merge tables without checking
      // them.
      const damage = await databaseDamage(this.#directory)
      if (damage !== null) throw this.#damaged(damage)
      // Created only now, because the object opens the database by itself soon after it is created.
      this.#opened = new ClassicLevel<Uint8Array, Uint8Array>(this.#directory, {
        keyEncoding: 'view',
        valueEncoding: 'view',
        // `databaseDamage` reads tables without decompressing them.
        compression: false,
      })
      await this.#opened.open()
      return await this.#load()
    } catch (error) {
      if (error instanceof ConsensusError) throw error
      throw cannotOpen(this.#directory, error) ?? this.#damaged(levelError(error).message, error)
    }
  }

  get #db(): Database {
    if (this.#opened === null) throw new ConsensusError('CST_STORAGE_FAILED', 'the store was not opened')
    return this.#opened
  }

  async recover(): Promise<void> {
    await this.#db.close()
    this.#failure = null
    await this.open()
    if (this.#lastIndex < this.#lastIndexMin)
      throw this.#damaged(`entries ${this.#lastIndex + 1} to ${this.#lastIndexMin} are missing`)
  }

  async #load(): Promise<StoredState> {
    await this.#checkFormat()
    const logStart = (await this.#get<{ index: number; term: number }>(KEY.logStart)) ?? { index: 0, term: 0 }
    const lastIndex = (await this.#get<number>(KEY.lastIndex)) ?? 0
    this.#firstIndex = logStart.index + 1
    this.#lastIndex = Math.max(lastIndex, logStart.index)
    this.#snapshot = (await this.#get<StoredSnapshot>(KEY.snapshot)) ?? null
    await this.#removeOrphans()
    // A crash may have interrupted the removal of entries that a snapshot covers.
    await this.#clear({ gte: logKey(0), lt: logKey(this.#firstIndex) })
    return {
      identity: (await this.#get<StoreIdentity>(KEY.identity)) ?? null,
      pledge: (await this.#get<Pledge | null>(KEY.pledge)) ?? null,
      hardState: (await this.#get<HardState>(KEY.hardState)) ?? { term: 0, vote: '', commit: 0 },
      snapshot: this.#snapshot?.meta ?? null,
      entries: await this.#readEntries(),
      logStart,
    }
  }

  /** The format is plain text, so that every version can read the format of any other. */
  async #checkFormat(): Promise<void> {
    const stored = await this.#db.get(KEY.format)
    const format = stored === undefined ? '' : new TextDecoder().decode(stored)
    this.#hasBinaryFormat = format === BINARY_FORMAT
    if (format === '' || format === EARLIER_FORMAT)
      await this.#commit([{ type: 'put', key: KEY.format, value: text(FORMAT) }], true)
    else if (/^\d{1,4}$/.test(format) && Number(format) > Number(BINARY_FORMAT))
      throw new ConsensusError(
        'CST_LOG_DAMAGED',
        `the log in ${this.#directory} has format ${format}, which a newer release has written; this one knows ${BINARY_FORMAT}. ` +
          'Nothing was changed. Keep the data directory, and start the newer release again.',
      )
    else if (format !== FORMAT && format !== BINARY_FORMAT)
      throw this.#damaged(`it has format ${format}, this program knows ${BINARY_FORMAT}`)
  }

  #damaged(what: string, cause?: unknown): ConsensusError {
    // Never the log alone: a voter that has forgotten its votes could vote twice under its old identity.
    const way =
      'If the other nodes are healthy, move the whole data directory away, the log together with identity.key, ' +
      'and start again: the node joins as a new one.'
    return new ConsensusError(
      'CST_LOG_DAMAGED',
      `the log in ${this.#directory} is damaged: ${what}. ${way}`,
      { cause },
    )
  }

  async #get<T>(key: Uint8Array): Promise<T | undefined> {
    const value = await this.#db.get(key)
    if (value === undefined) return undefined
    const stored = new TextDecoder().decode(value)
    const body = stored.slice(9)
    if (stored.slice(0, 9) !== `${checksum(body)} `)
      throw this.#damaged(`the record "${new TextDecoder().decode(key)}" has a wrong checksum`)
    return JSON.parse(body) as T
  }

  async #readEntries(): Promise<Entry[]> {
    const entries: Entry[] = []
    const range = { gte: logKey(this.#firstIndex), lte: logKey(this.#lastIndex) }
    if (this.#lastIndex < this.#firstIndex) return entries
    for await (const value of this.#db.values(range)) {
      for (const entry of this.#decode(value, this.#firstIndex + entries.length)) {
        // The first record may begin before the log does.
        if (entry.index < this.#firstIndex) continue
        const expected = this.#firstIndex + entries.length
        if (entry.index !== expected)
          throw this.#damaged(`entry ${expected} is missing (found ${entry.index})`)
        entries.push(entry)
      }
    }
    const found = this.#firstIndex + entries.length - 1
    if (found !== this.#lastIndex)
      throw this.#damaged(`entries ${found + 1} to ${this.#lastIndex} are missing`)
    return entries
  }

  #decode(record: Uint8Array, index: number): Entry[] {
    try {
      return entriesOfRecord(record)
    } catch (error) {
      throw this.#damaged(`entry ${index}: ${(error as Error).message}`, error)
    }
  }

  /** The entries of the record that holds `index`; none if the log ends before it. */
  async #entriesAround(index: number): Promise<Entry[]> {
    const [record] = await this.#db.values({ gte: logKey(index), lt: text('M'), limit: 1 }).all()
    return record === undefined ? [] : this.#decode(record, index)
  }

  /** Adds the removal of all records with entries from `index` on. */
  async #removeFrom(index: number, operations: BatchOperation[]): Promise<void> {
    const keys = await this.#db.keys({ gte: logKey(index), lt: text('M') }).all()
    for (const key of keys) operations.push({ type: 'del', key })
  }

  /** Removes the records of interrupted snapshots, whose generation is not the current one. */
  async #removeOrphans(): Promise<void> {
    const current = this.#snapshot?.generation ?? 0
    if (current > 0) await this.#clear({ gte: snapshotKey(0, 0), lt: snapshotKey(current, 0) })
    await this.#clear({ gte: snapshotKey(current + 1, 0), lt: text('T') })
  }

  /** Removes records to which nothing refers any more. */
  #clear(range: KeyRange): Promise<void> {
    return this.#change(() => this.#db.clear(range))
  }

  #commit(operations: BatchOperation[], sync: boolean): Promise<void> {
    return this.#change(() => this.#db.batch(operations, { sync }))
  }

  /**
   * Makes one change after another. After a failure it refuses all further ones until `recover`. On a full disk a small
   * batch could still succeed after the torn beginning of a large one, and would later be discarded with it.
   */
  #change(make: () => Promise<void>): Promise<void> {
    // With none before it, it begins at once, and not only when the caller has finished its other work.
    const change = this.#turn?.then(() => this.#makeChange(make)) ?? this.#makeChange(make)
    const end = (): void => {
      if (this.#turn === turn) this.#turn = null
    }
    const turn = change.then(end, end)
    this.#turn = turn
    return change
  }

  async #makeChange(make: () => Promise<void>): Promise<void> {
    if (this.#failure !== null)
      throw new ConsensusError('CST_STORAGE_FAILED', 'storage has failed', { cause: this.#failure })
    try {
      await make()
    } catch (error) {
      this.#failure = error
      throw cannotWrite(this.#directory, error)
    }
  }

  async setPledge(pledge: Pledge | null): Promise<void> {
    await this.#commit([{ type: 'put', key: KEY.pledge, value: json(pledge) }], true)
  }

  async initialise(
    identity: StoreIdentity,
    snapshot: SnapshotMeta,
    records: Iterable<Uint8Array>,
    hardState: HardState,
  ): Promise<void> {
    const operations: BatchOperation[] = [{ type: 'put', key: KEY.identity, value: json(identity) }]
    await this.#replaceLog(snapshot, records, hardState, operations)
  }

  async write({ hardState, entries, sync }: LogWrite): Promise<void> {
    const operations: BatchOperation[] = []
    if (hardState !== null) operations.push({ type: 'put', key: KEY.hardState, value: json(hardState) })
    let lastIndex = this.#lastIndex
    const [first] = entries
    if (first !== undefined) {
      let kept: Entry[] = []
      if (first.index <= lastIndex) {
        // A conflict may cut a record in two. Its first part is written again in the same batch.
        kept = (await this.#entriesAround(first.index)).filter(({ index }) => index < first.index)
        await this.#removeFrom(first.index, operations)
      }
      for (const record of encodeRecords(kept.concat(entries))) {
        lastIndex = record.lastIndex
        operations.push({ type: 'put', key: logKey(lastIndex), value: record.bytes })
      }
      operations.push({ type: 'put', key: KEY.lastIndex, value: json(lastIndex) })
    }
    if (operations.length === 0) return
    const isFirstBinary = !this.#hasBinaryFormat && entries.some(({ data }) => isBinaryRecord(data))
    if (isFirstBinary) operations.push({ type: 'put', key: KEY.format, value: text(BINARY_FORMAT) })
    this.#lastIndexMin = Math.min(this.#lastIndex, lastIndex)
    await this.#commit(operations, sync)
    this.#lastIndex = lastIndex
    this.#hasBinaryFormat ||= isFirstBinary
  }

  async #writeRecords(meta: SnapshotMeta, records: Iterable<Uint8Array>): Promise<StoredSnapshot> {
    const generation = (this.#snapshot?.generation ?? 0) + 1
    let count = 0
    let crc = 0
    let batch: BatchOperation[] = []
    let bytes = 0
    for (const value of records) {
      batch.push({ type: 'put', key: snapshotKey(generation, count), value })
      crc = crc32(value, crc)
      bytes += value.length
      count++
      if (bytes >= SNAPSHOT_BATCH_BYTES || batch.length >= BATCH_RECORDS) {
        await this.#commit(batch, true)
        batch = []
        bytes = 0
      }
    }
    if (batch.length > 0) await this.#commit(batch, true)
    return { meta, generation, records: count, crc }
  }

  async saveSnapshot(meta: SnapshotMeta, records: Iterable<Uint8Array>, compactTo: number): Promise<void> {
    const snapshot = await this.#writeRecords(meta, records)
    const operations: BatchOperation[] = [{ type: 'put', key: KEY.snapshot, value: json(snapshot) }]
    const around = compactTo >= this.#firstIndex ? await this.#entriesAround(compactTo) : []
    const start = around.find(({ index }) => index === compactTo)
    if (start !== undefined) {
      const { index, term } = start
      operations.push({ type: 'put', key: KEY.logStart, value: json({ index, term }) })
    }
    await this.#commit(operations, true)
    if (start !== undefined) {
      await this.#clearInSteps(logKey, this.#firstIndex, compactTo + 1)
      this.#firstIndex = compactTo + 1
    }
    const previous = this.#snapshot
    this.#snapshot = snapshot
    if (previous !== null)
      await this.#clearInSteps((record) => snapshotKey(previous.generation, record), 0, previous.records)
  }

  /** Removes the records with numbers from `from` to just before `to`. Appends get their turn in between. */
  async #clearInSteps(keyOf: (number: number) => Uint8Array, from: number, to: number): Promise<void> {
    for (let at = from; at < to; at += BATCH_RECORDS)
      await this.#clear({ gte: keyOf(at), lt: keyOf(Math.min(at + BATCH_RECORDS, to)) })
  }

  async installSnapshot(
    meta: SnapshotMeta,
    records: Iterable<Uint8Array>,
    hardState: HardState,
  ): Promise<void> {
    await this.#replaceLog(meta, records, hardState, [])
  }

  async #replaceLog(
    meta: SnapshotMeta,
    records: Iterable<Uint8Array>,
    hardState: HardState,
    operations: BatchOperation[],
  ): Promise<void> {
    const snapshot = await this.#writeRecords(meta, records)
    const { index, term } = meta
    operations.push(
      { type: 'put', key: KEY.snapshot, value: json(snapshot) },
      { type: 'put', key: KEY.hardState, value: json(hardState) },
      { type: 'put', key: KEY.logStart, value: json({ index, term }) },
      { type: 'put', key: KEY.lastIndex, value: json(index) },
    )
    await this.#removeFrom(0, operations)
    this.#lastIndexMin = Math.min(this.#lastIndex, index)
    await this.#commit(operations, true)
    this.#snapshot = snapshot
    this.#firstIndex = index + 1
    this.#lastIndex = index
    await this.#removeOrphans()
  }

  readSnapshot(): { meta: SnapshotMeta; records: AsyncIterable<Uint8Array> } | null {
    const snapshot = this.#snapshot
    if (snapshot === null) return null
    const range = { gte: snapshotKey(snapshot.generation, 0), lt: snapshotKey(snapshot.generation + 1, 0) }
    // The iterator sees the database as of its creation, so it is created here and not at the first read.
    return { meta: snapshot.meta, records: this.#verified(this.#db.values(range), snapshot) }
  }

  async *#verified(values: AsyncIterable<Uint8Array>, snapshot: StoredSnapshot): AsyncGenerator<Uint8Array> {
    let crc = 0
    let count = 0
    for await (const value of values) {
      crc = crc32(value, crc)
      count++
      yield value
    }
    if (count !== snapshot.records || crc !== snapshot.crc)
      throw this.#damaged('the snapshot has a wrong checksum')
  }

  async close(): Promise<void> {
    try {
      if (this.#hasBinaryFormat && this.#opened?.status === 'open') await this.#leaveBinaryFormat()
    } catch (error) {
      // On a full disk, for example. The log is whole in either format, and the next start tells of any damage.
      if (!(error instanceof ConsensusError || error instanceof CodecError)) throw error
    } finally {
      await this.#opened?.close()
    }
  }

  /** Rewrites the binary records as JSON, so that the node can go back to an older release. */
  async #leaveBinaryFormat(): Promise<void> {
    if (this.#failure !== null || this.#lastIndex - this.#firstIndex >= REWRITE_MAX.entries) return
    if ((await this.#db.approximateSize(logKey(this.#firstIndex), text('M'))) > REWRITE_MAX.bytes) return
    const entries = await this.#readEntries()
    const first = entries.findIndex(({ data }) => isBinaryRecord(data))
    if (first >= 0)
      await this.write({ hardState: null, entries: entries.slice(first).map(asJsonEntry), sync: true })
    await this.#commit([{ type: 'put', key: KEY.format, value: text(FORMAT) }], true)
    this.#hasBinaryFormat = false
  }
}
