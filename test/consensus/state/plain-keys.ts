import { isLeftOutOfBackup } from '../../../consensus/state/keys.ts'
import type { ByteKey, Command, KeyRecord, KvEntry, KvOperation } from '../../../consensus/state/types.ts'

const TOMBSTONES_MAX = 20_000

/** The keys as 0.1.0 keeps them: it deletes a tree key by key. Values are empty here, and writes differ in their flags. */
export class PlainKeys {
  readonly entries = new Map<ByteKey, KvEntry>()
  readonly tombstones = new Map<ByteKey, number>()
  readonly marks = { tableIndex: 1, floor: 0 }
  /** The keys that the last command has changed, in order. */
  changed: ByteKey[] = []
  #index = 0

  /** Answers `ok` of the result. Every session exists, and deletes its keys at its end. */
  apply(index: number, command: Command): boolean {
    this.#index = index
    this.changed = []
    if (command.type === 'kv.txn') return this.#transact(command.operations)
    if (command.type === 'kv.deleteTree')
      for (const key of below(this.entries, command.prefix)) this.#write(key, undefined)
    if (command.type === 'kv.set') this.#set(command)
    if (command.type === 'session.destroy')
      for (const key of this.keysWhere(({ session }) => session === command.id)) this.#write(key, undefined)
    return true
  }

  /** The last entry of a restore. `records`: sorted. */
  restore(index: number, records: readonly KeyRecord[]): void {
    this.#index = index
    this.changed = []
    const saved = new Set(records.map(({ key }) => key))
    for (const key of this.keysWhere(({ session, ttl }) => session === null && ttl === undefined))
      if (!saved.has(key) && !isLeftOutOfBackup(key)) this.#write(key, undefined)
    for (const record of records) if (!isLeftOutOfBackup(record.key)) this.#set(record)
  }

  keysWhere(is: (entry: KvEntry) => boolean): ByteKey[] {
    return [...this.entries.values()]
      .filter(is)
      .map(({ key }) => key)
      .sort()
  }

  #set({ key, flags, ttlMs }: KeyRecord): void {
    const before = this.entries.get(key)
    const entry = this.#written(before, key, flags)
    if (ttlMs !== undefined) this.#write(key, { ...entry, ttl: { ms: ttlMs, renewIndex: this.#index } })
    else if (before?.flags !== flags || before.ttl !== undefined) this.#write(key, entry)
  }

  #written(before: KvEntry | undefined, key: ByteKey, flags: bigint): KvEntry {
    const { lockIndex = 0, session = null, createIndex = this.#index } = before ?? {}
    return { key, value: new Uint8Array(), flags, lockIndex, session, createIndex, modifyIndex: this.#index }
  }

  #transact(operations: readonly KvOperation[]): boolean {
    const draft = new Map(this.entries)
    const touched = new Set<ByteKey>()
    for (const operation of operations) {
      const { verb, key } = operation
      const before = draft.get(key)
      if (verb === 'check-not-exists') {
        if (before !== undefined) return false
        continue
      }
      for (const each of verb === 'delete-tree' ? below(draft, key) : [key]) {
        touched.add(each)
        draft.delete(each)
      }
      if (operation.verb === 'set') draft.set(key, this.#written(before, key, operation.flags))
      if (operation.verb !== 'lock') continue
      const { session, flags } = operation
      if ((before?.session ?? session) !== session) return false
      const lockIndex = (before?.lockIndex ?? 0) + Number(before?.session !== session)
      draft.set(key, { ...this.#written(before, key, flags), session, lockIndex })
    }
    for (const key of touched) if (draft.get(key) !== this.entries.get(key)) this.#write(key, draft.get(key))
    return true
  }

  #write(key: ByteKey, entry: KvEntry | undefined): void {
    this.changed.push(key)
    this.marks.tableIndex = this.#index
    if (entry !== undefined) {
      this.entries.set(key, entry)
      this.tombstones.delete(key)
      return
    }
    this.entries.delete(key)
    this.tombstones.set(key, this.#index)
    if (this.tombstones.size <= TOMBSTONES_MAX) return
    const indexes = [...this.tombstones.values()].sort((a, b) => a - b)
    this.marks.floor = indexes[Math.floor(indexes.length / 2)] ?? 0
    for (const [each, index] of this.tombstones) if (index <= this.marks.floor) this.tombstones.delete(each)
  }
}

function below(entries: ReadonlyMap<ByteKey, KvEntry>, prefix: ByteKey): ByteKey[] {
  return [...entries.keys()].filter((key) => key.startsWith(prefix)).sort()
}
