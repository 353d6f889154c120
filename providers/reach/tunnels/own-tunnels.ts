import { isDeepStrictEqual } from 'node:util'
import type { NodeRecord, ServiceInstance, Tunnel } from '../../../discovery/catalog/types.ts'
import { isLoopback } from '../../../discovery/host-port.ts'
import { addressFor, isIn } from '../addresses.ts'
import type { ReachOptions } from '../options.ts'
import { type TunnelClaims, tunnelKey } from './claims.ts'
import { openPorts } from './ports.ts'

/** This node, as others see it. */
export interface TunnelOwner {
  readonly name: string
  readonly address: string
  readonly isBehindNat: boolean
}

interface OwnTunnelsCollaborators {
  readonly owner: () => TunnelOwner
  readonly options: () => Pick<ReachOptions, 'tunnels' | 'tunnelsOnly' | 'range' | 'port'>
  readonly claims: Pick<TunnelClaims, 'isTaken' | 'hasLost'>
}

type Need = Pick<Tunnel, 'containerPort' | 'why'> & { readonly isHttp: boolean }

/**
 * Gives the instances of this node their tunnels. The owner decides and the others copy, because "can I reach it?" has another
 * answer on each host, and the document of Traefik must not.
 */
export class OwnTunnels {
  readonly #with: OwnTunnelsCollaborators
  /** By key of the tunnel. A source registers an instance again without its tunnels. */
  readonly #addresses = new Map<string, string>()

  constructor(collaborators: OwnTunnelsCollaborators) {
    this.#with = collaborators
  }

  /** The instance with the tunnels that it needs now; the same object if it has them. */
  amend(service: ServiceInstance): ServiceInstance {
    const { port, ...switches } = this.#with.options()
    const tunnels = needsOf(service, this.#with.owner(), switches).flatMap(
      ({ containerPort, why, isHttp }): Tunnel[] => {
        const address = this.#address(service, containerPort)
        return address === null
          ? []
          : [{ containerPort, address, port, ...(isHttp && { retryPort: port + 1 }), why }]
      },
    )
    const { tunnels: before = [], ...plain } = service
    if (isDeepStrictEqual(tunnels, before)) return service
    const amended = { ...plain, ...(tunnels.length > 0 && { tunnels }) }
    const [main] = service.endpoints ?? []
    if (main?.problem === undefined) return amended
    // Such a container has no other address, so DNS and Consul's API give the tunnel.
    const tunnel = tunnels.find(({ containerPort }) => containerPort === main.containerPort)
    return { ...amended, address: tunnel?.address ?? '', port: tunnel?.port ?? 0 }
  }

  /** Forgets the tunnels that the record no longer has. True if one of the others must leave its address. */
  review({ name, services }: NodeRecord): boolean {
    if (this.#addresses.size === 0) return false
    const keys = new Set(
      services
        .values()
        .flatMap((service) =>
          (service.tunnels ?? []).map((each) => tunnelKey(name, service, each.containerPort)),
        ),
    )
    for (const key of this.#addresses.keys()) if (!keys.has(key)) this.#addresses.delete(key)
    return this.#addresses.entries().some(([key, address]) => this.#with.claims.hasLost(address, key))
  }

  #address(service: ServiceInstance, containerPort: number): string | null {
    const { claims, options, owner } = this.#with
    const { range } = options()
    const key = tunnelKey(owner().name, service, containerPort)
    const kept =
      this.#addresses.get(key) ??
      service.tunnels?.find((each) => each.containerPort === containerPort)?.address
    const stays = kept !== undefined && isIn(range, kept, 'tunnels') && !claims.hasLost(kept, key)
    const isTaken = (address: string): boolean =>
      claims.isTaken(address, key) || this.#addresses.values().some((own) => own === address)
    const address = stays ? kept : addressFor(key, range, 'tunnels', isTaken)
    if (address !== null) this.#addresses.set(key, address)
    return address
  }
}

/** The ports that may have a tunnel, and that others cannot or must not reach directly. */
function needsOf(
  service: ServiceInstance,
  owner: TunnelOwner,
  { tunnels, tunnelsOnly }: Pick<ReachOptions, 'tunnels' | 'tunnelsOnly'>,
): readonly Need[] {
  const { endpoints } = service
  const [first] = endpoints ?? []
  const main =
    endpoints === undefined ? service.port || null : first?.protocol === 'tcp' ? first.containerPort : null
  const whyAt = (address: string): Need['why'] | null =>
    whyHidden(service, address, owner) ??
    (tunnelsOnly && isOnOwner(service, address, owner) ? 'encryption' : null)
  const needs = openPorts(service, main, tunnels || tunnelsOnly).flatMap(
    ({ port, isHttp, isGated }): Need[] => {
      if (endpoints === undefined) {
        const why = whyAt(service.address)
        return why === null ? [] : [{ containerPort: port, why, isHttp }]
      }
      const tcp = endpoints.filter(({ protocol }) => protocol === 'tcp')
      const endpoint =
        tcp.find((each) => each.containerPort === port) ?? tcp.find((each) => each.port === port)
      if (endpoint === undefined) return []
      if (isGated) return [{ containerPort: endpoint.containerPort, why: 'gate', isHttp }]
      const why = endpoint.problem === undefined ? whyAt(endpoint.address) : 'unpublished'
      return why === null ? [] : [{ containerPort: endpoint.containerPort, why, isHttp }]
    },
  )
  return needs.filter(
    (need, at) => needs.findIndex((each) => each.containerPort === need.containerPort) === at,
  )
}

/**
 * Why others cannot use an address; null if they can, or if a tunnel must not lead there. Any other address than the node's own was
 * chosen by somebody who knows the network. Only a service file may open a port on loopback, since the API is open to more people.
 */
function whyHidden(
  { source, labels }: ServiceInstance,
  address: string,
  owner: TunnelOwner,
): Need['why'] | null {
  if (labels?.['constellation.address'] !== undefined) return null
  if (address === '' || address === owner.address) return owner.isBehindNat ? 'nat' : null
  return source?.kind === 'file' && isLoopback(address) && !isLoopback(owner.address) ? 'unpublished' : null
}

/** Whether the program at an address surely runs on this host. A tunnel to any other would send clear text on its last stretch. */
function isOnOwner({ source, labels }: ServiceInstance, address: string, owner: TunnelOwner): boolean {
  if (address === '' || address === owner.address) return true
  return source?.kind === 'docker' && labels?.['constellation.address'] === undefined
}
