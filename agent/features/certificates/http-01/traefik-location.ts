import { isIP } from 'node:net'
import { networkInterfaces } from 'node:os'
import type { HostPort } from '../../../../discovery/host-port.ts'
import type { TraefikLocation } from '../../../../providers/certificates/http-01/probe.ts'
import { isLoopback } from '../../../config/host-port.ts'
import { isOnHost } from '../../traefik/poller.ts'

const HOSTS_MAX = 16

/**
 * Where the Traefik that polls from this address may take requests. It may listen on one address of its host only, and the ports
 * of a container may be published under other numbers.
 * @param urls `certificates.entrance`; with an empty list there is no place to look
 */
export function traefikLocationOf(
  poller: string,
  urls: readonly string[] | null,
  interfaces: ReturnType<typeof networkInterfaces> = networkInterfaces(),
): TraefikLocation {
  const isLocal = isIP(poller) === 0 || isLoopback(poller) || isOnHost(poller, interfaces)
  if (urls !== null) {
    const [http, https] = ['http:', 'https:'].map((scheme) => placeIn(urls, scheme))
    const host = (http ?? https)?.host
    if (host === undefined) return { kind: 'set', entrances: [] }
    const entrance = { http: http ?? { host, port: 80 }, https: https ?? { host, port: 443 } }
    return { kind: 'set', entrances: [entrance] }
  }
  const own = Object.values(interfaces)
    .flatMap((entries = []) => entries)
    .filter(({ scopeid }) => !scopeid)
    .map(({ address }) => address)
  const hosts = new Set([...(isIP(poller) === 0 ? [] : [poller]), ...(isLocal ? own : [])])
  return {
    kind: isLocal ? 'local' : 'remote',
    entrances: [...hosts]
      .slice(0, HOSTS_MAX)
      .map((host) => ({ http: { host, port: 80 }, https: { host, port: 443 } })),
  }
}

function placeIn(urls: readonly string[], scheme: string): HostPort | undefined {
  const url = urls.map((each) => new URL(each)).find(({ protocol }) => protocol === scheme)
  if (url === undefined) return undefined
  return {
    host: url.hostname.replace(/^\[|\]$/g, ''),
    port: Number(url.port || (scheme === 'http:' ? 80 : 443)),
  }
}
