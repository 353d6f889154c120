import type { Logger } from 'pino'
import type { HeldLease, KvOperation } from '../../../consensus/client.ts'
import { messageOf } from '../../../runtime/errors.ts'
import type { OrderingCollaborators } from './view.ts'

/** The work stops without a result, because the lease has passed on or a write is in doubt. The records say how to go on. */
export class OrderingInterrupted extends Error {
  override name = 'OrderingInterrupted'
}

/** What the holder works with from when it takes the lease until it loses it. */
export interface LeaseContext extends OrderingCollaborators {
  readonly lease: HeldLease
  readonly signal: AbortSignal
  readonly log: Logger
}

/** Writes under the guard of the lease. Answers the index of the written records. @throws OrderingInterrupted */
export async function commit(context: LeaseContext, operations: readonly KvOperation[]): Promise<number> {
  const { book, lease, signal } = context
  const index = await book.write([lease.guard, ...operations], { signal }).catch(interrupt)
  if (index === null) throw new OrderingInterrupted('the lease has passed on, or a record has changed')
  return index
}

/** @throws OrderingInterrupted with the message of this error */
export function interrupt(cause: unknown): never {
  throw new OrderingInterrupted(messageOf(cause), { cause })
}

/** Throws an error on if it is no result of the work, but its end. */
export function rethrowIfInterrupted({ signal }: LeaseContext, error: unknown): void {
  if (error instanceof OrderingInterrupted || signal.aborted) throw error
}
