import type { NotifyMessage } from '../message.ts'
import { isWaiting, type OutboxChange, type OutboxEntry, type OutboxRecords, put } from './records.ts'

/** How a receiver stands. `retrying`: one attempt has failed. `stopped`: it has answered 410. */
export interface ReceiverReport {
  readonly name: string
  readonly state: 'ok' | 'retrying' | 'failing' | 'stopped'
  readonly waiting: number
  readonly retryAt: string | null
  readonly error: string | null
}

/** The outbox, as operators see it. */
export interface QueueReport {
  readonly sender: string | null
  readonly receivers: readonly ReceiverReport[]
  readonly messages: readonly (Omit<OutboxEntry, 'message' | 'since' | 'partly'> &
    Omit<NotifyMessage, 'cluster'>)[]
}

/** Narrows a retry. With an id, a notification that was sent is sent again. */
export interface RetrySelection {
  readonly receiver?: string | undefined
  readonly id?: string | undefined
}

/** How the receivers of these names stand. */
export function reportsOf(records: OutboxRecords, names: readonly string[]): readonly ReceiverReport[] {
  return names.map((name): ReceiverReport => {
    const waiting = records.outbox.of(name).filter(isWaiting).length
    const breaker = records.breakers.get(name)
    if (breaker === undefined) return { name, state: 'ok', waiting, retryAt: null, error: null }
    const { retryAt, isFailing, error } = breaker
    const state = retryAt === null ? 'stopped' : isFailing ? 'failing' : 'retrying'
    return {
      name,
      state,
      waiting,
      retryAt: retryAt === null || waiting === 0 ? null : new Date(retryAt).toISOString(),
      error,
    }
  })
}

/** The receivers of these names and their notifications, oldest first. */
export function queueOf(records: OutboxRecords, names: readonly string[]): Omit<QueueReport, 'sender'> {
  const messages = [...records.outbox.values()]
    .filter(({ receiver }) => names.includes(receiver))
    .map(({ receiver, state, attempts, error, message: { id, time, body } }) => ({
      id,
      time,
      receiver,
      state,
      attempts,
      error,
      body,
    }))
  return { receivers: reportsOf(records, names), messages }
}

/** What makes the selected notifications due now, and how many they are. The pauses end last, so that the order is kept. */
export function retryOf(
  { outbox, breakers }: OutboxRecords,
  { receiver, id }: RetrySelection,
  now: number,
): { readonly changes: readonly OutboxChange[]; readonly count: number } {
  const chosen = [...outbox.values()]
    .filter((entry) => receiver === undefined || entry.receiver === receiver)
    .filter(({ message, state }) =>
      id === undefined ? state === 'due' || state === 'failed' : message.id === id,
    )
  const changes = chosen
    .filter(({ state, partly }) => state !== 'due' || partly !== undefined)
    .map(({ partly, ...entry }) =>
      put({ ...entry, state: 'due', since: now, ...(partly && { partly: { ...partly, retryAt: 0 } }) }),
    )
  for (const [name, breaker] of breakers) {
    if (chosen.some((entry) => entry.receiver === name))
      changes.push(['breakers', name, { ...breaker, retryAt: 0 }])
  }
  return { changes, count: chosen.length }
}
