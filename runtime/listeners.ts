/** The listeners of one kind of event. They are called in the order in which they were added. */
export class Listeners<Args extends unknown[] = []> {
  readonly #all = new Set<{ readonly listener: (...args: Args) => void }>()
  readonly #failed: ((error: unknown) => void) | undefined

  /** `failed` gets what a listener throws, and the others are still called. Without it, `notify` throws that at once. */
  constructor(failed?: (error: unknown) => void) {
    this.#failed = failed
  }

  /** Returns a function that ends this subscription. The same function can subscribe twice. */
  add(listener: (...args: Args) => void): () => void {
    const subscription = { listener }
    this.#all.add(subscription)
    return () => this.#all.delete(subscription)
  }

  /** Calls those who listen now, even if one of them adds or removes another. */
  notify(...args: Args): void {
    for (const { listener } of [...this.#all]) {
      try {
        listener(...args)
      } catch (error) {
        if (this.#failed === undefined) throw error
        this.#failed(error)
      }
    }
  }
}
