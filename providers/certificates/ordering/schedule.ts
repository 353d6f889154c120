import type { OrderRecords, OrderRecordTypes } from './book.ts'
import { baseOf } from './names.ts'
import type { OrderProblem, OrderStatus } from './status.ts'
import { isUrgent, retryMs } from './timing.ts'
import type { OrderingView, PlannedOrder } from './view.ts'

/** Let's Encrypt allows an account 300 orders at once, and then one each 36 s. */
export const PACE_MS = 36_000
const PACE_BURST = 200

/** When the next attempt for a certificate may begin. */
export interface NextAttempt {
  /** A new certificate is needed now, or an operator has requested a renewal. */
  readonly isDue: boolean
  /** The earliest start, in milliseconds since the epoch. It may be in the past. */
  readonly at: number
  readonly isUrgent: boolean
  /** The attempt counts against the cluster's own rate limit for new orders (`PACE_MS`). */
  readonly isPaced: boolean
  /** The problem that delays the attempt, or that made the last attempt fail. An operator's request clears all but rate limits. */
  readonly problem: OrderProblem | null
  /** The record of earlier attempts, if they went to the configured CA. */
  readonly attempts: ReturnType<OrderRecords['attempts']['get']>
}

/**
 * Computes when the next attempt for a certificate may start. An operator's request or a change of the settings cancels the
 * cluster's own backoff, but never a delay that the CA has asked for.
 * @param digest the digest of the settings; null on a node whose files may differ from those of the lease holder
 */
export function nextAttemptOf(wanted: PlannedOrder, view: OrderingView, digest: string | null): NextAttempt {
  const { book, settings, nowMs } = view
  const { id, replaced } = wanted
  const ofThisCa = <T extends { readonly directory: string }>(record: T | undefined): T | undefined =>
    record?.directory === settings.directory ? record : undefined
  const attempts = ofThisCa(book.attempts.get(id))
  const outage = ofThisCa(book.outage.get('ca'))
  const request = book.requests.get(id)
  const isAsked = request !== undefined && request.index !== attempts?.request
  const counts = (record: { readonly settings: string }): boolean =>
    !isAsked && (digest === null || digest === record.settings)

  const waits: { readonly until: number; readonly problem?: OrderProblem | undefined }[] = []
  if (attempts && counts(attempts)) waits.push({ until: attempts.nextAttemptAt, problem: attempts.problem })
  const own = waits[0]?.problem
  if (outage && counts(outage))
    waits.push({
      until: outage.at + retryMs(outage.failures, wanted.previous, outage.at),
      problem: outage.problem,
    })
  waits.push(...limitsOf(wanted, view).filter(({ until }) => until > nowMs))
  const urgent = replaced !== null && isUrgent(replaced, nowMs)
  const dueAt = request?.isRenewal ? 0 : wanted.dueAt
  const isPaced = !urgent && !isAsked && attempts?.order === undefined
  const pacedAt = isPaced ? (book.pace.get('attempts')?.at ?? 0) - (PACE_BURST - 1) * PACE_MS : 0
  const longest = waits.filter(({ problem }) => problem).sort((a, b) => b.until - a.until)[0]
  const isOutage = longest?.problem === outage?.problem
  return {
    isDue: dueAt <= nowMs,
    at: Math.max(dueAt, pacedAt, ...waits.map(({ until }) => until)),
    isUrgent: urgent,
    isPaced,
    problem: (isOutage && (longest?.until ?? 0) <= nowMs ? own : undefined) ?? longest?.problem ?? null,
    attempts,
  }
}

/** Computes the status of a wanted certificate for the API and the findings. */
export function statusOf(wanted: PlannedOrder, view: OrderingView): OrderStatus {
  const { id, names, wantedBy, covers, replaced, dueAt, refusal, solvers } = wanted
  const { isDue, at, problem, attempts } = nextAttemptOf(wanted, view, null)
  const status = {
    id,
    names,
    wantedBy,
    coveredBy: covers.map((cover) => cover.id),
    challenge: attempts?.order?.challenge ?? solvers[0]?.type ?? null,
    renewAt: replaced === null ? null : dueAt,
    nextAttemptAt: null,
    failures: 0,
    problem: null,
  }
  if (refusal !== null) return { ...status, state: 'refused', problem: refusal }
  if (!isDue) return { ...status, state: 'valid' }
  const tried = { ...status, failures: attempts?.failures ?? 0, problem }
  if ((attempts?.unfinished ?? 0) > 0) return { ...tried, state: 'ordering' }
  return { ...tried, state: problem ? 'failing' : 'waiting', nextAttemptAt: Math.max(at, view.nowMs) }
}

/** Returns the CA's rate limits that apply to an order. The limit of a domain applies only to new certificates, not to renewals. */
function limitsOf(
  { id }: PlannedOrder,
  { certificates, settings, limits }: OrderingView,
): readonly OrderRecordTypes['limits'][] {
  if (limits.size === 0) return []
  const isRenewal = certificates.get(id)?.directory === settings.directory
  const labels = isRenewal ? [] : baseOf(id).split('.')
  const domains = labels.map((_, at) => `domain/${labels.slice(at).join('.')}`)
  return ['account', `name/${id}`, ...domains].flatMap((scope) => limits.get(scope) ?? [])
}
