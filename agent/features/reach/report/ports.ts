import type { CatalogInstance, Endpoint } from '../../../../discovery/catalog/types.ts'
import { formatHostPort, hostOf, isLoopback } from '../../../../discovery/host-port.ts'
import type { PeerId } from '../../../../discovery/mesh/types.ts'
import { isHiddenByNat, wayTo } from '../../../../providers/reach/dialer.ts'
import type { PortReach } from '../../../../providers/reach/report.ts'
import { openPorts } from '../../../../providers/reach/tunnels/ports.ts'
import { mayConnect, reachWishes } from '../../../../providers/reach/wishes.ts'

/** What the node that reports knows besides the catalog. */
export interface ReportingNode {
  readonly node: string
  /** The setting `providers.reach.tunnels_only`. */
  readonly tunnelsOnly: boolean
  /** The setting `providers.reach.tunnels`. */
  readonly hasTunnels: boolean
  /** The error codes of the local addresses (`ip:port`) at which it cannot listen. */
  readonly listenCodes: ReadonlyMap<string, string>
  /** Whether another host is behind NAT, and not in the network of this one. */
  isBeyondNat(host: PeerId): boolean
  /** The name of the node that relays tunnels to this owner. */
  via(owner: PeerId): string | null
}

const WHY_TUNNEL: ReadonlyMap<string, string> = new Map([
  ['nat', 'its host is behind NAT'],
  ['encryption', 'providers.reach.tunnels_only is on'],
  ['gate', 'its project confirms writes'],
])

type Port = Pick<PortReach, 'port' | 'protocol'>

/** For each port of a copy: direct, tunnelled or not at all, and why. */
export function portsOf(copy: CatalogInstance, reporter: ReportingNode): readonly PortReach[] {
  const { endpoints, port, tunnels = [] } = copy.service
  if (endpoints !== undefined && endpoints.length > 0)
    return endpoints.map((each) => ofEndpoint(copy, each, reporter))
  const ports = new Set(
    [port, ...tunnels.map(({ containerPort }) => containerPort)].filter((each) => each > 0),
  )
  if (ports.size > 0) return [...ports].map((each) => ofTcp(copy, each, reporter))
  const how =
    copy.service.source?.kind === 'docker'
      ? 'name one with the label `constellation.port`'
      : 'register it with one'
  return [none({ port: 0, protocol: 'tcp' }, `it has no port: ${how}`)]
}

function ofEndpoint(copy: CatalogInstance, endpoint: Endpoint, reporter: ReportingNode): PortReach {
  if (endpoint.protocol === 'tcp') return ofTcp(copy, endpoint.containerPort, reporter)
  const port: Port = { port: endpoint.containerPort, protocol: 'udp' }
  if (endpoint.problem !== undefined) return none(port, `${endpoint.problem}; UDP has no tunnel addresses`)
  const host = endpoint.address || copy.service.address || copy.node.record.address
  if (reporter.isBeyondNat(copy.node.record.id) && isHiddenByNat(copy, host))
    return none(port, 'its host is behind NAT, and UDP has no tunnel addresses')
  return direct(copy, port, host, endpoint.port)
}

function ofTcp(copy: CatalogInstance, number: number, reporter: ReportingNode): PortReach {
  const { record } = copy.node
  const port: Port = { port: number, protocol: 'tcp' }
  const way = wayTo(copy, number)
  if (way.kind === 'none') return none(port, `${way.why}, or ${howToTunnel(copy, number, reporter)}`)
  if (way.kind === 'direct') {
    if (reporter.isBeyondNat(record.id) && isHiddenByNat(copy, way.host))
      return none(port, `its host is behind NAT: ${howToTunnel(copy, number, reporter)}`)
    if (isLoopback(way.host) && !isLoopback(record.address)) {
      const how =
        copy.service.source?.kind === 'file'
          ? howToTunnel(copy, number, reporter)
          : 'put it into a service file for a tunnel'
      return none(port, `${way.host} is for its own host only: register another address, or ${how}`)
    }
    return direct(copy, port, way.host, way.port)
  }
  const address = formatHostPort({ host: way.tunnel.address, port: way.tunnel.port })
  const why = WHY_TUNNEL.get(way.tunnel.why) ?? 'the port is not published to other hosts'
  const problem = tunnelProblem(copy, reporter.listenCodes.get(address), reporter.node)
  return { ...port, way: 'tunnel', address, via: reporter.via(record.id), why, problem }
}

function direct({ node, service }: CatalogInstance, port: Port, host: string, number: number): PortReach {
  const why =
    service.source?.kind === 'docker' ? 'others reach the container there' : 'it was registered there'
  const ip = hostOf(host)
  if (ip === null) return none(port, `"${host}" is no IP address and no host name: register another`)
  const address = formatHostPort({ host: ip, port: number })
  return {
    ...port,
    way: 'direct',
    address,
    via: null,
    why,
    problem: node.alive ? null : 'its node has failed',
  }
}

function tunnelProblem(
  { node, service }: CatalogInstance,
  listenCode: string | undefined,
  self: string,
): string | null {
  if (!node.alive) return 'its node has failed'
  if (!mayConnect(service, self, node.record.name))
    return `${self} may not connect: add it to \`constellation.reach.nodes\``
  return listenCode === undefined
    ? null
    : `${self} cannot listen there (${listenCode}): run \`constellation doctor\``
}

function howToTunnel(
  { node, service }: CatalogInstance,
  port: number,
  { hasTunnels }: ReportingNode,
): string {
  if (node.record.declared !== undefined) return 'run an agent on its host'
  if (reachWishes(service).tunnel === false) return `change its label to \`constellation.tunnel=${port}\``
  const main = service.endpoints?.[0]?.containerPort ?? service.port
  const isOpen = (isOn: boolean): boolean => openPorts(service, main, isOn).some((each) => each.port === port)
  if (isOpen(hasTunnels))
    return 'see why its agent makes no tunnel: it may be too old, or not reach the container'
  return isOpen(true)
    ? 'turn tunnels on with `constellation settings set providers.reach.tunnels true`'
    : `ask for a tunnel with \`constellation.tunnel=${port}\``
}

function none(port: Port, why: string): PortReach {
  return { ...port, way: 'none', address: null, via: null, why, problem: null }
}
