import { hash } from 'node:crypto'
import type { CallOptions } from '../../../consensus/client.ts'
import type { Clock, Timers } from '../../../runtime/clock.ts'
import type { CertificateStore } from '../store.ts'
import type { Book, OrderBook, Records } from './book.ts'
import { type PlanInputs, planOrders, type Wanted, type Wishes } from './plan.ts'
import type { OrderSettings } from './settings.ts'
import type { Solver } from './solver.ts'
import type { Problem } from './status.ts'

/** What ordering reads, on every node. */
export interface OrderingCollaborators {
  readonly book: OrderBook
  readonly store: CertificateStore
  readonly solvers: readonly Solver[]
  /** Null while ordering is off. */
  readonly settings: () => OrderSettings | null
  readonly wishes: (signal: AbortSignal) => Promise<Wishes>
  readonly clock: Clock & Timers
}

/** A wanted certificate with the solvers that may prove its name, the best first. Without any it has a refusal. */
export interface Planned extends Wanted {
  readonly solvers: readonly Solver[]
}

/** The plan at one moment, and what it follows from. */
export interface Survey extends PlanInputs {
  readonly settings: OrderSettings
  readonly book: Book
  readonly plan: readonly Planned[]
  /** Those of the present CA, by scope. */
  readonly limits: ReadonlyMap<string, Records['limits']>
}

const FAILURES_BEFORE_SINGLE_NAMES = 2
/** Single names would meet these too. */
const NOT_ABOUT_WILDCARDS = /^(ca-(unreachable|untrusted|rate-limit|account)|order-)/

/** Reads the records, and then the certificates. With the other order, one that is stored in between would seem neither there nor ordered. */
export async function readFresh({ book, store }: OrderingCollaborators, call: CallOptions): Promise<Book> {
  const records = await book.read('consistent', call)
  await store.refresh(call)
  return records
}

/** Makes the plan from these records, the store and the present wishes. */
export async function surveyOf(
  book: Book,
  settings: OrderSettings,
  collaborators: OrderingCollaborators,
  signal: AbortSignal,
): Promise<Survey> {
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
    planOrders(inputs).map(async (wanted): Promise<Planned> => {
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

/** The solvers that may prove a name, DNS-01 first. One that cannot tell yet counts, and then says why in the attempt. */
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

/** The problem of a name that no solver serves. */
export function needsDns(name: string): Problem {
  const why = name.startsWith('*.') ? 'a wildcard needs' : 'the settings ask for'
  return {
    code: 'name-needs-dns',
    message: `${why} DNS-01, and no DNS writer of the cluster has a zone for it`,
  }
}

/** Whom a pause of the CA concerns. */
export type Scope = 'account' | 'renewal-info' | `domain/${string}` | `name/${string}`

/** The name of a record in `limits`. */
export function limitName(directory: string, scope: Scope): string {
  return limitPrefix(directory) + scope
}

/** The URL of a directory may hold a secret, so it is hashed. */
function limitPrefix(directory: string): string {
  return `${hash('sha256', directory).slice(0, 12)}/`
}
