import type { KvOperation } from '../../../consensus/client.ts'
import type { CertificateStore } from '../store.ts'
import type { OrderBook, OrderRecordTypes } from './book.ts'
import { DAY_MS, MINUTE_MS } from './timing.ts'
import type { OrderingView } from './view.ts'

/**
 * How long the attempts record of a name that is no longer due is kept. A name that is removed and added again within this time
 * keeps its backoff and its open order.
 */
const ATTEMPTS_KEPT_MS = 7 * DAY_MS
/** A manual renewal that keeps failing is abandoned after this time. The certificate is then renewed when it is due. */
const REQUESTS_KEPT_MS = DAY_MS
/** How long a caller waits for a trial. Older trial records are removed. */
export const TRIAL_MS_MAX = 10 * MINUTE_MS

/** Builds the operations that remove the records that are no longer needed. */
export function staleRecordsOf(
  { book: records, plan, certificates, nowMs }: OrderingView,
  { book, store }: { readonly book: OrderBook; readonly store: CertificateStore },
): readonly KvOperation[] {
  const stale = <K extends keyof OrderRecordTypes>(
    kind: K,
    isStale: (record: OrderRecordTypes[K], name: string) => boolean,
  ) =>
    [...records[kind]]
      .filter(([name, record]) => isStale(record, name))
      .map(([name, { index }]) => book.removing(kind, name, index))
  const due = new Set(plan.flatMap(({ id, dueAt }) => (dueAt <= nowMs ? [id] : [])))
  return [
    ...stale('attempts', ({ attemptAt }, id) => !due.has(id) && nowMs - attemptAt > ATTEMPTS_KEPT_MS),
    ...stale('requests', ({ at }) => nowMs - at > REQUESTS_KEPT_MS),
    ...stale('renewals', (_, id) => !certificates.has(id) && !store.locked.includes(id)),
    ...stale('limits', ({ until }) => until <= nowMs),
    ...stale('outage', ({ at }) => nowMs - at > DAY_MS),
    ...stale('doubts', ({ name }) => !plan.some(({ id }) => id === name)),
    ...stale('trials', ({ at }) => nowMs - at > TRIAL_MS_MAX),
  ]
}
