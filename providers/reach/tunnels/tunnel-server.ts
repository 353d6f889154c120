import type { Duplex } from 'node:stream'
import type { LocalCatalog, ServiceInstance } from '../../../discovery/catalog/types.ts'
import type { HostPort } from '../../../discovery/host-port.ts'
import type { Membership } from '../../../discovery/membership/types.ts'
import type { PeerId } from '../../../discovery/mesh/types.ts'
import { onFirstUse } from '../../../runtime/on-first-use.ts'
import type { StreamOpener } from '../bytes/carrier.ts'
import type { Connector } from '../connector.ts'
import { codeOf, ReachError } from '../errors.ts'
import type { Gate, GateCollaborators } from '../gate/gate.ts'
import type { CarriedTraffic, Upstream } from '../traffic.ts'
import { gateProject, mayConnect } from '../wishes.ts'

const gateModule = onFirstUse<typeof import('../gate/gate.ts')>(import.meta, '../gate/gate.ts')

/** Names a tunnel that the owner announces. The owner only compares these fields with its own record. */
export interface TunnelRequest {
  readonly service: string
  readonly id: string
  /** The tunnel's `containerPort`. */
  readonly port: number
}

/** What has admitted an open connection. */
interface Admission {
  readonly request: TunnelRequest
  readonly from: PeerId
  readonly isGated: boolean
}

interface TunnelServerCollaborators extends Omit<GateCollaborators, 'isHere'> {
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
  readonly #open = new Map<() => void, Admission>()
  #gate: Gate | undefined

  constructor(collaborators: TunnelServerCollaborators) {
    this.#with = collaborators
  }

  /** Connects a node, which may be this one, to an announced port. @throws ReachError, or the reason of the signal */
  async connect(request: TunnelRequest, from: PeerId, signal: AbortSignal): Promise<Upstream> {
    const service = this.#admitted(request, from)
    const { connector, local } = this.#with
    const project = confirmingProject(service, request.port)
    const admission = { request, from, isGated: project !== undefined }
    const upstream = await connector.connect(
      service,
      this.#target(service, request.port),
      local.record(),
      signal,
      project === undefined ? undefined : (socket) => this.#behindGate(socket, project),
    )
    return {
      ...upstream,
      join: (client) => {
        const splice = upstream.join(client)
        const reset = (): void => splice.reset()
        this.#open.set(reset, admission)
        void splice.ended.then(() => this.#open.delete(reset))
        // The record may have changed while the program was being connected.
        if (!this.#mayStay(admission)) reset()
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
    for (const [reset, admission] of this.#open) if (!this.#mayStay(admission)) reset()
  }

  /** Tells whether only tunnels lead to an instance of this node, and none of them has an open connection. */
  isIdle(instance: string): boolean {
    const { tunnels, endpoints } = this.#with.local.record().services.get(instance) ?? {}
    if (tunnels === undefined || !endpoints?.every(({ problem }) => problem !== undefined)) return false
    return !this.#open.values().some(({ request }) => request.id === instance)
  }

  #behindGate(socket: Duplex, project: string): Duplex {
    this.#gate ??= new (gateModule().Gate)({
      ...this.#with,
      isHere: (name) =>
        this.#with.local
          .record()
          .services.values()
          .some((service) => gateProject(service) === name),
    })
    return this.#gate.wrap(socket, project)
  }

  #mayStay({ request, from, isGated }: Admission): boolean {
    if (!this.#with.local.record().services.has(request.id)) return true
    try {
      // A published port may have led to a new container before the record had that container's label.
      return confirmingProject(this.#admitted(request, from), request.port) === undefined || isGated
    } catch (error) {
      // The gate's tunnel closes only with its container, whose last answers may still be held.
      return isGated && codeOf(error) === 'RCH_UNKNOWN'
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

/** Returns the project that confirms the answers of a tunnel, if that tunnel leads through the gate. */
function confirmingProject(service: ServiceInstance, port: number): string | undefined {
  const isGated = service.tunnels?.some(({ containerPort, why }) => containerPort === port && why === 'gate')
  return isGated ? gateProject(service) : undefined
}
