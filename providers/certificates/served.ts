import { compareText } from '../../runtime/text.ts'
import { type Certificate, coveringNames } from './certificate.ts'

/** What Traefik gets at one moment. */
export interface Served {
  /** The one that ends last comes first, because Traefik takes the first of two for the same names. */
  readonly certificates: readonly Certificate[]
  /** When time alone may change the list, in milliseconds since the epoch; perhaps infinite. */
  readonly untilMs: number
}

/**
 * Picks the certificates to serve. Traefik prefers an exact name to a wildcard whatever their dates, so one that is not valid now
 * would hide a good one. It stays only while no valid one covers any of its names: a client that has pinned it, or whose clock is
 * right where ours is wrong, is better off with it than with Traefik's default.
 */
export function servedOf(all: Iterable<Certificate>, nowMs: number): Served {
  const sorted = [...all].sort((a, b) => b.notAfter - a.notAfter || compareText(a.id, b.id))
  const isValid = ({ notBefore, notAfter }: Certificate): boolean => notBefore <= nowMs && nowMs <= notAfter
  const covered = new Set(sorted.filter(isValid).flatMap(({ names }) => names))
  const hides = ({ names }: Certificate): boolean =>
    names.flatMap(coveringNames).some((name) => covered.has(name))
  const changes = sorted.flatMap(({ notBefore, notAfter }) => [notBefore, notAfter + 1])
  return {
    certificates: sorted.filter((each) => isValid(each) || !hides(each)),
    untilMs: changes.reduce((first, ms) => (ms > nowMs && ms < first ? ms : first), Number.POSITIVE_INFINITY),
  }
}
