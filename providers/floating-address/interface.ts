import { AddressError, failure } from './ip.ts'
import { isHostOf, type Subnet } from './subnet.ts'

/** An interface, as `ip -json address show` prints it. */
export interface Link {
  readonly ifname: string
  readonly altnames?: readonly string[]
  readonly flags: readonly string[]
  readonly addr_info: readonly (Subnet & { readonly dynamic?: boolean })[]
}

/** A route, as `ip -json route` prints it. */
export interface Route {
  readonly dst: string
  readonly dev?: string
  readonly gateway?: string
  readonly metric?: number
}

/** Where a floating address belongs on this host. */
export interface InterfacePlace {
  readonly device: string
  readonly subnet: Subnet
  /** The interfaces that are up in this very network, `device` among them. */
  readonly siblings: readonly string[]
}

/**
 * Chooses among the interfaces that have a link and whose network holds the address. As in the kernel, the narrowest network wins,
 * and then the lowest metric. `ip route get` cannot tell this: it may name a tunnel, and names loopback once the address is here.
 * @param named the name of the interface, or an alternative one; null = any
 * @param routes the routes of the main table that cover the address
 * @throws AddressError
 */
export function chooseInterface(
  address: string,
  named: string | null,
  links: readonly Link[],
  routes: readonly Route[],
): InterfacePlace {
  const owner = links.find((link) => link.addr_info.some((each) => each.local === address && !floats(each)))
  if (owner !== undefined)
    throw failure(`${address} is configured on ${owner.ifname}: remove it there, or choose an unused address`)
  const candidates = links
    .filter(({ flags }) => flags.includes('LOWER_UP'))
    .flatMap(({ ifname: device, altnames = [], addr_info }) =>
      addr_info
        .filter((subnet) => isHostOf(subnet, address))
        .map((subnet) => ({ device, altnames, subnet, metric: metricOf(device, subnet, routes) })),
    )
    .sort((a, b) => b.subnet.prefixlen - a.subnet.prefixlen || a.metric - b.metric)
  const best = candidates.find(({ device, altnames }) => [null, device, ...altnames].includes(named))
  if (best === undefined) {
    const which = named === null ? 'no interface' : `no interface ${named}`
    throw new AddressError(
      'ADDRESS_NO_NETWORK',
      `${which} is up in the network of ${address}: check the link, lb.address and lb.interface`,
    )
  }
  const siblings = candidates.filter(({ subnet }) => subnet.prefixlen === best.subnet.prefixlen)
  return { device: best.device, subnet: best.subnet, siblings: siblings.map(({ device }) => device) }
}

/** The interfaces that have the address in the form in which the agent adds it. */
export function carriersOf(address: string, links: readonly Link[]): string[] {
  return links
    .filter((link) => link.addr_info.some((each) => each.local === address && floats(each)))
    .map(({ ifname }) => ifname)
}

/** A network without a route comes after all others. */
function metricOf(device: string, { prefixlen }: Subnet, routes: readonly Route[]): number {
  const own = routes.filter(({ dev, dst }) => dev === device && dst.endsWith(`/${prefixlen}`))
  return Math.min(Number.MAX_SAFE_INTEGER, ...own.map(({ metric = 0 }) => metric))
}

function floats({ prefixlen, dynamic }: Link['addr_info'][number]): boolean {
  return prefixlen === 32 && dynamic === true
}
