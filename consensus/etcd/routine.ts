/** Repeats a step with pauses until it is stopped. Two steps never overlap. */
export class Routine {
  readonly #step: () => Promise<void> | void
  readonly #pauseMs: () => number
  #isStopped = false
  #isDue = false
  #endPause = (): void => {}

  constructor(pauseMs: () => number, step: () => Promise<void> | void) {
    this.#pauseMs = pauseMs
    this.#step = step
  }

  /** Resolves after the last step. */
  async run(onError: (error: Error) => void): Promise<void> {
    while (!this.#isStopped) {
      this.#isDue = false
      try {
        await this.#step()
      } catch (error) {
        if (!this.#isStopped) onError(error as Error)
      }
      const { promise, resolve } = Promise.withResolvers<void>()
      const timer = setTimeout(resolve, this.#isDue ? 0 : this.#pauseMs())
      this.#endPause = resolve
      await promise
      clearTimeout(timer)
    }
  }

  /** Takes the next step without a pause. */
  wake(): void {
    this.#isDue = true
    this.#endPause()
  }

  stop(): void {
    this.#isStopped = true
    this.wake()
  }
}
