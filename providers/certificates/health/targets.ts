import { isIP } from 'node:net'
import { type Certificate, coveringNames } from '../certificate.ts'
import type { Handshake } from './handshake.ts'
import { isPassed, type RoutedNames } from './routed-names.ts'

/** More names than this are not looked at. */
export const TARGETS_MAX = 4000
/** Stands for the `*` of a wildcard in a handshake. */
const ANY_LABEL = 'constellation-check'

/** A name for which a Traefik should show a certificate of the cluster. */
export interface HandshakeTarget {
  /** May be a wildcard. */
  readonly name: string
  /** Those that are made out to it, the one that Traefik prefers first. Each of them is right. */
  readonly certificates: readonly Certificate[]
  /** Whether a router has the name, so that visitors ask for it. */
  readonly isRouted: boolean
}

/** What a server shows for a name. `own`: another certificate that fits and is in date. `invalid`: another one that is not. */
export type HandshakeVerdict = 'cluster' | 'own' | 'invalid' | 'default' | 'none' | 'failed'

/** Answers the certificates for a name: those with the very name, then those with its wildcard. */
export function coverage(certificates: readonly Certificate[]): (name: string) => readonly Certificate[] {
  const pairs = certificates.flatMap((certificate) =>
    certificate.names.map((name) => ({ name, certificate })),
  )
  const byName = Map.groupBy(pairs, ({ name }) => name)
  return (name) => [
    ...new Set(
      coveringNames(name).flatMap((each) => byName.get(each)?.map(({ certificate }) => certificate) ?? []),
    ),
  ]
}

/**
 * The names of the routers that a served certificate covers, then the other names of those certificates. The first kind matters
 * for a wildcard, because Traefik prefers an exact name in a certificate of its own. A handshake cannot ask for an IP address.
 */
export function targetsOf(served: readonly Certificate[], routed: RoutedNames): readonly HandshakeTarget[] {
  const covering = coverage(served)
  return [...new Set([...routed.terminated, ...served.flatMap(({ names }) => names)])]
    .filter((name) => isIP(name) === 0 && !isPassed(routed, name))
    .map((name) => ({ name, certificates: covering(name), isRouted: routed.terminated.has(name) }))
    .filter(({ certificates }) => certificates.length > 0)
    .slice(0, TARGETS_MAX)
}

/** The name to ask for in a handshake. */
export function serverName(name: string): string {
  return name.replace(/^\*/, ANY_LABEL)
}

export function verdictOf(
  handshake: Handshake,
  certificates: readonly Certificate[],
  nowMs: number,
): HandshakeVerdict {
  if (handshake.kind !== 'shown') return handshake.kind === 'failed' ? 'failed' : 'none'
  if (certificates.some(({ fingerprint }) => fingerprint === handshake.fingerprint)) return 'cluster'
  if (handshake.isTraefikDefault) return 'default'
  return handshake.fits && handshake.notBefore <= nowMs && nowMs <= handshake.notAfter ? 'own' : 'invalid'
}
