/* Where the proxy in front of Traefik is, as seen from this host. */
import { BlockList, isIPv4 } from 'node:net'
import { networkInterfaces } from 'node:os'
import type { Container } from '../../../../providers/docker/engine/container.ts'
import { encodeProxy, type FrontProxy } from '../../../../providers/traefik/front-proxy/front-proxy.ts'
import { isLoopback } from '../../../config/host-port.ts'
import type { FeatureViews } from '../../../contract/views.ts'
import { isInBridge, isOnHost } from '../poller.ts'
import { lostAddresses } from './containers.ts'

type Interfaces = ReturnType<typeof networkInterfaces>

const LOST = new WeakMap<object, Map<string, readonly string[]>>()

/** Returns the proxy that the managed Traefik of this host has named in its last poll; null if it has named none. */
export function ownProxy({ traefik }: Pick<FeatureViews, 'traefik'>): FrontProxy | null {
  // Any container can poll, and only the secret proves that it is the Traefik of this host.
  return (
    traefik?.polls
      .list()
      .find(({ keys, providers, isOnHostNetwork }) => keys === 'valid' && providers && isOnHostNetwork)
      ?.proxy ?? null
  )
}

/** Returns the containers of this host in any state; none if the agent does not read Docker. */
export function ownContainers({ containers }: Pick<FeatureViews, 'containers'>): readonly Container[] {
  return containers?.source.fates().map(({ translation }) => translation.container) ?? []
}

/** Returns the addresses of a proxy that its container on this host has lost. A held poll asks up to 20 times a second, so the answer is kept until a container changes. */
export function lostHere(proxy: FrontProxy, views: Pick<FeatureViews, 'containers'>): readonly string[] {
  const fates = views.containers?.source.fates()
  if (fates === undefined) return []
  return LOST.getOrInsert(fates, new Map()).getOrInsertComputed(encodeProxy(proxy), () =>
    lostAddresses(proxy, ownContainers(views), isInBridge),
  )
}

/** Tells whether visitors arrive at ports 80 and 443 of this host, where the proxy listens. */
export function listensHere(
  { type, addresses }: FrontProxy,
  interfaces: Interfaces = networkInterfaces(),
): boolean {
  return type !== 'cloudflared' && addresses.some((each) => isLoopback(each) || isOnHost(each, interfaces))
}

/** Returns the address at which the proxy reaches Traefik. `outer` is the one for other machines. */
export function upstreamHost(
  { addresses }: FrontProxy,
  outer: string,
  interfaces: Interfaces = networkInterfaces(),
): string {
  const [first = ''] = addresses
  if (isLoopback(first)) return isIPv4(first) ? '127.0.0.1' : '::1'
  if (!isInBridge(first, interfaces)) return outer
  const family = isIPv4(first) ? 'ipv4' : 'ipv6'
  const gateway = Object.values(interfaces)
    .flatMap((entries = []) => entries)
    .find(({ address, cidr }) => {
      if (cidr === null || isIPv4(address) !== isIPv4(first)) return false
      const network = new BlockList()
      network.addSubnet(address, Number(cidr.split('/')[1]), family)
      return network.check(first, family)
    })
  return gateway?.address ?? outer
}
