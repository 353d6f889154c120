import { isIP, isIPv6, SocketAddress } from 'node:net'
import { type AgentListener, mayReachAgent } from '../../../../discovery/agent-listeners.ts'
import type { CatalogInstance } from '../../../../discovery/catalog/types.ts'
import { formatHostPort, hostOf } from '../../../../discovery/host-port.ts'
import { labelsOf, placementOf } from '../../../../providers/traefik/instance/placement.ts'
import { hasPort, tcpPlace } from '../../../../providers/traefik/instance/servers.ts'
import { byKey } from '../../../../runtime/text.ts'
import type { Instance, TemplateService, Texts } from '../data.ts'

type Way = Pick<Instance, 'address' | 'port' | 'endpoint' | 'problem'>

/** A service as templates on the node `self` see it. */
export function serviceOf(
  name: string,
  instances: readonly CatalogInstance[],
  self: string,
  agents: readonly AgentListener[],
): TemplateService {
  const tags = [...new Set(instances.flatMap(({ service }) => service.tags))].sort()
  return { name, tags, all_instances: instances.map((each) => instanceOf(each, self, agents)) }
}

/** The same texts in an order that does not depend on how they came to this node. */
export function sorted(texts: Texts): Texts {
  return Object.fromEntries(Object.entries(texts).sort(byKey))
}

function instanceOf(instance: CatalogInstance, self: string, agents: readonly AgentListener[]): Instance {
  const { service, node, status } = instance
  const way = wayTo(instance, agents)
  const { placement, unsure } = placementOf(labelsOf(instance))
  const isKeptFree = placement.drain === true || placement.mirror !== undefined || unsure !== null
  const ports = (service.endpoints ?? []).flatMap(({ protocol, containerPort }) => {
    const endpoint = protocol === 'tcp' ? wayTo(instance, agents, containerPort).endpoint : null
    return endpoint === null ? [] : [[containerPort, endpoint] as const]
  })
  return {
    id: service.id,
    service: service.name,
    node: node.record.name,
    local: node.record.name === self,
    ...way,
    ip: way.address !== null && isIP(way.address) !== 0 && !way.address.includes('%') ? way.address : null,
    ports: Object.fromEntries(ports),
    status,
    healthy: status !== 'critical' && node.alive && !node.cordoned && !isKeptFree && way.problem === null,
    weight: placement.weight ?? (status === 'warning' ? service.weights.warning : service.weights.passing),
    tags: service.tags,
    meta: sorted(service.meta),
    labels: sorted(service.labels ?? {}),
  }
}

function wayTo(instance: CatalogInstance, agents: readonly AgentListener[], containerPort?: number): Way {
  const { record } = instance.node
  const own = instance.service.address || record.address
  const place = hasPort(instance) ? tcpPlace(instance, containerPort) : { host: own, port: null }
  if (typeof place === 'string') return noWay(place)
  // Anything may be registered as an address.
  const host = usualForm(hostOf(place.host))
  if (host === null) return noWay('its address is no IP address and no host name')
  const { port } = place
  if (port === null) return { address: host, port, endpoint: null, problem: null }
  // A label may have chosen the address and the port, and the proxy that reads the template would send visitors there.
  if (instance.service.source?.kind === 'docker' && mayReachAgent(agents, { host, port }, record))
    return noWay(`it may be an agent, since agents listen at port ${port}`)
  return { address: host, port, endpoint: formatHostPort({ host, port }), problem: null }
}

function noWay(problem: string): Way {
  return { address: null, port: null, endpoint: null, problem }
}

/** nginx refuses some ways to write an IPv6 address, such as `1:2:3:4:5:6:7::`. */
function usualForm(host: string | null): string | null {
  if (host === null || !isIPv6(host) || host.includes('%')) return host
  return new SocketAddress({ address: host, family: 'ipv6' }).address
}
