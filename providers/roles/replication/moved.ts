import { isIP } from 'node:net'
import type { ServiceInstance } from '../../../discovery/catalog/types.ts'
import { splitHostPort } from '../../../discovery/health/probes/address.ts'
import type { HostPort } from '../../../discovery/host-port.ts'
import { messageOf } from '../../../runtime/errors.ts'
import { takesConnections } from '../../../runtime/takes-connections.ts'
import { RoleError } from '../errors.ts'
import type { InstanceAccess } from '../places.ts'
import { memberAddress, NoMemberAddressError } from './addresses.ts'

const CONNECT_MS = 2000

/** A port of an instance, and the `HOST:PORT` under which its set knows that port; "" if it does not. */
interface Named {
  readonly port: number
  readonly name: string
}

/** The problem of a member that has moved. @param now a clause that says where it is */
export function movedText(old: string, now: string): string {
  return `the set knows it as ${old}, but ${now}; go back, or follow "Moving a set" in the reference of roles`
}

/**
 * Connections that are open outlive an address, so the database itself shows nothing until they break. An operator may have given
 * the member another address on purpose, which is fine while it takes connections.
 * @throws RoleError `ROL_MOVED` if a name in the set no longer leads to this own instance
 */
export async function requireUnmoved(
  service: ServiceInstance,
  ports: readonly Named[],
  access: InstanceAccess,
  isOpen: (place: HostPort) => Promise<boolean> = (place) => takesConnections(place, CONNECT_MS),
): Promise<void> {
  for (const { port, name } of ports) {
    const place = splitHostPort(name)
    // A host name may mean something else to the agent than to the members.
    if (place === null || isIP(place.host) === 0) continue
    let now: string
    try {
      const address = memberAddress(service, port, access)
      if (address === name) continue
      now = `it is at ${address} now`
    } catch (error) {
      // The agent must not connect anywhere for an instance of another host.
      if (service.source === undefined) throw error
      now = error instanceof NoMemberAddressError ? error.reason : messageOf(error)
    }
    // The former port of a tunnel may be open because another program has taken it.
    const isTunnel = service.tunnels?.some(({ address }) => address === place.host)
    if (isTunnel || !(await isOpen(place))) throw new RoleError('ROL_MOVED', movedText(name, now))
  }
}
