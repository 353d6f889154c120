/**
 * Counts which records name each sealed value of projects, and how many bytes the named values have. It is told each change, so
 * that no write has to look at all secrets.
 */
export class SealedUsage {
  /** The sealed names that each record refers to, by the key of the record. */
  readonly #named = new Map<string, ReadonlySet<string>>()
  /** How many records refer to each sealed name. */
  readonly #counts = new Map<string, number>()
  /** The bytes of each stored value. */
  readonly #sizes = new Map<string, number>()
  readonly #unused = new Set<string>()
  #bytes = 0

  /** The names of the stored values that no record refers to. */
  get unused(): ReadonlySet<string> {
    return this.#unused
  }

  /** The bytes of the values that records would refer to if the record in this key named these instead. */
  bytesIf(key: string, names: Iterable<string>): number {
    const [before, after] = [this.#named.get(key) ?? new Set<string>(), new Set(names)]
    const sum = (some: ReadonlySet<string>, count: number): number =>
      some
        .values()
        .filter((name) => (this.#counts.get(name) ?? 0) === count)
        .reduce((bytes, name) => bytes + (this.#sizes.get(name) ?? 0), 0)
    return this.#bytes + sum(after.difference(before), 0) - sum(before.difference(after), 1)
  }

  /** Notes which sealed values the record in a key refers to: none if it was deleted. */
  setRecord(key: string, names: Iterable<string>): void {
    const after = new Set(names)
    for (const name of this.#named.get(key) ?? []) this.#update(name, -1, this.#sizes.get(name))
    for (const name of after) this.#update(name, 1, this.#sizes.get(name))
    if (after.size === 0) this.#named.delete(key)
    else this.#named.set(key, after)
  }

  /** Notes the bytes of a sealed value: 0 if it is locked, and undefined if it was deleted. */
  setValue(name: string, bytes: number | undefined): void {
    this.#update(name, 0, bytes)
  }

  #update(name: string, moreRecords: number, bytes: number | undefined): void {
    const before = this.#counts.get(name) ?? 0
    const count = before + moreRecords
    this.#bytes += (count > 0 ? (bytes ?? 0) : 0) - (before > 0 ? (this.#sizes.get(name) ?? 0) : 0)
    if (count > 0) this.#counts.set(name, count)
    else this.#counts.delete(name)
    if (bytes === undefined) this.#sizes.delete(name)
    else this.#sizes.set(name, bytes)
    if (count === 0 && bytes !== undefined) this.#unused.add(name)
    else this.#unused.delete(name)
  }
}
