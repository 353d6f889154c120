import type { Logger } from 'pino'
import type { HeldLease, KvOperation } from '../../../consensus/client.ts'
import { messageOf } from '../../../runtime/errors.ts'
import type { OrderingCollaborators } from './view.ts'

/**
 * A task has stopped without a result, because the lease was lost or a read or write of the replicated state did not succeed. This
 * is not a failure of the order: the next attempt resumes from the stored records.
 */
export class OrderingInterrupted extends Error {
  override name = 'OrderingInterrupted'
}

/** The dependencies of the ordering tasks, valid from when this node acquires the lease until it loses the lease. */
export interface LeaseContext extends OrderingCollaborators {
  readonly lease: HeldLease
  readonly signal: AbortSignal
  readonly log: Logger
}

/** Commits the operations only if this node still holds the lease. Returns the index of the write. @throws OrderingInterrupted */
export async function commit(context: LeaseContext, operations: readonly KvOperation[]): Promise<number> {
  const { book, lease, signal } = context
  const index = await book.write([lease.guard, ...operations], { signal }).catch(interrupt)
  if (index === null) throw new OrderingInterrupted('the lease has passed on, or a record has changed')
  return index
}

/** Rethrows an error of the replicated state as `OrderingInterrupted`. */
export function interrupt(cause: unknown): never {
  throw new OrderingInterrupted(messageOf(cause), { cause })
}

/** Rethrows a caught error if the task was interrupted, so that the caller does not record it as a failure of the order. */
export function rethrowIfInterrupted({ signal }: LeaseContext, error: unknown): void {
  if (error instanceof OrderingInterrupted || signal.aborted) throw error
}
