import { compareText } from '../../../runtime/text.ts'
import type { Ordered } from '../../traefik/document/resolvers.ts'
import { type Certificate, coveringNames } from '../certificate.ts'
import { baseOf, isWithin, whyUnorderable } from './names.ts'
import type { OrderSettings } from './settings.ts'
import type { OrderProblem } from './status.ts'
import { closeToExpiryAt, HOUR_MS, type RenewalRecord, renewAtOf } from './timing.ts'

/** What the labels and the settings ask for. */
export interface CertificateWishes {
  readonly routers: readonly Ordered[]
  /** `certificates.names`. */
  readonly names: readonly string[]
  /** Routers may ask only for names within these; for all if it is empty. */
  readonly domains: readonly string[]
  readonly nodeHosts: boolean
  /** The DNS zones that the cluster writes. */
  readonly zones: readonly string[]
  /** Why some wishes may be missing; null if none is. */
  readonly gap: string | null
}

/** All that the plan follows from. */
export interface OrderPlanInputs {
  readonly wishes: CertificateWishes
  /** The names of `certificates order`. */
  readonly asked: Iterable<string>
  readonly settings: Pick<OrderSettings, 'directory' | 'challenge'>
  readonly certificates: ReadonlyMap<string, Certificate>
  /** By id of the certificate. */
  readonly renewals: ReadonlyMap<string, RenewalRecord>
  /** Whether the orders for this wildcard keep failing. */
  readonly keepsFailing: (wildcard: string) => boolean
  readonly nowMs: number
}

/** A certificate to have. Each has one name, so that no name depends on another one's fate. */
export interface WantedCertificate {
  /** The name to order. */
  readonly id: string
  /** The wanted names that it is for, sorted. */
  readonly names: readonly string[]
  readonly wantedBy: readonly string[]
  /** The certificates that cover some of `names` best. */
  readonly covers: readonly Certificate[]
  /** The cover that is due first; null if a name has none. */
  readonly replaced: Certificate | null
  /** `replaced`, or else the expired certificate with this id. Its lifetime bounds the pause after a failure. */
  readonly previous: Certificate | null
  /** When the first of `names` needs a new certificate; 0 if one has none. */
  readonly dueAt: number
  /** Why it must not be ordered. */
  readonly refusal: OrderProblem | null
}

interface Wish {
  readonly by: Set<string>
  /** An operator has named it, and not only a label. */
  isExplicit: boolean
}

/** The clock of this node may be behind the CA's, and a certificate that has just come must count. */
const SKEW_MS = HOUR_MS

/** The certificates that the cluster should have, sorted by id. Pure. */
export function planOrders(inputs: OrderPlanInputs): readonly WantedCertificate[] {
  const wishes = wishesByName(inputs)
  // An operator has let these names in, and a change-over from Traefik's resolver must not lose them at their first renewal.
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
 * The ids of the certificates that the cluster has ordered and should remove: those that have expired and are not ordered again, and
 * those whose place another one has taken. Traefik would prefer such a one to a newer wildcard.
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

/** The wildcard, if any, that this wish makes the cluster order in place of single names. */
function wildcardFor(name: string, { isExplicit }: Wish, inputs: OrderPlanInputs): readonly string[] {
  const { wishes, settings, certificates, nowMs } = inputs
  const wildcard = coveringNames(name).at(-1) ?? name
  const isImplied = wildcard !== name
  const mayImply = !isExplicit && settings.challenge !== 'http' && isAllowed(wildcard, wishes)
  if (isImplied && !(mayImply && isWithin(baseOf(wildcard), wishes.zones))) return []
  if (wishes.zones.length === 0) return []
  // Trouble with DNS that passes must not turn one certificate into fifty.
  const held = certificates.get(wildcard)
  const canWait = held?.directory === settings.directory && nowMs < closeToExpiryAt(held)
  return inputs.keepsFailing(wildcard) && !canWait ? [] : [wildcard]
}

/** Answers, for a name, the valid certificate that is due last. The one that ends last may be due while a newer one is not. */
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

/** One from another CA than the present one is due from its start. */
function dueAtOf(certificate: Certificate, { settings, renewals, nowMs }: OrderPlanInputs): number {
  const { id, directory, notBefore } = certificate
  const isForeign = directory !== null && directory !== settings.directory
  return Math.max(isForeign ? Math.min(notBefore, nowMs) : renewAtOf(certificate, renewals.get(id)), 1)
}
