import { changeLine, contentHash, type WatchedChange } from './changes.ts'
import type { CommandInput } from './command-runner.ts'

/**
 * Changes of keys for the next run of a command. Only the last change of each key counts, and none if the key is again as the
 * command knows it.
 */
export class KeyBatch {
  #pending = new Map<string, WatchedChange>()
  /** Hash of the content that the command knows, by key. */
  readonly #told = new Map<string, string>()

  add(changes: readonly WatchedChange[]): void {
    for (const change of changes) this.#pending.set(change.key, change)
  }

  /** Takes the batch, one line of JSON per key, which the command then knows. Null if there is no news. */
  take(): CommandInput | null {
    const batch = [...this.#pending.values()].filter((change) => this.#isNews(change))
    this.#pending = new Map()
    return batch.length === 0 ? null : { input: batch.map((change) => `${changeLine(change)}\n`).join('') }
  }

  /** True if the command knows another content of the key. Notes that it now knows this one. */
  #isNews({ event, key, fields }: WatchedChange): boolean {
    if (event === 'delete') return this.#told.delete(key)
    const hash = contentHash(fields)
    if (this.#told.get(key) === hash) return false
    this.#told.set(key, hash)
    return true
  }
}
