import type { Logger } from 'pino'
import type { Clock } from '../../runtime/clock.ts'
import type { NotifyMetrics } from './metrics.ts'
import type { NotifyOptions } from './options.ts'
import type { OutboxStore } from './outbox/store.ts'
import type { Deliver } from './receivers/deliver.ts'

/** The wait of a round that has nothing to do until something changes. */
export const IDLE_MS = 3_600_000

/** What the parts of a sender work with. */
export interface NotifyContext {
  readonly node: string
  readonly cluster: string
  /** The settings in force. */
  readonly options: () => NotifyOptions
  readonly store: OutboxStore
  /** Asked before each attempt, because a lease can run out without a sign. */
  readonly maySend: () => boolean
  readonly deliver: Deliver
  readonly clock: Clock
  readonly metrics: NotifyMetrics
  readonly log: Logger
}
