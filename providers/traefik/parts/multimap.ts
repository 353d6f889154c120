/** Sets of objects by key. Most keys have one object, which then needs no set. */
export class Multimap<V extends object> {
  readonly #values = new Map<string, V | Set<V>>()

  has(key: string): boolean {
    return this.#values.has(key)
  }

  get(key: string): Iterable<V> {
    const found = this.#values.get(key)
    return found === undefined ? [] : found instanceof Set ? found : [found]
  }

  add(key: string, value: V): void {
    const found = this.#values.get(key)
    if (found instanceof Set) found.add(value)
    else this.#values.set(key, found === undefined ? value : new Set([found, value]))
  }

  delete(key: string, value: V): void {
    const found = this.#values.get(key)
    if (found instanceof Set) found.delete(value)
    if (found === value || (found instanceof Set && found.size === 0)) this.#values.delete(key)
  }
}
