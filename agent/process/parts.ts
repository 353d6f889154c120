import type { Logger } from 'pino'

/** Something that runs. Every part of the agent has this life cycle. */
export interface Part {
  start(): Promise<void>
  stop(): Promise<void>
}

/**
 * The running parts of an agent, which are stopped in the opposite order.
 *
 * An agent is put together in three steps, and each step uses the ones before it. `composeFacts` builds the parts that know
 * the other nodes and what runs where: mesh, membership, catalogue, health checks. `composeDecisions` builds those that
 * agree with the other nodes: consensus and leases. `composeSurface` builds the rest: HTTP, DNS, the Traefik document, the
 * Docker source. Building starts nothing. `Agent` then starts the parts in order: first the store, which fails if another
 * process uses the same data; then the mesh and all other facts; then HTTP and DNS, consensus, and last the parts that act
 * as holder of a lease. To stop, the agent gives its leases back, hands leadership over and leaves the cluster. Only then do
 * the parts stop, the last started first.
 */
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
