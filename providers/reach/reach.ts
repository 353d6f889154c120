import type { Logger } from 'pino'
import type { Registry } from 'prom-client'
import type { AgentListener } from '../../discovery/agent-listeners.ts'
import type { LocalRecord } from '../../discovery/catalog/local-record.ts'
import type { Catalog } from '../../discovery/catalog/types.ts'
import type { HostPort } from '../../discovery/host-port.ts'
import type { Membership } from '../../discovery/membership/types.ts'
import type { Mesh } from '../../discovery/mesh/types.ts'
import type { Timers } from '../../runtime/clock.ts'
import { Connector } from './connector.ts'
import { CopyDialer } from './dialer.ts'
import { HostBridges } from './host-bridges.ts'
import { LocalListeners } from './listeners.ts'
import { ReachMetrics } from './metrics.ts'
import type { ReachOptions } from './options.ts'
import { CarriedTraffic } from './traffic.ts'
import { Carriers } from './tunnels/carriers.ts'
import { TunnelClaims } from './tunnels/claims.ts'
import { OwnTunnels, type TunnelOwner } from './tunnels/own-tunnels.ts'
import { TunnelListeners } from './tunnels/tunnel-listeners.ts'
import { TunnelServer } from './tunnels/tunnel-server.ts'
import { TrafficUsage } from './usage.ts'

/** What {@link Reach} works with. */
export interface ReachCollaborators {
  readonly owner: () => TunnelOwner
  readonly options: () => ReachOptions
  /** How many listeners of each kind the limit of open files allows. */
  readonly listenersMax?: number
  readonly mesh: Pick<Mesh, 'id' | 'sockets'>
  readonly membership: Pick<Membership, 'get' | 'local' | 'rttMs' | 'onChange'>
  readonly catalog: Pick<Catalog, 'indexOf' | 'nodes' | 'instances' | 'onChange'>
  readonly local: Pick<LocalRecord, 'record' | 'amend' | 'onChange'>
  /** Where this host reaches a port of a running container; else null. */
  readonly containerPlace: (instance: string, containerPort: number) => HostPort | null
  readonly agentListeners: () => readonly AgentListener[]
  readonly clock: Timers
  readonly log: Logger
  readonly metrics?: Registry
}

/**
 * The tunnels of one agent, and the means to carry connections. A connection travels like this: a client connects to a local address
 * (`listeners.ts`, `tunnels/entrances.ts`), the dialer opens a stream to the owner (`dialer.ts`, `tunnels/carriers.ts`), the owner
 * checks it against its own record (`tunnels/exits.ts`) and connects to the program (`connector.ts`). Only then do both agents
 * splice their ends (`bytes/`). Nothing here needs a quorum.
 */
export class Reach {
  readonly listeners: LocalListeners
  readonly dialer: CopyDialer
  readonly carriers: Carriers
  readonly traffic: CarriedTraffic
  readonly #with: ReachCollaborators
  readonly #tunnelServer: TunnelServer
  readonly #tunnelListeners: TunnelListeners
  readonly #own: OwnTunnels
  readonly #amendAgain: () => void
  #subscriptions: readonly (() => void)[] = []
  #isDue = false

  /** Call it before the catalog starts, so that the first record has its tunnels. */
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
    this.#tunnelServer = tunnelServer
    this.listeners = new LocalListeners({ ...shared, bridges: new HostBridges(clock) })
    this.carriers = new Carriers({ ...shared, openerFor: (from) => tunnelServer.openerFor(from) })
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
    this.#subscriptions = [
      catalog.onChange({ kind: 'services' }, () => this.#updateSoon()),
      local.onChange(() => this.#tunnelServer.review()),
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
  }

  /** Applies the options that are in force. */
  reconfigure(): void {
    this.#amendAgain()
    this.#updateSoon()
  }

  /** Still in this turn of the event loop, so that a listener is there before Traefik has read its address. */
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
