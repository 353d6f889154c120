import type { Logger } from 'pino'

/** Something that runs. Every part of the agent has this life cycle. */
export interface Part {
  start(): Promise<void>
  stop(): Promise<void>
}

/** The running parts of an agent, which are stopped in the opposite order. */
export class Parts {
  readonly #log: Logger
  readonly #started: { readonly name: string; readonly stop: () => Promise<void> | void }[] = []

  constructor({ log }: { readonly log: Logger }) {
    this.#log = log
  }

  /** Starts a part. It will be stopped even if its start fails half-way. */
  async start(name: string, part: Part): Promise<void> {
    this.add(name, () => part.stop())
    await part.start()
  }

  /** Adds something that is already running and that `stop` ends. */
  add(name: string, stop: () => Promise<void> | void): void {
    this.#started.push({ name, stop })
  }

  /** Stops everything, the last started first. A failure is logged and does not keep the other parts from stopping. */
  async stop(): Promise<void> {
    for (const { name, stop } of this.#started.splice(0).toReversed()) {
      await this.attempt(`stopping ${name}`, stop)
    }
  }

  /** Takes one step of the stop, and logs its failure. */
  async attempt(what: string, step: () => Promise<void> | void | undefined): Promise<void> {
    try {
      await step()
    } catch (error) {
      this.#log.warn({ err: error }, `${what} failed`)
    }
  }
}
