import type { Logger } from 'pino'
import type { Registry } from 'prom-client'
import type { HeldLease } from '../../../consensus/client.ts'
import { Listeners } from '../../../runtime/listeners.ts'
import { MetricGroup } from '../../../runtime/metrics.ts'
import { onFirstUse } from '../../../runtime/on-first-use.ts'
import type { AcmeCollaborators } from '../acme/exchange.ts'

const dispatcherModule = onFirstUse<typeof import('./dispatcher.ts')>(import.meta, './dispatcher.ts')

import type { OrderingCollaborators } from './view.ts'

/** The name of the lease whose holder orders the certificates. */
export const ORDERING_LEASE = 'certificates'

interface OrdererCollaborators extends OrderingCollaborators, Partial<Pick<AcmeCollaborators, 'send'>> {
  readonly log: Logger
  readonly metrics?: Registry
}

/**
 * Orders and renews the cluster's certificates while this node holds the lease. All progress is stored in the replicated state,
 * so that the next holder can continue.
 */
export class Orderer {
  readonly #with: OrdererCollaborators
  readonly #wakers = new Listeners<[]>()
  readonly #count: (result: string) => void

  constructor(collaborators: OrdererCollaborators) {
    this.#with = collaborators
    const attempts = new MetricGroup(collaborators.metrics, 'constellation_certificates_').counter(
      'attempts_total',
      'Attempts of this node to get a certificate, by result: issued, interrupted, or the code of a finding',
      ['result'],
    )
    this.#count = (result) => attempts.inc({ result })
  }

  /** Makes the dispatcher plan again. Call it when the wanted names or the settings have changed. */
  wake(): void {
    this.#wakers.notify()
  }

  /** The task for `whileHeld`. It resolves when the signal has aborted and all work has stopped. */
  async run(lease: HeldLease, signal: AbortSignal): Promise<void> {
    const { book, store } = this.#with
    const dispatcher = new (dispatcherModule().OrderDispatcher)({
      ...this.#with,
      lease,
      signal,
      count: this.#count,
      // Only the holder's own tasks write the other records, and each wakes the dispatcher when it ends.
      watch: (wake) => [
        book.onChange(['asked', 'requests', 'trials'], wake),
        store.onChange(wake),
        this.#wakers.add(wake),
      ],
    })
    await dispatcher.run()
  }
}
