import { lookup } from 'node:dns/promises'
import { BlockList, isIP } from 'node:net'
import { mainPort } from '../../discovery/catalog/main-port.ts'
import type { CatalogInstance, Tunnel } from '../../discovery/catalog/types.ts'
import { hostOf, isLoopback } from '../../discovery/host-port.ts'
import type { PeerId } from '../../discovery/mesh/types.ts'
import type { Timers } from '../../runtime/clock.ts'
import { abortable } from '../../runtime/wait.ts'
import { isIn } from './addresses.ts'
import type { Connector } from './connector.ts'
import { ReachError } from './errors.ts'
import type { ReachMetrics } from './metrics.ts'
import type { ReachOptions } from './options.ts'
import type { CarriedTraffic, Upstream } from './traffic.ts'
import type { Carriers } from './tunnels/carriers.ts'
import { openPorts } from './tunnels/ports.ts'
import type { TunnelRequest, TunnelServer } from './tunnels/tunnel-server.ts'
import { mayConnect, NO_GATE } from './wishes.ts'

/** What a dial needs to know of an instance. */
export type ServiceCopy = Pick<CatalogInstance, 'node' | 'service'>

/** How others get to one TCP port of an instance. */
export type PathToCopy =
  | { readonly kind: 'tunnel'; readonly tunnel: Tunnel }
  | { readonly kind: 'direct'; readonly host: string; readonly port: number }
  | { readonly kind: 'none'; readonly why: string }

interface DialerCollaborators {
  readonly options: () => ReachOptions
  readonly carriers: Pick<Carriers, 'open'>
  readonly tunnelServer: Pick<TunnelServer, 'connect'>
  readonly connector: Connector
  readonly traffic: CarriedTraffic
  readonly clock: Timers
  readonly metrics: ReachMetrics
}

/** Link-local addresses hold the metadata services of clouds, and the unspecified ones mean this host. */
const NEVER = new BlockList()
NEVER.addSubnet('169.254.0.0', 16)
NEVER.addSubnet('0.0.0.0', 8)
NEVER.addSubnet('fe80::', 10, 'ipv6')
NEVER.addAddress('::', 'ipv6')
const LOOPBACK = new BlockList()
LOOPBACK.addSubnet('127.0.0.0', 8)
LOOPBACK.addAddress('::1', 'ipv6')

/** The way to a port of a copy, by default its main one. */
export function wayTo({ node, service }: ServiceCopy, containerPort = mainPort(service)): PathToCopy {
  const tunnel = service.tunnels?.find((each) => each.containerPort === containerPort)
  if (tunnel !== undefined) return { kind: 'tunnel', tunnel }
  if (
    openPorts(service, mainPort(service), false).some(
      ({ port, isGated }) => isGated && port === containerPort,
    )
  )
    return { kind: 'none', why: NO_GATE }
  const host = service.address || node.record.address
  if (service.endpoints === undefined && containerPort > 0)
    return { kind: 'direct', host, port: containerPort }
  const endpoint = service.endpoints?.find(
    (each) => each.containerPort === containerPort && each.protocol === 'tcp',
  )
  if (endpoint === undefined) return { kind: 'none', why: 'it has no such TCP port' }
  if (endpoint.problem !== undefined) return { kind: 'none', why: endpoint.problem }
  return { kind: 'direct', host: endpoint.address || host, port: endpoint.port }
}

/** Whether this address of a copy is of no use to others if its host is behind NAT. In another home it may be another machine's. */
export function isHiddenByNat({ node, service }: ServiceCopy, address: string): boolean {
  return address === node.record.address && service.labels?.['constellation.address'] === undefined
}

/** Connects this node to a copy of a service, through its tunnel if it has one. */
export class CopyDialer {
  readonly #self: { readonly id: PeerId; readonly name: string }
  readonly #with: DialerCollaborators

  constructor(self: { readonly id: PeerId; readonly name: string }, collaborators: DialerCollaborators) {
    this.#self = self
    this.#with = collaborators
  }

  /**
   * Resolves once the program has accepted the connection. It has no time limit but the signal.
   * @param containerPort by default the main port
   * @throws ReachError, or the reason of the signal
   */
  async dial(
    copy: ServiceCopy,
    signal: AbortSignal,
    containerPort = mainPort(copy.service),
  ): Promise<Upstream> {
    const { clock, metrics } = this.#with
    return await metrics.attempt(clock, () => this.#dial(copy, containerPort, signal))
  }

  async #dial(copy: ServiceCopy, containerPort: number, signal: AbortSignal): Promise<Upstream> {
    const { carriers, tunnelServer, connector, traffic } = this.#with
    const { service } = copy
    const owner = copy.node.record
    const way = wayTo(copy, containerPort)
    if (way.kind === 'none') throw new ReachError('RCH_UNKNOWN', way.why)
    if (way.kind === 'tunnel') {
      const request: TunnelRequest = { service: service.name, id: service.id, port: containerPort }
      if (owner.id === this.#self.id) return await tunnelServer.connect(request, owner.id, signal)
      return traffic.upstream(await carriers.open(owner.id, request, signal))
    }
    if (this.#with.options().tunnelsOnly)
      throw new ReachError('RCH_FORBIDDEN', 'it has no tunnel, and providers.reach.tunnels_only is on')
    if (!mayConnect(service, this.#self.name, owner.name))
      throw new ReachError('RCH_FORBIDDEN', 'constellation.reach.nodes does not name this node')
    return await connector.connect(
      service,
      { host: await abortable(this.#resolve(way.host, copy), signal), port: way.port },
      owner,
      signal,
    )
  }

  /** Whoever may register a service chooses its address. That must not lead into this host's loopback, or back to this agent. */
  async #resolve(address: string, { node: { record }, service }: ServiceCopy): Promise<string> {
    const host = hostOf(address) ?? ''
    const ip = isIP(host) !== 0 ? host : (await lookup(host).catch(() => null))?.address
    if (!ip) throw new ReachError('RCH_UNREACHABLE', `"${address}" has no IP address`)
    // Only a label gives a container an address on loopback, and whoever builds an image writes labels.
    const isHere =
      (record.id === this.#self.id && service.source?.kind !== 'docker') ||
      (record.declared === undefined && isLoopback(record.address))
    const family = isIP(ip) === 6 ? 'ipv6' : 'ipv4'
    const isWrong =
      NEVER.check(ip, family) ||
      isIn(this.#with.options().range, ip.replace(/^::ffff:/i, '')) ||
      (LOOPBACK.check(ip, family) && !isHere)
    if (isWrong) throw new ReachError('RCH_FORBIDDEN', `its address ${ip} is not one of its host`)
    return ip
  }
}
