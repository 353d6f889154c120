import { type KvEntry, NOTIFY_PREFIX, type StateView } from '../../../consensus/client.ts'
import { parseJson } from '../../../runtime/json.ts'
import { fits, type OutboxRecords } from './records.ts'

const decoder = new TextDecoder()

/** Where the rows go, by name. A new name comes last. */
interface Rows<Row> {
  set(name: string, row: Row): void
  delete(name: string): void
  clear(): void
}

/** Keeps one table of the records decoded. It is read after every change, so it follows the changes of the store. */
export class StoredTable<Row> {
  readonly #table: keyof OutboxRecords
  readonly #prefix: string
  readonly #createIndexes = new Map<string, number>()
  readonly #rows: Rows<Row>
  /** The log index of the last update. */
  #index: number | null = null

  constructor(table: keyof OutboxRecords, rows: Rows<Row>) {
    this.#table = table
    this.#prefix = `${NOTIFY_PREFIX}${table}/`
    this.#rows = rows
  }

  /** Makes the rows those of the view, oldest first. */
  update(view: StateView): void {
    const index = this.#index
    const since =
      index === null ? null : view.kvChanges({ index, ordinal: null }, this.#prefix, Number.POSITIVE_INFINITY)
    if (since === null) {
      this.#rows.clear()
      this.#createIndexes.clear()
      for (const entry of view.kvList(this.#prefix).toSorted((a, b) => a.createIndex - b.createIndex))
        this.#apply(entry.key, entry)
    }
    for (const { key, entry } of since?.changes ?? []) this.#apply(key, entry)
    this.#index = view.appliedIndex
  }

  #apply(key: string, entry: KvEntry | null): void {
    const name = key.slice(this.#prefix.length)
    const value = entry && parseJson(decoder.decode(entry.value))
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
