import { hash } from 'node:crypto'
import type { CallOptions } from '../../../consensus/client.ts'
import type { Clock, Timers } from '../../../runtime/clock.ts'
import type { CertificateStore } from '../store.ts'
import type { OrderBook, OrderRecords, OrderRecordTypes } from './book.ts'
import { type CertificateWishes, type OrderPlanInputs, planOrders, type WantedCertificate } from './plan.ts'
import type { OrderSettings } from './settings.ts'
import type { Solver } from './solver.ts'
import type { OrderProblem } from './status.ts'

/** The dependencies that ordering has on every node, whether or not the node holds the lease. */
export interface OrderingCollaborators {
  readonly book: OrderBook
  readonly store: CertificateStore
  readonly solvers: readonly Solver[]
  /** Null while ordering is off. */
  readonly settings: () => OrderSettings | null
  readonly wishes: (signal: AbortSignal) => Promise<CertificateWishes>
  readonly clock: Clock & Timers
}

/** A wanted certificate with the solvers that can validate its name, in order of preference. If there is none, `refusal` is set. */
export interface PlannedOrder extends WantedCertificate {
  readonly solvers: readonly Solver[]
}

/** The plan at one moment, together with the settings and records from which it was computed. */
export interface OrderingView extends OrderPlanInputs {
  readonly settings: OrderSettings
  readonly book: OrderRecords
  readonly plan: readonly PlannedOrder[]
  /** The rate limits of the configured CA, by scope. */
  readonly limits: ReadonlyMap<string, OrderRecordTypes['limits']>
}

const FAILURES_BEFORE_SINGLE_NAMES = 2
/** Codes of problems that orders for single names would hit too, so that giving up the wildcard would not help. */
const NOT_ABOUT_WILDCARDS = /^(ca-(unreachable|untrusted|rate-limit|account)|order-)/

/**
 * Reads the newest records, and then refreshes the certificate store. In the opposite order, a certificate that is stored between
 * the two reads would appear as neither stored nor being ordered.
 */
export async function readFresh(
  { book, store }: OrderingCollaborators,
  call: CallOptions,
): Promise<OrderRecords> {
  const records = await book.read('consistent', call)
  await store.refresh(call)
  return records
}

/** Computes the plan from these records, the stored certificates and the currently wanted names. */
export async function orderingViewOf(
  book: OrderRecords,
  settings: OrderSettings,
  collaborators: OrderingCollaborators,
  signal: AbortSignal,
): Promise<OrderingView> {
  const keepsFailing = (wildcard: string): boolean => {
    const { directory, failures = 0, problem } = book.attempts.get(wildcard) ?? {}
    const isOwnFault = problem !== undefined && !NOT_ABOUT_WILDCARDS.test(problem.code)
    return directory === settings.directory && failures >= FAILURES_BEFORE_SINGLE_NAMES && isOwnFault
  }
  const inputs = {
    certificates: new Map(collaborators.store.certificates),
    wishes: await collaborators.wishes(signal),
    asked: [...book.asked.keys()],
    renewals: book.renewals,
    settings,
    keepsFailing,
    nowMs: collaborators.clock.wall(),
  }
  const plan = await Promise.all(
    planOrders(inputs).map(async (wanted): Promise<PlannedOrder> => {
      if (wanted.refusal !== null) return { ...wanted, solvers: [] }
      const solvers = await solversFor(wanted.id, settings, collaborators.solvers, signal)
      return { ...wanted, solvers, refusal: solvers.length > 0 ? null : needsDns(wanted.id) }
    }),
  )
  const prefix = limitPrefix(settings.directory)
  const own = [...book.limits].filter(([name]) => name.startsWith(prefix))
  return {
    ...inputs,
    book,
    plan,
    limits: new Map(own.map(([name, limit]) => [name.slice(prefix.length), limit])),
  }
}

/**
 * Returns the solvers that can validate a name, DNS-01 first. A solver whose `serves` throws is included, so that the attempt
 * reports its error.
 */
export async function solversFor(
  name: string,
  { challenge }: OrderSettings,
  solvers: readonly Solver[],
  signal: AbortSignal,
): Promise<readonly Solver[]> {
  const allowed = { auto: ['dns-01', 'http-01'], dns: ['dns-01'], http: ['http-01'] }
  const candidates = allowed[name.startsWith('*.') ? 'dns' : challenge].flatMap((type) =>
    solvers.filter((solver) => solver.type === type),
  )
  const serves = await Promise.all(candidates.map((solver) => solver.serves(name, signal).catch(() => true)))
  return candidates.filter((_, at) => serves[at])
}

/** Creates the problem for a name that no solver can validate. */
export function needsDns(name: string): OrderProblem {
  const why = name.startsWith('*.') ? 'a wildcard needs' : 'the settings ask for'
  return {
    code: 'name-needs-dns',
    message: `${why} DNS-01, and no DNS writer of the cluster has a zone for it`,
  }
}

/** The requests to which a rate limit of the CA applies. */
export type RateLimitScope = 'account' | 'renewal-info' | `domain/${string}` | `name/${string}`

/** Returns the name under which a rate limit of this CA is stored in `limits`. */
export function limitName(directory: string, scope: RateLimitScope): string {
  return limitPrefix(directory) + scope
}

/** Returns the prefix of one CA's records in `limits`. The directory URL is hashed, because it may contain a secret. */
function limitPrefix(directory: string): string {
  return `${hash('sha256', directory).slice(0, 12)}/`
}
