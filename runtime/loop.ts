import { systemClock, type Timers } from './clock.ts'

interface LoopOptions {
  /** Pause after a step that threw, in milliseconds. A function is asked after `failed`. */
  readonly retryMs: number | (() => number)
}

interface LoopCollaborators {
  /**
   * Does the work once. Answers after how many milliseconds the next step is due.
   * With `Infinity` it waits for `wake`. `stop` aborts the signal.
   */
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
  #isDue = false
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

  /** Takes the first step at once, or after `delayMs`. Does nothing while the loop runs. */
  start(delayMs = 0): void {
    if (this.#running !== null) return
    this.#abort = new AbortController()
    this.#running = this.#run(delayMs, this.#abort.signal)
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

  async #run(delayMs: number, signal: AbortSignal): Promise<void> {
    const { retryMs } = this.#options
    this.#isDue = delayMs === 0
    const stops = this.#with.watch?.(this.wake) ?? []
    if (!this.#isDue) await this.#pause(delayMs)
    while (!signal.aborted) {
      this.#isDue = false
      let pauseMs: number
      try {
        pauseMs = await this.#with.step(signal)
      } catch (error) {
        if (!signal.aborted) this.#with.failed(error)
        pauseMs = typeof retryMs === 'number' ? retryMs : retryMs()
      }
      if (!this.#isDue && !signal.aborted) await this.#pause(pauseMs)
    }
    for (const stop of stops) stop()
  }

  #pause(ms: number): Promise<void> {
    return new Promise((resolve) => {
      // Timers count whole milliseconds and may fire early, which would cost a step in which nothing is due yet.
      const timer =
        ms === Infinity ? null : (this.#with.timers ?? systemClock).after(Math.ceil(ms) + 1, resolve)
      this.#endPause = () => {
        timer?.cancel()
        resolve()
      }
    })
  }
}

/** The collaborators of a loop whose step leaves the timing to the loop. */
type TaskCollaborators = Omit<LoopCollaborators, 'step'> & {
  readonly step: (signal: AbortSignal) => Promise<void> | void
}

/** A loop that pauses for `pauseMs` after each step, however long that took. */
export function fixedDelayLoop(pauseMs: number, collaborators: TaskCollaborators): Loop {
  const step = async (signal: AbortSignal): Promise<number> => {
    await collaborators.step(signal)
    return pauseMs
  }
  return new Loop({ retryMs: pauseMs }, { ...collaborators, step })
}

/** A loop that begins a step every `intervalMs`. It skips the steps that fall due while one is under way. */
export function fixedRateLoop(intervalMs: number, collaborators: TaskCollaborators): Loop {
  const { timers = systemClock } = collaborators
  let begunAt = 0
  const restMs = (): number => intervalMs - ((timers.now() - begunAt) % intervalMs)
  const step = async (signal: AbortSignal): Promise<number> => {
    begunAt = timers.now()
    await collaborators.step(signal)
    return restMs()
  }
  return new Loop({ retryMs: restMs }, { ...collaborators, step })
}
