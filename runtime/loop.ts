import { systemClock, type Timers } from './clock.ts'

interface LoopOptions {
  /** Pause after a step that threw, in milliseconds. */
  readonly retryMs: number
}

interface LoopCollaborators {
  /** Does the work once. Answers after how many milliseconds the next step is due. `stop` aborts the signal. */
  readonly step: (signal: AbortSignal) => Promise<number> | number
  /** Hears of a step that threw, unless the loop was stopped meanwhile. */
  readonly failed: (error: unknown) => void
  /** Subscribes `wake` to events while the loop runs. Returns the functions that end the subscriptions. */
  readonly watch?: (wake: () => void) => readonly (() => void)[]
  readonly timers?: Timers
}

/** Repeats a step: the next one when it is due, or at once after `wake`. Two steps never overlap. */
export class Loop {
  readonly #options: LoopOptions
  readonly #with: LoopCollaborators
  #isDue = true
  #endPause = (): void => {}
  #running: Promise<void> | null = null
  #abort = new AbortController()

  constructor(options: LoopOptions, collaborators: LoopCollaborators) {
    this.#options = options
    this.#with = collaborators
  }

  get isRunning(): boolean {
    return this.#running !== null
  }

  /** Takes the first step at once. Does nothing while the loop runs. */
  start(): void {
    if (this.#running !== null) return
    this.#abort = new AbortController()
    this.#running = this.#run(this.#abort.signal)
  }

  /** Resolves when the current step has ended. */
  async stop(): Promise<void> {
    this.#abort.abort()
    this.#endPause()
    await this.#running
    this.#running = null
  }

  /** Asks for another step, as soon as the current one has ended. */
  readonly wake = (): void => {
    this.#isDue = true
    this.#endPause()
  }

  async #run(signal: AbortSignal): Promise<void> {
    const stops = this.#with.watch?.(this.wake) ?? []
    while (!signal.aborted) {
      this.#isDue = false
      let pauseMs = this.#options.retryMs
      try {
        pauseMs = await this.#with.step(signal)
      } catch (error) {
        if (!signal.aborted) this.#with.failed(error)
      }
      if (!this.#isDue && !signal.aborted) await this.#pause(pauseMs)
    }
    for (const stop of stops) stop()
  }

  #pause(ms: number): Promise<void> {
    return new Promise((resolve) => {
      // Timers count whole milliseconds and may fire early, which would cost a step in which nothing is due yet.
      const timer = (this.#with.timers ?? systemClock).after(Math.ceil(ms) + 1, resolve)
      this.#endPause = () => {
        timer.cancel()
        resolve()
      }
    })
  }
}
