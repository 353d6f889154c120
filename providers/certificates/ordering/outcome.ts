import type { KvOperation } from '../../../consensus/client.ts'
import type { Certificate } from '../certificate.ts'
import type { AttemptsRecord } from './book.ts'
import type { OrderFailure } from './failure.ts'
import { interrupt, type LeaseContext } from './lease-context.ts'
import { type RenewalRecord, retryMs } from './timing.ts'
import { limitName, type OrderingView, type PlannedOrder } from './view.ts'

/** Adding this many failures raises the backoff to its maximum of six hours. */
const FAILURES_COSTLY = 10
/** Stretches the maximum backoff to 36 hours. At its limit, Let's Encrypt allows another certificate for a name every 34 hours. */
const STRETCH_COSTLY = 6

/**
 * Computes the record of a failed attempt with its backoff, and the operations to commit with it: rate limits, an outage, and the
 * removal of the pending key.
 * @throws OrderingInterrupted
 */
export async function consequencesOf(
  { problem, consequences }: OrderFailure,
  { id, previous }: PlannedOrder,
  before: AttemptsRecord,
  { book, store, clock, signal }: LeaseContext,
): Promise<{ readonly record: AttemptsRecord; readonly operations: readonly KvOperation[] }> {
  const { isOutage, limit, endsOrder, validation, isCostly } = consequences
  const { directory, settings, attemptAt } = before
  const known = await book.read('consistent', { signal }).catch(interrupt)
  const now = clock.wall()
  const failures = before.failures + 1
  const operations: KvOperation[] = endsOrder ? [store.storingPendingKey(id, null)] : []
  if (limit !== undefined) {
    // Renewals ignore the rate limit of a domain, so the refused name needs its own limit as well.
    for (const scope of limit.scope.startsWith('domain/')
      ? [limit.scope, `name/${id}` as const]
      : [limit.scope]) {
      const name = limitName(directory, scope)
      const until = Math.max(now + limit.ms, known.limits.get(name)?.until ?? 0)
      operations.push(book.setting('limits', name, { until, problem }))
    }
  }
  if (isOutage) {
    const last = known.outage.get('ca')
    const isSame = last?.directory === directory && last.settings === settings
    // Concurrent attempts that hit the same outage count as one failure.
    const count = isSame ? last.failures + Number(last.at < attemptAt) : 1
    operations.push(book.setting('outage', 'ca', { directory, settings, failures: count, at: now, problem }))
  }
  const pauseMs = retryMs(isCostly ? failures + FAILURES_COSTLY : failures, previous, now)
  const isCostlyAgain = isCostly && before.problem?.code === problem.code
  const record = {
    ...before,
    failures,
    unfinished: 0,
    problem,
    isStaged: before.isStaged || validation !== undefined,
    nextAttemptAt: now + pauseMs * (isCostlyAgain ? STRETCH_COSTLY : 1),
    order: endsOrder ? undefined : before.order,
  }
  return { record, operations }
}

/** Creates the renewal record for a newly issued certificate. */
export function renewalAfter(
  { id, fingerprint }: Certificate,
  view: OrderingView,
  nowMs: number,
): RenewalRecord {
  const { certificates, renewals, book, settings } = view
  const old = certificates.get(id)
  const { issuedAt = 0, early = 0 } = renewals.get(id) ?? {}
  const isAdvised = old?.directory === settings.directory && !book.requests.get(id)?.isRenewal
  const isEarly = isAdvised && nowMs - issuedAt < (old.notAfter - issuedAt) / 3
  return { fingerprint, issuedAt: nowMs, early: isEarly ? early + 1 : 0, askAt: nowMs }
}
