import { type KvEntry, NOTIFY_PREFIX, type StateView } from '../../../consensus/client.ts'
import { parseJson } from '../../../runtime/json.ts'
import { fits, type Records } from './records.ts'

/** One table of the records, decoded. Every receiver reads it after every change, so it follows the changes of the store. */
export class StoredTable<Row> {
  readonly #table: keyof Records
  readonly #prefix: string
  readonly #createIndexes = new Map<string, number>()
  #rows = new Map<string, Row>()
  /** The log index of the last read. */
  #index: number | null = null

  constructor(table: keyof Records) {
    this.#table = table
    this.#prefix = `${NOTIFY_PREFIX}${table}/`
  }

  /** The rows by name, oldest first. Later changes do not alter the answer. */
  read(view: StateView): ReadonlyMap<string, Row> {
    const index = this.#index
    const since =
      index === null ? null : view.kvChanges({ index, ordinal: null }, this.#prefix, Number.POSITIVE_INFINITY)
    if (since === null) {
      this.#rows = new Map()
      this.#createIndexes.clear()
      for (const entry of view.kvList(this.#prefix).toSorted((a, b) => a.createIndex - b.createIndex))
        this.#apply(entry.key, entry)
    } else if (since.changes.length > 0) {
      this.#rows = new Map(this.#rows)
      for (const { key, entry } of since.changes) this.#apply(key, entry)
    }
    this.#index = view.appliedIndex
    return this.#rows
  }

  #apply(key: string, entry: KvEntry | null): void {
    const name = key.slice(this.#prefix.length)
    const value = entry && parseJson(new TextDecoder().decode(entry.value))
    if (entry === null || !fits(this.#table, value)) {
      this.#rows.delete(name)
      this.#createIndexes.delete(name)
      return
    }
    // A key that one transaction has deleted and written again goes to the end.
    if (entry.createIndex !== this.#createIndexes.get(name)) this.#rows.delete(name)
    this.#rows.set(name, value as Row)
    this.#createIndexes.set(name, entry.createIndex)
  }
}
