import type { KvOperation } from '../../../consensus/client.ts'
import type { Certificate } from '../certificate.ts'
import { type CaSession, isRefusal } from './ca.ts'
import { failureOf } from './failure.ts'
import { commit, type LeaseContext, rethrowIfInterrupted } from './lease-context.ts'
import { HOUR_MS, type RenewalRecord } from './timing.ts'
import { limitName, type OrderingView } from './view.ts'

const ASK_AGAIN_MS = 12 * HOUR_MS
const PAUSE_AFTER_FAILURE_MS = HOUR_MS

/**
 * Returns when to fetch ACME renewal information (ARI) for each certificate that covers a wanted name. Imported certificates are
 * included, because the configured CA may have issued them.
 */
export function renewalInfoSchedule(
  view: OrderingView,
): readonly { readonly certificate: Certificate; readonly at: number }[] {
  const { plan, settings, book } = view
  const pauses = (['renewal-info', 'account'] as const).map(
    (scope) => book.limits.get(limitName(settings.directory, scope))?.until ?? 0,
  )
  return [...new Set(plan.flatMap(({ covers, refusal }) => (refusal === null ? covers : [])))]
    .filter(({ directory }) => directory === null || directory === settings.directory)
    .map((certificate) => ({ certificate, at: Math.max(renewalOf(certificate, view).askAt, ...pauses) }))
}

/**
 * Fetches and stores the CA's renewal windows for these certificates. After a failure, the stored window stays in effect.
 * @throws OrderingInterrupted
 */
export async function askRenewalInfo(
  certificates: readonly Certificate[],
  { view, ca }: { readonly view: OrderingView; readonly ca: CaSession },
  context: LeaseContext,
): Promise<void> {
  const { book, clock, log } = context
  const operations: KvOperation[] = []
  for (const certificate of certificates) {
    const { id, chain } = certificate
    const before = renewalOf(certificate, view)
    try {
      // A refusal is not a failure: a CA has no information about a certificate that another CA has issued.
      const info = await ca
        .send((client, signal) => client.renewalInfo(chain, signal))
        .catch((error) => (isRefusal(error) ? null : Promise.reject(error)))
      const askAt = clock.wall() + (info?.retryAfterMs ?? ASK_AGAIN_MS)
      const advice = info && { window: { start: info.start, end: info.end } }
      const index = view.book.renewals.get(id)?.index ?? 0
      operations.push(book.replacing('renewals', id, { ...before, askAt, ...advice }, index))
      if (info?.explanationUrl && info.start !== before.window?.start)
        log.warn(
          { name: id, explanation: info.explanationUrl },
          'the CA has moved the renewal of a certificate',
        )
    } catch (error) {
      rethrowIfInterrupted(context, error)
      const { problem, consequences } = failureOf(error, id)
      const until = clock.wall() + Math.max(consequences.limit?.ms ?? 0, PAUSE_AFTER_FAILURE_MS)
      operations.push(book.setting('limits', limitName(ca.directory, 'renewal-info'), { until, problem }))
      // Put this certificate last in the queue, in case the request fails only for this certificate.
      const index = view.book.renewals.get(id)?.index ?? 0
      operations.push(book.replacing('renewals', id, { ...before, askAt: until + 1 }, index))
      log.warn({ name: id, ...problem }, 'cannot get renewal information')
      break
    }
  }
  await commit(context, operations)
}

function renewalOf({ id, fingerprint }: Certificate, { renewals }: OrderingView): RenewalRecord {
  const renewal = renewals.get(id)
  return renewal?.fingerprint === fingerprint ? renewal : { fingerprint, issuedAt: 0, early: 0, askAt: 0 }
}
