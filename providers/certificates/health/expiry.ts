import { X509Certificate } from 'node:crypto'
import { compareText } from '../../../runtime/text.ts'
import { type Certificate, certificateBlocks, displayName } from '../certificate.ts'
import { DAY_MS } from '../ordering/timing.ts'
import type { RoutedNames } from './routed-names.ts'
import { coverage } from './targets.ts'

/** A certificate whose end matters, because no later one takes over its names. */
export interface NeededCertificate {
  readonly certificate: Certificate
  /** The names of routers for which it is the last certificate. */
  readonly routed: readonly string[]
  /** Whether the cluster orders a successor for all those names; without any, for all of its own. */
  readonly isRenewed: boolean
}

/** An issuer in a chain. */
export interface Issuer {
  readonly name: string
  readonly notAfter: number
}

/**
 * The certificates whose end somebody would notice, the first to end first. One that the cluster ordered for a service that is gone
 * just runs out. An imported one may serve routers that only Traefik knows, so it counts until it has expired.
 * @param wanted the names that the cluster orders, wildcards too
 */
export function neededOf(
  all: readonly Certificate[],
  { terminated }: RoutedNames,
  wanted: ReadonlySet<string>,
  nowMs: number,
): readonly NeededCertificate[] {
  const covering = coverage(all.toSorted((a, b) => b.notAfter - a.notAfter || compareText(a.id, b.id)))
  const lastFor = (name: string): Certificate | undefined =>
    covering(name).reduce<Certificate | undefined>(
      (last, each) => (last === undefined || each.notAfter > last.notAfter ? each : last),
      undefined,
    )
  const isWanted = (name: string): boolean => wanted.has(name) || wanted.has(name.replace(/^[^.]*/, '*'))
  const routedBy = Map.groupBy(terminated, lastFor)
  return all
    .flatMap((certificate) => {
      const routed = routedBy.get(certificate) ?? []
      const own = certificate.names.filter((name) => lastFor(name) === certificate)
      if (routed.length > 0) return { certificate, routed, isRenewed: routed.every(isWanted) }
      const isKept = certificate.directory === null && nowMs <= certificate.notAfter
      return own.some(isWanted) || (isKept && own.length > 0)
        ? { certificate, routed, isRenewed: own.some(isWanted) }
        : []
    })
    .sort(
      (a, b) =>
        a.certificate.notAfter - b.certificate.notAfter || compareText(a.certificate.id, b.certificate.id),
    )
}

/**
 * How near an end is, for a certificate with this lifetime. Whoever renews does so with a third left or more, so all steps lie
 * below that. The days keep a certificate for ten years from being reported for two of them.
 * @param endMs its own end, or that of an issuer
 */
export function nearness(
  { notBefore, notAfter }: Certificate,
  endMs: number,
  nowMs: number,
): 'far' | 'near' | 'late' | 'urgent' | 'over' {
  const isWithin = (share: number, days: number): boolean =>
    endMs - nowMs < Math.min((notAfter - notBefore) * share, days * DAY_MS)
  if (nowMs > endMs) return 'over'
  if (isWithin(1 / 20, 3)) return 'urgent'
  if (isWithin(1 / 6, 20)) return 'late'
  return isWithin(1 / 4, 30) ? 'near' : 'far'
}

const issuers = new WeakMap<Certificate, Issuer | null>()

/** The issuer in the chain that ends first, if that is before the certificate itself ends. */
export function earlyIssuer(certificate: Certificate): Issuer | null {
  const known = issuers.get(certificate)
  if (known !== undefined) return known
  const [, ...chain] = certificateBlocks(certificate.chain)
  const [first = null] = chain
    .map(issuerIn)
    .filter(({ notAfter }) => notAfter < certificate.notAfter)
    .sort((a, b) => a.notAfter - b.notAfter)
  issuers.set(certificate, first)
  return first
}

function issuerIn(pem: string): Issuer {
  const { subject, validToDate } = new X509Certificate(pem)
  return { name: displayName(subject), notAfter: validToDate.getTime() }
}
