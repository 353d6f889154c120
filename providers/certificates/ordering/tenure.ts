import type { Logger } from 'pino'
import type { HeldLease, KvOperation } from '../../../consensus/client.ts'
import { messageOf } from '../../../runtime/errors.ts'
import type { OrderingCollaborators } from './survey.ts'

/** The work stops without a result, because the lease has passed on or a write is in doubt. The records say how to go on. */
export class Interrupted extends Error {
  override name = 'Interrupted'
}

/** What the holder works with from when it takes the lease until it loses it. */
export interface Tenure extends OrderingCollaborators {
  readonly lease: HeldLease
  readonly signal: AbortSignal
  readonly log: Logger
}

/** Writes under the guard of the lease. Answers the index of the written records. @throws Interrupted */
export async function commit(tenure: Tenure, operations: readonly KvOperation[]): Promise<number> {
  const { book, lease, signal } = tenure
  const index = await book.write([lease.guard, ...operations], { signal }).catch(interrupt)
  if (index === null) throw new Interrupted('the lease has passed on, or a record has changed')
  return index
}

/** @throws Interrupted with the message of this error */
export function interrupt(cause: unknown): never {
  throw new Interrupted(messageOf(cause), { cause })
}

/** Throws an error on if it is no result of the work, but its end. */
export function passInterruption({ signal }: Tenure, error: unknown): void {
  if (error instanceof Interrupted || signal.aborted) throw error
}
