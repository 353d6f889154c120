/** What the rounds do, and what asks for them. */
interface RoundsCollaborators {
  /** Subscribes `notice` to everything that asks for a round. Returns the functions that end the subscriptions. */
  readonly watch: (notice: () => void) => readonly (() => void)[]
  /** Does one round. Answers after how many milliseconds the next one is due. */
  readonly step: (signal: AbortSignal) => Promise<number>
  /** A round threw. The next one follows after `retryMs`. */
  readonly failed: (error: unknown) => void
}

/** Does one round after another: the next one when it is due, or at once if something has asked for it. */
export class Rounds {
  readonly #retryMs: number
  readonly #with: RoundsCollaborators
  #asked = true
  #wakeUp = () => {}
  #running: Promise<void> | null = null
  #abort = new AbortController()

  /** @param options `retryMs`: pause after a round that failed, in milliseconds. */
  constructor(options: { readonly retryMs: number }, collaborators: RoundsCollaborators) {
    this.#retryMs = options.retryMs
    this.#with = collaborators
  }

  get isRunning(): boolean {
    return this.#running !== null
  }

  start(): void {
    if (this.#running !== null) return
    this.#abort = new AbortController()
    this.#running = this.#run(this.#abort.signal)
  }

  /** Resolves when the current round has ended. */
  async stop(): Promise<void> {
    this.#abort.abort()
    this.#wakeUp()
    await this.#running
    this.#running = null
  }

  /** Asks for another round, as soon as the current one has ended. */
  readonly ask = (): void => {
    this.#asked = true
    this.#wakeUp()
  }

  async #run(signal: AbortSignal): Promise<void> {
    const stops = this.#with.watch(this.ask)
    while (!signal.aborted) {
      this.#asked = false
      let waitMs = this.#retryMs
      try {
        waitMs = await this.#with.step(signal)
      } catch (error) {
        if (!signal.aborted) this.#with.failed(error)
      }
      if (!this.#asked && !signal.aborted) await this.#sleep(waitMs)
    }
    for (const stop of stops) stop()
  }

  #sleep(ms: number): Promise<void> {
    return new Promise((resolve) => {
      // Timers count whole milliseconds and may fire early, which would cost a round in which nothing is due yet.
      const timer = setTimeout(resolve, Math.ceil(ms) + 1)
      this.#wakeUp = () => {
        clearTimeout(timer)
        resolve()
      }
    })
  }
}
