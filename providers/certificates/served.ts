import { compareText } from '../../runtime/text.ts'
import { type Certificate, coveringNames } from './certificate.ts'

/** What Traefik gets at one moment. */
export interface ServedCertificates {
  /** The one that ends last comes first, because Traefik takes the first of two for the same names. */
  readonly certificates: readonly Certificate[]
  /** When time alone may change the list, in milliseconds since the epoch; perhaps infinite. */
  readonly untilMs: number
}

/**
 * Picks the certificates to serve. Traefik prefers an exact name to a wildcard whatever their dates, so one that is not valid now
 * would hide a good one. It stays only while no valid one covers any of its names: a client that has pinned it, or whose clock is
 * right where ours is wrong, is better off with it than with Traefik's default. One whose names all have a later certificate goes
 * with a tenth of its life left, because Traefik hears of its end only a moment after it.
 */
export function servedOf(all: Iterable<Certificate>, nowMs: number): ServedCertificates {
  const sorted = [...all].sort((a, b) => b.notAfter - a.notAfter || compareText(a.id, b.id))
  const isValid = ({ notBefore, notAfter }: Certificate): boolean => notBefore <= nowMs && nowMs <= notAfter
  // The one that ends last is the last entry for its names.
  const coveredUntil = new Map(
    sorted
      .filter(isValid)
      .reverse()
      .flatMap(({ names, notAfter }) => names.map((name) => [name, notAfter])),
  )
  const hides = ({ names }: Certificate): boolean =>
    names.flatMap(coveringNames).some((name) => coveredUntil.has(name))
  const isOutlived = ({ names, notAfter }: Certificate): boolean =>
    names.every((name) => coveringNames(name).some((each) => (coveredUntil.get(each) ?? 0) > notAfter))
  const goesAt = (each: Certificate): number =>
    isOutlived(each) ? each.notAfter - Math.ceil((each.notAfter - each.notBefore) / 10) : each.notAfter + 1
  const changes = sorted.flatMap((each) => [each.notBefore, goesAt(each)])
  return {
    certificates: sorted.filter((each) => (isValid(each) && nowMs < goesAt(each)) || !hides(each)),
    untilMs: changes.reduce((first, ms) => (ms > nowMs && ms < first ? ms : first), Number.POSITIVE_INFINITY),
  }
}
