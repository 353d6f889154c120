import type { LocalCatalog, ServiceInstance } from '../../../discovery/catalog/types.ts'
import type { HostPort } from '../../../discovery/host-port.ts'
import type { Membership } from '../../../discovery/membership/types.ts'
import type { PeerId } from '../../../discovery/mesh/types.ts'
import type { StreamOpener } from '../bytes/carrier.ts'
import type { Connector } from '../connector.ts'
import { ReachError } from '../errors.ts'
import type { CarriedTraffic, Upstream } from '../traffic.ts'
import { mayConnect } from '../wishes.ts'

/** Names a tunnel that the owner announces. The owner only compares these fields with its own record. */
export interface TunnelRequest {
  readonly service: string
  readonly id: string
  /** The tunnel's `containerPort`. */
  readonly port: number
}

interface TunnelServerCollaborators {
  readonly local: Pick<LocalCatalog, 'record'>
  readonly membership: Pick<Membership, 'get'>
  /** Where this host reaches a port of a running container; else null. */
  readonly containerPlace: (instance: string, containerPort: number) => HostPort | null
  readonly connector: Connector
  readonly traffic: CarriedTraffic
}

/** The owner's end of tunnels. It decides who may connect, and where to. */
export class TunnelServer {
  readonly #with: TunnelServerCollaborators
  /** The open connections, with what admitted them. */
  readonly #open = new Map<() => void, { readonly request: TunnelRequest; readonly from: PeerId }>()

  constructor(collaborators: TunnelServerCollaborators) {
    this.#with = collaborators
  }

  /** Connects a node, which may be this one, to an announced port. @throws ReachError, or the reason of the signal */
  async connect(request: TunnelRequest, from: PeerId, signal: AbortSignal): Promise<Upstream> {
    const service = this.#admitted(request, from)
    const { connector, local } = this.#with
    const upstream = await connector.connect(
      service,
      this.#target(service, request.port),
      local.record(),
      signal,
    )
    return {
      ...upstream,
      join: (client) => {
        const splice = upstream.join(client)
        const reset = (): void => splice.reset()
        this.#open.set(reset, { request, from })
        void splice.ended.then(() => this.#open.delete(reset))
        // The record may have changed while the program was being connected.
        if (!this.#mayStay(request, from)) reset()
        return splice
      },
    }
  }

  /** Answers the requests that another node sends over a carrier. */
  openerFor(from: PeerId): StreamOpener {
    return (request, stream) =>
      this.#with.traffic.accept(stream, (signal) => this.connect(Object(request), from, signal))
  }

  /** Resets the connections whose tunnel was closed, or whose node is no longer named. Those of a removed instance end with its program. */
  review(): void {
    for (const [reset, { request, from }] of this.#open) if (!this.#mayStay(request, from)) reset()
  }

  /** Tells whether only tunnels lead to an instance of this node, and none of them has an open connection. */
  isIdle(instance: string): boolean {
    const { tunnels, endpoints } = this.#with.local.record().services.get(instance) ?? {}
    if (tunnels === undefined || !endpoints?.every(({ problem }) => problem !== undefined)) return false
    return !this.#open.values().some(({ request }) => request.id === instance)
  }

  #mayStay(request: TunnelRequest, from: PeerId): boolean {
    try {
      if (this.#with.local.record().services.has(request.id)) this.#admitted(request, from)
      return true
    } catch {
      return false
    }
  }

  #admitted({ service: name, id, port }: TunnelRequest, from: PeerId): ServiceInstance {
    const record = this.#with.local.record()
    const service = record.services.get(id)
    if (
      service === undefined ||
      service.name !== name ||
      !service.tunnels?.some((each) => each.containerPort === port)
    )
      throw new ReachError('RCH_UNKNOWN', 'this node announces no such tunnel')
    // A node whose name another one holds is no member, and gets in only where all may.
    if (!mayConnect(service, this.#with.membership.get(from)?.name ?? '', record.name))
      throw new ReachError('RCH_FORBIDDEN', 'constellation.reach.nodes does not name this node')
    return service
  }

  #target(service: ServiceInstance, port: number): HostPort {
    if (service.source?.kind !== 'docker')
      return { host: service.address || this.#with.local.record().address, port }
    // The address of a container that has ended may already belong to another.
    const place = this.#with.containerPlace(service.id, port)
    if (place === null) throw new ReachError('RCH_REFUSED', 'its container does not run')
    return place
  }
}
