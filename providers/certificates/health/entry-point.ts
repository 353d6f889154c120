import type { HostPort } from '../../../discovery/host-port.ts'
import type { HandshakeProbe } from './handshake.ts'
import { type HandshakeTarget, serverName, verdictOf } from './targets.ts'

const NOBODYS_NAME = 'constellation-check.invalid'
const NAMES_TRIED = 3

/**
 * The first of these places at which a Traefik answers; null if there is none. Another program may have port 443, and its
 * certificates are not ours to judge. Traefik gives itself away by what it does with an unknown name, or by a certificate of the
 * cluster. Any entry point will do, even one for plain HTTP, since all answer a handshake from the same certificates.
 */
export async function findEntryPoint(
  places: readonly HostPort[],
  targets: readonly HandshakeTarget[],
  { shake, signal }: { readonly shake: HandshakeProbe; readonly signal: AbortSignal },
): Promise<HostPort | null> {
  for (const place of places) {
    const verdict = verdictOf(await shake(place, NOBODYS_NAME, signal), [], 0)
    if (verdict === 'default' || verdict === 'none') return place
    if (verdict === 'failed') continue
    for (const { name, certificates } of targets.slice(0, NAMES_TRIED)) {
      if (verdictOf(await shake(place, serverName(name), signal), certificates, 0) === 'cluster') return place
    }
  }
  return null
}
