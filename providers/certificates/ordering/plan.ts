import { compareText } from '../../../runtime/text.ts'
import type { Ordered } from '../../traefik/document/resolvers.ts'
import { type Certificate, coveringNames } from '../certificate.ts'
import { baseOf, isWithin, whyUnorderable } from './names.ts'
import type { OrderSettings } from './settings.ts'
import type { OrderProblem } from './status.ts'
import { closeToExpiryAt, HOUR_MS, type RenewalRecord, renewAtOf } from './timing.ts'

/** The names for which router labels and settings request certificates, and the rules that restrict them. */
export interface CertificateWishes {
  readonly routers: readonly Ordered[]
  /** `certificates.names`. */
  readonly names: readonly string[]
  /** Routers may request only names within these domains. An empty list allows all names. */
  readonly domains: readonly string[]
  readonly nodeHosts: boolean
  /** The DNS zones that the cluster writes. */
  readonly zones: readonly string[]
  /** Why this node's list of names may be incomplete, or null if it is complete. Nothing is ordered or removed while it is set. */
  readonly gap: string | null
}

/** The inputs of `planOrders`. */
export interface OrderPlanInputs {
  readonly wishes: CertificateWishes
  /** The names requested with `certificates order`. */
  readonly asked: Iterable<string>
  readonly settings: Pick<OrderSettings, 'directory' | 'challenge'>
  readonly certificates: ReadonlyMap<string, Certificate>
  /** By id of the certificate. */
  readonly renewals: ReadonlyMap<string, RenewalRecord>
  /** Whether the orders for this wildcard keep failing. */
  readonly keepsFailing: (wildcard: string) => boolean
  readonly nowMs: number
}

/** A certificate that the cluster should have. Each is ordered for one name or wildcard, so a failing name blocks no other order. */
export interface WantedCertificate {
  /** The name to order. */
  readonly id: string
  /** The wanted names that the certificate covers, sorted. */
  readonly names: readonly string[]
  readonly wantedBy: readonly string[]
  /** The stored certificates that cover `names`: for each name, the certificate whose renewal is due last. */
  readonly covers: readonly Certificate[]
  /** The certificate in `covers` whose renewal is due first; null if one of the names has no certificate. */
  readonly replaced: Certificate | null
  /** `replaced`, or else the expired certificate with this id. Its lifetime bounds the pause after a failure. */
  readonly previous: Certificate | null
  /** The earliest time at which one of `names` needs a new certificate; 0 if one of them has no certificate. */
  readonly dueAt: number
  /** Why the certificate must not be ordered; null if it may be. */
  readonly refusal: OrderProblem | null
}

interface Wish {
  readonly by: Set<string>
  /** The name comes from a setting or a command, and not only from a label. */
  isExplicit: boolean
}

/** How far in the future a certificate may start and still count as valid, because this node's clock may be behind the CA's. */
const SKEW_MS = HOUR_MS

/** Computes the certificates that the cluster should have, sorted by id. It has no side effects. */
export function planOrders(inputs: OrderPlanInputs): readonly WantedCertificate[] {
  const wishes = wishesByName(inputs)
  // Names that already have a certificate are allowed even outside `domains`. Otherwise certificates that an operator has
  // imported from Traefik's resolver would never be renewed.
  const held = new Set([...inputs.certificates.values()].flatMap(({ names }) => names))
  const refusals = new Map(
    [...wishes].map(([name, { isExplicit }]) => [
      name,
      refusalOf(name, isExplicit || held.has(name), inputs),
    ]),
  )
  const wildcards = new Set(
    [...wishes].flatMap(([name, wish]) => (refusals.get(name) ? [] : wildcardFor(name, wish, inputs))),
  )
  const groups = Map.groupBy([...wishes.keys()].sort(compareText), (name) =>
    refusals.get(name) ? name : (coveringNames(name).find((each) => wildcards.has(each)) ?? name),
  )
  const coverOf = coverFinder(inputs)
  return [...groups]
    .map(([id, names]): WantedCertificate => {
      const covers = names.map(coverOf)
      const first = covers.reduce((a, b) => (b.dueAt < a.dueAt ? b : a))
      return {
        id,
        names,
        wantedBy: [...new Set(names.flatMap((name) => [...(wishes.get(name)?.by ?? [])]))].sort(compareText),
        covers: [...new Set(covers.flatMap(({ certificate }) => certificate ?? []))],
        replaced: first.certificate,
        previous: first.certificate ?? inputs.certificates.get(id) ?? null,
        dueAt: first.dueAt,
        refusal: wildcards.has(id) ? null : (refusals.get(id) ?? null),
      }
    })
    .sort((a, b) => compareText(a.id, b.id))
}

/**
 * Returns the ids of the ordered certificates to remove: expired certificates that are no longer wanted, and certificates that
 * another has replaced. A replaced certificate must go because Traefik would prefer its exact name to a newer wildcard.
 */
export function obsoleteOf(plan: readonly WantedCertificate[], inputs: OrderPlanInputs): readonly string[] {
  const { certificates, nowMs } = inputs
  const ordered = new Set(plan.flatMap(({ id, refusal }) => (refusal === null ? [id] : [])))
  const coverOf = coverFinder(inputs)
  const isObsolete = (old: Certificate): boolean => {
    const isDue = dueAtOf(old, inputs) <= nowMs
    const isReplaced = old.names.map(coverOf).every(({ certificate: next, dueAt }) => {
      if (next === null || next === old || dueAt <= nowMs || next.notBefore > nowMs) return false
      return isDue || (next.directory !== null && !ordered.has(old.id))
    })
    return isReplaced || (old.notAfter < nowMs && !ordered.has(old.id))
  }
  return [...certificates.values()]
    .filter((each) => each.directory !== null && isObsolete(each))
    .map(({ id }) => id)
}

function wishesByName({ wishes, asked }: OrderPlanInputs): ReadonlyMap<string, Wish> {
  const all = new Map<string, Wish>()
  const add = (names: Iterable<string>, by: string, isExplicit: boolean): void => {
    for (const name of names) {
      const wish = all.get(name) ?? { by: new Set(), isExplicit }
      wish.by.add(by)
      wish.isExplicit ||= isExplicit
      all.set(name, wish)
    }
  }
  for (const { router, names, isNodeHost } of wishes.routers)
    if (wishes.nodeHosts || !isNodeHost) add(names, `router ${router}`, false)
  add(wishes.names, 'certificates.names', true)
  add(asked, 'certificates order', true)
  return all
}

function refusalOf(
  name: string,
  isAdmitted: boolean,
  { wishes, settings }: OrderPlanInputs,
): OrderProblem | null {
  const reason = whyUnorderable(name, settings.directory)
  if (reason !== null) return { code: 'name-not-orderable', message: reason }
  if (isAdmitted || isAllowed(name, wishes)) return null
  const domains = wishes.domains.map((domain) => `"${domain}"`).join(', ')
  return { code: 'name-outside-domains', message: `labels may ask only for names in ${domains}` }
}

function isAllowed(name: string, { domains }: CertificateWishes): boolean {
  return domains.length === 0 || isWithin(name, domains)
}

/** Returns the wildcard to order for a wanted name, or an empty list if the name calls for no wildcard. */
function wildcardFor(name: string, { isExplicit }: Wish, inputs: OrderPlanInputs): readonly string[] {
  const { wishes, settings, certificates, nowMs } = inputs
  const wildcard = coveringNames(name).at(-1) ?? name
  const isImplied = wildcard !== name
  const mayImply = !isExplicit && settings.challenge !== 'http' && isAllowed(wildcard, wishes)
  if (isImplied && !(mayImply && isWithin(baseOf(wildcard), wishes.zones))) return []
  if (wishes.zones.length === 0) return []
  // A failing wildcard falls back to single names only if its certificate is missing or about to expire. Otherwise a temporary
  // DNS problem would turn one certificate into many.
  const held = certificates.get(wildcard)
  const canWait = held?.directory === settings.directory && nowMs < closeToExpiryAt(held)
  return inputs.keepsFailing(wildcard) && !canWait ? [] : [wildcard]
}

/**
 * Returns a function that finds, for a name, the valid certificate whose renewal is due last. Comparing expiry dates would not
 * do: a long-lived certificate can be due while a newer one that expires earlier is not.
 */
function coverFinder(
  inputs: OrderPlanInputs,
): (name: string) => { certificate: Certificate | null; dueAt: number } {
  const best = new Map<string, { certificate: Certificate; dueAt: number }>()
  for (const certificate of inputs.certificates.values()) {
    if (certificate.notAfter <= inputs.nowMs || certificate.notBefore > inputs.nowMs + SKEW_MS) continue
    const dueAt = dueAtOf(certificate, inputs)
    for (const name of certificate.names)
      if (dueAt > (best.get(name)?.dueAt ?? 0)) best.set(name, { certificate, dueAt })
  }
  return (name) =>
    coveringNames(name)
      .flatMap((each) => best.get(each) ?? [])
      .sort((a, b) => b.dueAt - a.dueAt)[0] ?? { certificate: null, dueAt: 0 }
}

/** Returns when a certificate is due for renewal. A certificate ordered from a CA other than the configured one is due at once. */
function dueAtOf(certificate: Certificate, { settings, renewals, nowMs }: OrderPlanInputs): number {
  const { id, directory, notBefore } = certificate
  const isForeign = directory !== null && directory !== settings.directory
  return Math.max(isForeign ? Math.min(notBefore, nowMs) : renewAtOf(certificate, renewals.get(id)), 1)
}
