/** Runs tasks one after the other, in the order of the calls. A task that fails does not stop the later ones. */
export class SerialQueue {
  #idle: Promise<void> = Promise.resolve()

  /** Resolves when the tasks so far have ended. Never rejects. */
  get idle(): Promise<void> {
    return this.#idle
  }

  /** Settles as the task does. The queue keeps no result in memory. */
  run<T>(task: () => T | Promise<T>): Promise<T> {
    const done = this.#idle.then(task)
    this.#idle = done.then(ignore, ignore)
    return done
  }
}

function ignore(): void {}
