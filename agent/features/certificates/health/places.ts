import { isIP } from 'node:net'
import type { HostPort } from '../../../../discovery/host-port.ts'
import { isLoopback, parseTarget, uniqueAddresses } from '../../../config/host-port.ts'
import { PING_URL } from '../../traefik/setup/static-config.ts'

const HTTPS_PORT = 443

/**
 * Where the Traefik of this host may answer a handshake, the likeliest first.
 * @param checks the URLs of `certificates.entrance`, else the entries of `lb.check`: whoever has set them has said where it is
 * @param addresses those from which it polls, as a container does from a bridge, and that of the node
 */
export function placesOf(
  checks: readonly string[] | null,
  addresses: readonly string[],
): readonly HostPort[] {
  const named = (checks ?? []).flatMap((check) => {
    if (check.startsWith('check:') || check === PING_URL) return []
    if (!check.includes('://')) return parseTarget(check)
    const { hostname, port, protocol } = new URL(check)
    return {
      host: hostname.replace(/^\[|\]$/g, ''),
      port: Number(port || (protocol === 'https:' ? HTTPS_PORT : 80)),
    }
  })
  if (named.length > 0)
    return named.toSorted((a, b) => Number(b.port === HTTPS_PORT) - Number(a.port === HTTPS_PORT))
  const hosts = ['127.0.0.1', ...addresses.filter((address) => isIP(address) !== 0 && !isLoopback(address))]
  return uniqueAddresses(hosts.map((host) => ({ host, port: HTTPS_PORT })))
}
