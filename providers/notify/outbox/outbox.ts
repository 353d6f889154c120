import type { OutboxEntry, ReadonlyOutbox } from './records.ts'

/** Keeps the notifications by receiver too. So a sender reads only its own, and pays nothing for those of the others. */
export class NotifyOutbox implements ReadonlyOutbox {
  readonly #all = new Map<string, OutboxEntry>()
  readonly #byReceiver = new Map<string, Map<string, OutboxEntry>>()

  constructor(entries: Iterable<readonly [string, OutboxEntry]> = []) {
    for (const [key, entry] of entries) this.set(key, entry)
  }

  get(key: string): OutboxEntry | undefined {
    return this.#all.get(key)
  }

  values(): Iterable<OutboxEntry> {
    return this.#all.values()
  }

  [Symbol.iterator](): Iterator<[string, OutboxEntry]> {
    return this.#all.entries()
  }

  of(receiver: string): readonly OutboxEntry[] {
    return [...(this.#byReceiver.get(receiver)?.values() ?? [])]
  }

  /** An entry that replaces another keeps its place. */
  set(key: string, entry: OutboxEntry): void {
    if (this.#all.get(key)?.receiver !== entry.receiver) this.delete(key)
    this.#all.set(key, entry)
    this.#byReceiver.getOrInsertComputed(entry.receiver, () => new Map()).set(key, entry)
  }

  delete(key: string): void {
    const entry = this.#all.get(key)
    if (entry === undefined) return
    this.#all.delete(key)
    const own = this.#byReceiver.get(entry.receiver)
    own?.delete(key)
    if (own?.size === 0) this.#byReceiver.delete(entry.receiver)
  }

  clear(): void {
    this.#all.clear()
    this.#byReceiver.clear()
  }
}
