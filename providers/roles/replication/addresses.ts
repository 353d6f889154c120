import { networkInterfaces } from 'node:os'
import type { ServiceInstance } from '../../../discovery/catalog/types.ts'
import { formatHostPort, isLoopback } from '../../../discovery/host-port.ts'
import { RoleError } from '../errors.ts'
import type { InstanceAccess } from '../places.ts'
import type { ObservedCopy } from './types.ts'

/** An instance has no address under which it can be a member of a set. */
export class NoMemberAddressError extends RoleError {
  /** The message without the remedy. */
  readonly reason: string

  constructor(reason: string, remedy: string) {
    super('ROL_REFUSED', `${reason}; ${remedy}`)
    this.reason = reason
  }
}

/**
 * The `HOST:PORT` under which a port of an own instance becomes a member. That is its tunnel if others cannot connect directly.
 * @throws NoMemberAddressError if it has no address that others reach and that survives a restart
 */
export function memberAddress(service: ServiceInstance, port: number, access: InstanceAccess): string {
  const host = service.address || access.nodeAddress()
  // Otherwise whoever may register a service could have the agent reconfigure any database that it reaches.
  if (service.source === undefined && !isOwn(host, access))
    throw new NoMemberAddressError(
      `${host} is no IP address of its node`,
      'register a database of another host in a service file',
    )
  const tunnel = service.tunnels?.find(({ containerPort }) => containerPort === port)
  // The set stores the addresses of its members, so `providers.reach.tunnels_only` must not change them.
  if (tunnel !== undefined && tunnel.why !== 'encryption')
    return formatHostPort({ host: tunnel.address, port: tunnel.port })
  if (service.source?.kind !== 'docker') return formatHostPort({ host, port })
  const network = access.containerNetwork(service.id)
  const endpoint = service.endpoints?.find((each) => each.containerPort === port && each.protocol === 'tcp')
  if (endpoint === undefined && network?.isHost) return formatHostPort({ host, port })
  if (endpoint === undefined || endpoint.problem !== undefined)
    throw new NoMemberAddressError(
      `other hosts do not reach its port ${port}`,
      'publish it, or add it to constellation.tunnel',
    )
  if (network?.chosenPorts.includes(port) && endpoint.port !== port)
    throw new NoMemberAddressError(
      `Docker publishes its port ${port} on another port at each start`,
      `write "${port}:${port}"`,
    )
  return formatHostPort({ host: endpoint.address || host, port: endpoint.port })
}

/** Whether `HOST:PORT` means the host of whoever connects. The default addresses of tunnels do. */
export function isLocal(address: string): boolean {
  return isLoopback(address.replace(/:\d+$/, '').replace(/^\[|\]$/g, ''))
}

/** Why a copy cannot be in one set with these others; null if it can. */
export function whyApart(
  copy: ObservedCopy<unknown>,
  others: readonly ObservedCopy<unknown>[],
): string | null {
  for (const other of others) {
    if (other === copy) continue
    if (other.address === copy.address) return `it has the same address as ${other.key}, ${copy.address}`
    // A server that somebody has registered under the name of the service must get neither its password nor its data.
    if (other.hasLogin !== copy.hasLogin)
      return `only one of it and ${other.key} has the password of the service; give it to all copies and their agents`
    const why =
      whyUnreached(copy, other, `it cannot reach ${other.key}`) ??
      whyUnreached(other, copy, `${other.key} cannot reach it`)
    if (why !== null) return why
  }
  return null
}

function whyUnreached(from: ObservedCopy<unknown>, to: ObservedCopy<unknown>, cannot: string): string | null {
  // Two hosts behind NAT may share a network, so that is left to the attempt.
  if (to.nat === 'hidden' && from.nat === 'none')
    return `${cannot} behind NAT; list the ports of the copy behind NAT in constellation.tunnel`
  const address = [to.address, to.sentinelAddress].find(isLocal)
  if (address === undefined) return null
  const what = `${cannot} at ${address}`
  if (from.isBridged)
    return `${what} from its container; publish the port, or run "sudo constellation setup --bridge" on each host`
  return from.node === to.node || to.isOnEveryHost
    ? null
    : `${what} from another host; register an address that all reach`
}

function isOwn(host: string, access: InstanceAccess): boolean {
  const own = Object.values(networkInterfaces()).flatMap((each = []) => each.map(({ address }) => address))
  return isLoopback(host) || host === access.nodeAddress() || own.includes(host)
}
