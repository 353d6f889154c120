import type { Logger } from 'pino'

interface PollerOptions {
  readonly everyMs: number
  /** What it looks for, as in the log line `looking for … failed`. */
  readonly purpose: string
}

/** Runs a task at a regular interval, once at a time. */
export class Poller {
  readonly #options: PollerOptions
  readonly #log: Logger
  readonly #task: (signal: AbortSignal) => Promise<void>
  #timer: NodeJS.Timeout | null = null
  #running: Promise<void> | null = null
  #stopped = new AbortController()

  /** @param task its signal aborts with `stop`; an error is logged */
  constructor(
    options: PollerOptions,
    { log, task }: { readonly log: Logger; readonly task: (signal: AbortSignal) => Promise<void> },
  ) {
    this.#options = options
    this.#log = log
    this.#task = task
  }

  start(): void {
    if (this.#timer !== null) return
    this.#stopped = new AbortController()
    this.#timer = setInterval(() => void this.poll(), this.#options.everyMs)
  }

  /** Resolves when the current run has ended. */
  async stop(): Promise<void> {
    if (this.#timer !== null) clearInterval(this.#timer)
    this.#timer = null
    this.#stopped.abort()
    await this.#running
  }

  /** Runs the task now, or joins the current run. Resolves when that has ended. */
  poll(): Promise<void> {
    this.#running ??= this.#task(this.#stopped.signal)
      .catch((err: unknown) => this.#log.error({ err }, `looking for ${this.#options.purpose} failed`))
      .finally(() => {
        this.#running = null
      })
    return this.#running
  }
}
