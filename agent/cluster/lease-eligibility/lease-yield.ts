import type { Logger } from 'pino'
import type { Part } from '../../process/parts.ts'

/**
 * How long there must be no reason to yield before a node takes part again. The other cluster has taken over meanwhile, and
 * must see first that the two have parted.
 */
const AGAIN_MS = 30_000

/** Stops what only one cluster may do while this node must yield (see `ForeignCluster`), and then starts it again. */
export class LeaseYield {
  readonly #parts: readonly Part[]
  readonly #log: Logger
  readonly #now: () => number
  #isYielding = false
  #reasonAt = Number.NEGATIVE_INFINITY
  #switching: Promise<void> | null = null
  #over = false

  /** @param parts already started; others may stop them too */
  constructor(parts: readonly Part[], { log, now }: { readonly log: Logger; readonly now: () => number }) {
    this.#parts = parts
    this.#log = log
    this.#now = now
  }

  /** Call it regularly, with whether there is a reason to yield now. */
  check(hasReason: boolean): void {
    if (hasReason) this.#reasonAt = this.#now()
    const yields = hasReason || (this.#isYielding && this.#now() - this.#reasonAt < AGAIN_MS)
    if (yields === this.#isYielding || this.#switching !== null || this.#over) return
    this.#isYielding = yields
    this.#switching = this.#switch(yields).finally(() => {
      this.#switching = null
    })
  }

  /** After this, nothing is started again. */
  async stop(): Promise<void> {
    this.#over = true
    await this.#switching
  }

  async #switch(yields: boolean): Promise<void> {
    if (!yields) this.#log.info('no other cluster is in sight any more: this node may hold leases again')
    const ended = await Promise.allSettled(this.#parts.map((part) => (yields ? part.stop() : part.start())))
    for (const result of ended) {
      if (result.status === 'rejected')
        this.#log.warn({ err: result.reason }, `yielding ${yields ? 'failed' : 'could not be ended'}`)
    }
  }
}
