/** Lets only so many tasks run at once. The others wait in the order of their calls. */
export class Semaphore {
  readonly #waiting = new Set<() => void>()
  #free: number

  constructor(tasksMax: number) {
    this.#free = tasksMax
  }

  /** Settles as the task does. @throws the reason of `signal` if that aborts before the task begins */
  async run<T>(task: () => Promise<T>, signal: AbortSignal): Promise<T> {
    signal.throwIfAborted()
    if (this.#free > 0) this.#free -= 1
    else await this.#turn(signal)
    try {
      return await task()
    } finally {
      const [next] = this.#waiting
      if (next === undefined) this.#free += 1
      else next()
    }
  }

  #turn(signal: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      const end = (): void => {
        this.#waiting.delete(end)
        signal.removeEventListener('abort', end)
        if (signal.aborted) reject(signal.reason)
        else resolve()
      }
      this.#waiting.add(end)
      signal.addEventListener('abort', end)
    })
  }
}
