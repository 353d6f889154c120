/**
 * Reach carries TCP connections from clients on this host to copies (instances) of services on any host. It offers two kinds of
 * local address, each from one half of a configured range (`addresses.ts`):
 *
 * - A tunnel leads to one port of one copy that other hosts cannot connect to, because the port is not published or its host is
 *   behind NAT. The agent of that copy is the owner, and the agent of the client is the caller.
 * - An `any` address leads to a usable copy of a service, or to a copy with a given tag such as `primary`.
 *
 * Invariants
 *
 * - Nothing here needs a quorum. Routing follows the gossiped catalog and the labels in it (`wishes.ts`).
 * - The owner alone chooses the address of a tunnel and publishes it in its record, so the address is the same on every host. No
 *   agent listens at an address that two live tunnels claim.
 * - A caller names a tunnel, never a target address. The owner connects only to ports that its own record announces.
 * - The local listeners accept only this host and the admitted containers on its bridges (`listeners.ts`, `host-bridges.ts`).
 * - With `tunnelsOnly`, a port that others could reach gets a tunnel too, and the dialer never connects without one.
 * - Another copy is tried only while no byte of the client has been forwarded, so the agent never repeats a request.
 * - A FIN is forwarded after its data, and any other end resets the other side, so a truncated download never looks complete.
 * - The `primary` address leads nowhere while two copies claim that role, or while a partition may hide a promotion.
 *
 * A connection through a tunnel
 *
 * 1. The owner adds tunnels to its instances (`tunnels/own-tunnels.ts`, `tunnels/ports.ts`). Every agent finds them in the catalog
 *    (`tunnels/claims.ts`) and listens at their addresses (`tunnels/tunnel-listeners.ts`, which also explains retries).
 * 2. A client connects, and the caller counts the connection against its limits (`traffic.ts`, `usage.ts`).
 * 3. The dialer (`dialer.ts`) opens a stream on a carrier: a connection to the owner that many streams share, separate from the
 *    connection that Raft uses (`tunnels/carriers.ts`). A copy on the same host needs no carrier.
 * 4. The owner checks the request against its record (`tunnels/tunnel-server.ts`) and connects to the program, within the quotas
 *    of the service (`connector.ts`).
 * 5. Only then do both agents forward bytes (`bytes/splice.ts`). Framing and flow control are also in `bytes/`.
 * 6. If the container's project confirms writes, the owner holds the answers to writing HTTP requests (`gate/gate.ts`).
 *
 * A connection to an `any` address
 *
 * 1. `any/proxy.ts` listens at the addresses that `any/names.ts` assigns, and hands the client to the `any/balancer.ts` of the
 *    service.
 * 2. `any/route.ts` lists the usable copies, and `any/picker.ts` chooses one. `any/breaker.ts` tracks the copies that failed.
 * 3. `any/connection.ts` tries copies until one accepts. The dialer uses the tunnel of a copy if there is one, and otherwise
 *    connects directly.
 *
 * The published TCP and UDP ports of projects use carriers too, as `forwarding/forwarding.ts` explains.
 *
 * Settings, findings, the `reach` command and the wiring are in `agent/features/reach`.
 */

import type { Logger } from 'pino'
import type { Registry } from 'prom-client'
import type { AgentListener } from '../../discovery/agent-listeners.ts'
import type { LocalRecord } from '../../discovery/catalog/local-record.ts'
import type { Catalog } from '../../discovery/catalog/types.ts'
import type { HostPort } from '../../discovery/host-port.ts'
import type { Membership } from '../../discovery/membership/types.ts'
import type { Mesh, PeerId } from '../../discovery/mesh/types.ts'
import type { Timers } from '../../runtime/clock.ts'
import { onFirstUse } from '../../runtime/on-first-use.ts'
import type { StreamOpener } from './bytes/carrier.ts'
import { Connector } from './connector.ts'
import { CopyDialer, type ServiceCopy } from './dialer.ts'
import type { Forwarding } from './forwarding/forwarding.ts'
import type { ProjectPorts } from './forwarding/types.ts'
import type { WriteConfirmer } from './gate/types.ts'
import { HostBridges } from './host-bridges.ts'
import { type ContainerCheck, LocalListeners } from './listeners.ts'
import { ReachMetrics } from './metrics.ts'
import type { ReachOptions } from './options.ts'
import { CarriedTraffic } from './traffic.ts'
import { Carriers } from './tunnels/carriers.ts'
import { TunnelClaims } from './tunnels/claims.ts'
import { OwnTunnels, type TunnelOwner } from './tunnels/own-tunnels.ts'
import { TunnelListeners } from './tunnels/tunnel-listeners.ts'
import { TunnelServer } from './tunnels/tunnel-server.ts'
import { TrafficUsage } from './usage.ts'

const forwardingModule = onFirstUse<typeof import('./forwarding/forwarding.ts')>(
  import.meta,
  './forwarding/forwarding.ts',
)

/** What {@link Reach} works with. */
export interface ReachCollaborators {
  readonly owner: () => TunnelOwner
  readonly options: () => ReachOptions
  /** How many listeners of each kind the limit of open files allows. */
  readonly listenersMax?: number
  /** How many UDP flows it allows. */
  readonly flowsMax?: number
  /** It is called once, when a port is first forwarded. */
  readonly projectPorts: () => ProjectPorts
  readonly mesh: Pick<Mesh, 'id' | 'sockets'>
  readonly membership: Pick<Membership, 'get' | 'local' | 'rttMs' | 'onChange'>
  readonly catalog: Pick<Catalog, 'indexOf' | 'nodes' | 'instances' | 'onChange'>
  readonly local: Pick<LocalRecord, 'record' | 'amend' | 'onChange'>
  /** Where this host reaches a port of a running container; else null. */
  readonly containerPlace: (instance: string, containerPort: number) => HostPort | null
  /** Hears of each connection that the tunnel at this `ip:port` leads to another copy than its own. */
  readonly onFallback?: (address: string, copy: ServiceCopy) => void
  /** Returns what releases the answers that the gate holds. Without it, no write is acknowledged. */
  readonly confirmer?: () => WriteConfirmer | undefined
  /** Metrics name projects only while this says that access control is off. */
  readonly isAccessOff?: () => boolean
  readonly admitsContainer: ContainerCheck
  readonly agentListeners: () => readonly AgentListener[]
  readonly clock: Timers
  readonly log: Logger
  readonly metrics?: Registry
}

/** Creates and runs the tunnels of one agent. `AnyProxy` shares its listeners and its dialer. */
export class Reach {
  readonly listeners: LocalListeners
  readonly dialer: CopyDialer
  readonly carriers: Carriers
  readonly traffic: CarriedTraffic
  readonly #with: ReachCollaborators
  readonly tunnelServer: TunnelServer
  readonly #tunnelListeners: TunnelListeners
  readonly #own: OwnTunnels
  readonly #amendAgain: () => void
  readonly #flowCarriers: Carriers
  readonly #createForwarding: () => Forwarding
  #forwarding: Forwarding | undefined
  #subscriptions: readonly (() => void)[] = []
  #isDue = false

  /** Create this object before the catalog starts, so that the first published record already has its tunnels. */
  constructor(collaborators: ReachCollaborators) {
    const { mesh, local, clock, owner } = collaborators
    const usage = new TrafficUsage()
    const base = { ...collaborators, usage, metrics: new ReachMetrics(usage, collaborators.metrics) }
    const traffic = new CarriedTraffic(base)
    const shared = {
      ...base,
      traffic,
      connector: new Connector({ ...collaborators, traffic }),
      claims: new TunnelClaims(base),
    }
    const tunnelServer = new TunnelServer(shared)
    this.#with = collaborators
    this.traffic = traffic
    this.tunnelServer = tunnelServer
    this.listeners = new LocalListeners({ ...shared, bridges: new HostBridges(clock) })
    this.carriers = new Carriers({ ...shared, openerFor: (from) => this.#openerFor(from) })
    const acceptFlow: StreamOpener = (request, stream) => this.forwarding().acceptFlow(request, stream)
    // With their own usage, the windows of flows take nothing from those of connections.
    this.#flowCarriers = new Carriers(
      { ...shared, usage: new TrafficUsage(), openerFor: () => acceptFlow },
      'flows/1',
    )
    const carriers = { tcp: this.carriers, udp: this.#flowCarriers }
    this.#createForwarding = () =>
      new (forwardingModule().Forwarding)({ ...shared, carriers, ports: collaborators.projectPorts() })
    this.dialer = new CopyDialer(
      { id: mesh.id, name: owner().name },
      { ...shared, tunnelServer, carriers: this.carriers },
    )
    this.#tunnelListeners = new TunnelListeners({ ...shared, listeners: this.listeners, dialer: this.dialer })
    this.#own = new OwnTunnels(shared)
    this.#amendAgain = local.amend((service) => this.#own.amend(service))
  }

  async start(): Promise<void> {
    const { catalog, local } = this.#with
    this.carriers.start()
    this.#flowCarriers.start()
    this.#subscriptions = [
      catalog.onChange({ kind: 'services' }, () => this.#updateSoon()),
      local.onChange(() => this.tunnelServer.review()),
    ]
    this.reconfigure()
  }

  /** Refuses new connections, gives open ones up to three seconds to finish their requests, and resets them. */
  async stop(): Promise<void> {
    for (const unsubscribe of this.#subscriptions) unsubscribe()
    this.#subscriptions = []
    this.#tunnelListeners.stop()
    this.listeners.stop()
    await this.traffic.stop()
    this.carriers.stop()
    this.#flowCarriers.stop()
    this.#forwarding?.stop()
  }

  /** Returns what carries the forwarded ports of projects. The first call loads its code. */
  forwarding(): Forwarding {
    this.#forwarding ??= this.#createForwarding()
    return this.#forwarding
  }

  /** Applies the options that are in force. */
  reconfigure(): void {
    this.#amendAgain()
    this.#updateSoon()
  }

  #openerFor(from: PeerId): StreamOpener {
    const openTunnel = this.tunnelServer.openerFor(from)
    return (request, stream) =>
      'project' in Object(request)
        ? this.forwarding().acceptConnection(request, stream)
        : openTunnel(request, stream)
  }

  /** Updates the tunnels within this turn of the event loop, so that a listener exists before Traefik reads its address. */
  #updateSoon(): void {
    if (this.#isDue) return
    this.#isDue = true
    process.nextTick(() => {
      this.#isDue = false
      if (this.#subscriptions.length === 0) return
      if (this.#own.review(this.#with.local.record())) this.#amendAgain()
      this.#tunnelListeners.update()
    })
  }
}
