import type { CatalogInstance, Endpoint, Tunnel } from '../../../discovery/catalog/types.ts'
import { formatHostPort, type HostPort, hostOf } from '../../../discovery/host-port.ts'
import { gateProject, NO_GATE } from '../../reach/wishes.ts'
import { LabelError } from '../errors.ts'
import { isObject, type Json, type JsonObject, newObject, objectAt } from '../syntax/json.ts'

/** The protocols for which Traefik has routers and services. */
export type Protocol = 'http' | 'tcp' | 'udp'

const SCHEMES: readonly string[] = ['http', 'https', 'h2c']

/** The servers of a load balancer, or the reason why others can reach none of this instance. */
interface FilledServers {
  readonly servers: readonly JsonObject[]
  readonly unreachable?: string
}

/**
 * Completes the servers of a load balancer, as labels describe them, with the address of the instance. A `url` is kept. Any
 * other server gets the address and port of the instance, unless labels give others. If the instance lists its ports, the
 * label `server.port` means the port of the container, else that of the host. Without that label, the main port is used.
 * A port with a tunnel gets the address of the tunnel; with `retries` that from which the agent tries an equal copy.
 * @throws LabelError for an invalid address
 */
export function fillServers(
  protocol: Protocol,
  written: Json | undefined,
  instance: CatalogInstance,
  label: string,
  retries = false,
): FilledServers {
  const items = Array.isArray(written) && written.length > 0 ? written : [newObject()]
  const servers: JsonObject[] = []
  let unreachable: string | undefined
  for (const item of items) {
    const filled = fillServer(protocol, isObject(item) ? item : newObject(), instance, label, retries)
    if (typeof filled === 'string') unreachable = filled
    else servers.push(filled)
  }
  return unreachable === undefined ? { servers } : { servers, unreachable }
}

/** A server of an instance that leads to no other copy, for the routes of single nodes. */
export function exactServer(server: JsonObject, { service }: CatalogInstance): JsonObject {
  const url = String(server.url)
  const tunnel = service.tunnels?.find(({ address, retryPort }) => url.endsWith(`//${address}:${retryPort}`))
  return tunnel === undefined
    ? server
    : Object.assign(newObject(), server, { url: url.replace(/\d+$/, `${tunnel.port}`) })
}

/** True if the instance has a port of its own. */
export function hasPort({ service }: CatalogInstance): boolean {
  return service.port > 0 || (service.endpoints ?? []).length > 0
}

/** Where this host reaches a TCP port of an instance, by default its main one; or a sentence on why it cannot. */
export function tcpPlace(instance: CatalogInstance, containerPort?: number): HostPort | string {
  try {
    return place('tcp', instance, containerPort?.toString(), '')
  } catch (error) {
    if (error instanceof LabelError) return 'it has no TCP port'
    throw error
  }
}

/** The port on which the program behind a load balancer listens, inside its container; undefined for a URL or several servers. */
export function programPort(
  protocol: Protocol,
  written: Json | undefined,
  { service }: CatalogInstance,
): number | undefined {
  const [first, ...others] = Array.isArray(written) ? written : []
  const { port, url } = objectAt(first)
  if (url !== undefined || others.length > 0) return undefined
  const wanted = port === undefined ? undefined : Number(port)
  return choose(endpointsFor(protocol, service), wanted)?.containerPort ?? wanted ?? service.port
}

function endpointsFor(protocol: Protocol, service: CatalogInstance['service']): readonly Endpoint[] {
  const endpoints = (service.endpoints ?? []).filter(
    (each) => each.protocol === (protocol === 'udp' ? 'udp' : 'tcp'),
  )
  if (protocol === 'udp' || service.tunnels === undefined) return endpoints
  return endpoints.map(({ problem, ...rest }) =>
    problem === undefined || tunnelTo(service, rest.containerPort) ? rest : { ...rest, problem },
  )
}

function fillServer(
  protocol: Protocol,
  written: JsonObject,
  instance: CatalogInstance,
  label: string,
  retries: boolean,
): JsonObject | string {
  const { port, scheme, url, ...rest } = written
  if (url !== undefined) {
    if (port !== undefined || scheme !== undefined) {
      throw new LabelError(
        `${label}.server.url`,
        'excludes server.port and server.scheme: use one or the other',
      )
    }
    checkUrl(String(url), `${label}.server.url`)
    return Object.assign(newObject(), rest, { url })
  }
  const used = scheme === undefined || scheme === '' ? 'http' : String(scheme)
  if (!SCHEMES.includes(used)) {
    throw new LabelError(`${label}.server.scheme`, `must be one of ${SCHEMES.join(', ')}`)
  }
  const found = place(protocol, instance, port === undefined ? undefined : String(port), label)
  if (typeof found === 'string') return found
  // The stand-in for a container that has gone has its labels, but neither endpoints nor tunnels.
  const needsGate = gateProject(instance.service) !== undefined && instance.service.endpoints !== undefined
  if (needsGate && protocol === 'http' && used === 'http' && found.why !== 'gate') return NO_GATE
  const host = hostOf(found.host)
  // Anything may be registered as an address, and must not become another part of the URL.
  if (host === null) return `its address ${JSON.stringify(found.host)} is no IP address and no host name`
  const address = formatHostPort({
    host,
    port: (retries && protocol === 'http' && found.retryPort) || found.port,
  })
  // The zone of an IPv6 address is escaped in a URL (RFC 6874).
  const server = protocol === 'http' ? { url: `${used}://${address.replace('%', '%25')}` } : { address }
  return Object.assign(newObject(), rest, server)
}

interface Place {
  readonly host: string
  readonly port: number
  readonly retryPort?: number
  readonly why?: Tunnel['why']
}

/** The address and port at which others reach the instance, or a sentence on why they cannot. */
function place(
  protocol: Protocol,
  { service, node }: CatalogInstance,
  wanted: string | undefined,
  path: string,
): Place | string {
  const own = service.address === '' ? node.record.address : service.address
  const number = portNumber(wanted, `${path}.server.port`)
  const endpoints = endpointsFor(protocol, service)
  const tunnel =
    protocol === 'udp'
      ? undefined
      : tunnelTo(service, choose(endpoints, number)?.containerPort ?? number ?? service.port)
  if (tunnel !== undefined) return { ...tunnel, host: tunnel.address }
  if (service.endpoints !== undefined && endpoints.length > 0) {
    const endpoint = choose(endpoints, number)
    if (endpoint === undefined) return `it has no port ${number}; its ports are ${listed(endpoints)}`
    if (endpoint.problem !== undefined)
      return `port ${endpoint.containerPort} cannot be reached: ${endpoint.problem}`
    return { host: endpoint.address === '' ? own : endpoint.address, port: endpoint.port }
  }
  if (number !== undefined) return { host: own, port: number }
  if (service.port > 0 && service.port <= 65_535) return { host: own, port: service.port }
  throw new LabelError(`${path}.server.port`, 'is missing and the service has no port: give one of the two', {
    isPortMissing: true,
  })
}

function tunnelTo({ tunnels }: CatalogInstance['service'], port: number): Tunnel | undefined {
  return tunnels?.find(({ containerPort }) => containerPort === port)
}

/** The endpoint of the wanted port. By default the main one, which is first; if only one other can be reached, that one. */
function choose(endpoints: readonly Endpoint[], wanted: number | undefined): Endpoint | undefined {
  const usable = endpoints.filter(({ problem }) => problem === undefined)
  if (wanted === undefined) {
    const [main] = endpoints
    return main?.problem !== undefined && usable.length === 1 ? usable[0] : main
  }
  const inside = endpoints.filter(({ containerPort }) => containerPort === wanted)
  return (
    inside.find(({ problem }) => problem === undefined) ??
    usable.find(({ port }) => port === wanted) ??
    inside[0]
  )
}

function listed(endpoints: readonly Endpoint[]): string {
  return endpoints
    .map(({ containerPort, port }) =>
      port > 0 && port !== containerPort ? `${containerPort} (${port} on its host)` : String(containerPort),
    )
    .join(', ')
}

function portNumber(text: string | undefined, label: string): number | undefined {
  if (text === undefined) return undefined
  if (!/^[0-9]{1,5}$/.test(text) || Number(text) < 1 || Number(text) > 65535) {
    throw new LabelError(label, 'must be a port from 1 to 65535')
  }
  return Number(text)
}

function checkUrl(url: string, label: string): void {
  const match = /^([a-z0-9]+):\/\/([^/?#\s\\@]+)(?:[/?#][^\s\p{Cc}]*)?$/u.exec(url)
  const parsed = match && SCHEMES.includes(match[1] ?? '') ? URL.parse(`http://${match[2]}`) : null
  if (parsed === null || parsed.hostname === '') {
    throw new LabelError(label, 'must be a URL such as http://10.0.0.1:8080 (http, https or h2c)')
  }
}
