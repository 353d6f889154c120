import { LIMITS } from '../../../discovery/catalog/limits.ts'
import type { Endpoint } from '../../../discovery/catalog/types.ts'
import { isLoopback } from '../../../discovery/host-port.ts'
import { openPorts } from '../../reach/tunnels/ports.ts'
import { byPort, type Container, type ContainerPort, type PortBinding } from '../engine/container.ts'
import type { ContainerWishes } from '../labels/labels.ts'

/** What decides where other nodes reach the containers of this one. */
export interface ContainerReachability {
  /** Address at which other nodes reach this one. */
  readonly nodeAddress: string
  /** Networks, such as an overlay, whose addresses other hosts can reach directly. */
  readonly routableNetworks: ReadonlySet<string>
  /** The setting `providers.reach.tunnels`. Default off. */
  readonly tunnels?: boolean
  /** Another container of the engine, by id. */
  readonly lookUp: (id: string) => Container | undefined
}

/** An address and a port to connect to. */
export interface ContainerPlace {
  readonly address: string
  readonly port: number
}

/** Longest chain of containers that share a network. */
const SHARED_MAX = 8

/**
 * Every port of a container, the main one first, with the address and port at which other hosts reach it. The first rule
 * that applies wins:
 * 1. the address of `constellation.address`, with the published port, or the container's own port if none is published;
 * 2. its address in the network of `constellation.network`;
 * 3. the published port, on the address where it is published, or on that of this node;
 * 4. its address in a network that is declared routable, preferably that of `traefik.docker.network`;
 * 5. the address of this node, if the container shares the network of its host.
 * Any other port is reported as a problem. So is one published on the loopback interface, which only its own host reaches.
 */
export function endpointsOf(
  container: Container,
  wishes: ContainerWishes,
  reach: ContainerReachability,
): readonly [Endpoint | null, readonly Endpoint[]] {
  const owner = networkOwner(container, reach.lookUp)
  const ports = new Map(container.ports.map((port) => [nameOf(port), port]))
  if (owner !== null && owner !== container) {
    // The ports of a container that shares the network of another are published by that one.
    for (const binding of owner.bindings) if (!ports.has(nameOf(binding))) ports.set(nameOf(binding), binding)
  }
  const ignored = new Set(wishes.ignoredPorts)
  for (const [name, { port }] of ports)
    if (ignored.has(port) && port !== wishes.check?.port) ports.delete(name)
  const wanted = wantedPort(wishes.port, ports, owner ?? container)
  if (wanted !== null) ports.set(nameOf(wanted), wanted)
  const lowest = (): ContainerPort | undefined =>
    [...ports.values()].sort(byPort).find(({ port }) => !ignored.has(port))
  const own = wanted ?? lowest()
  // A tunnel does not need the image to expose its port.
  for (const { port } of openPorts(wishes, null, reach.tunnels ?? false)) {
    const named = wantedPort({ port, protocol: 'tcp' }, ports, owner ?? container)
    if (named !== null) ports.set(nameOf(named), named)
  }
  const sorted = [...ports.values()].sort(byPort)
  const main = own ?? lowest() ?? null
  const ordered = main === null ? [] : [main, ...sorted.filter((port) => nameOf(port) !== nameOf(main))]
  const endpoints = ordered
    .slice(0, LIMITS.endpoints)
    .map((port) => endpointOf(port, owner, container, wishes, reach))
  return [endpoints[0] ?? null, endpoints]
}

/**
 * Where this host reaches an endpoint; null if nowhere. That is where others do, unless `constellation.address` says where,
 * which can be any host. Then it is the port as published on this host, on loopback too, or else that of the container itself.
 */
export function placeFromHere(
  endpoint: Endpoint,
  container: Container,
  wishes: ContainerWishes,
  reach: ContainerReachability,
): ContainerPlace | null {
  if (wishes.address === null) return endpoint.problem === undefined ? endpoint : null
  return placeInside(endpoint, container, wishes, reach)
}

/** Where this host reaches a port of a container, whether others do or not: as it is published, or else in its own network. */
export function placeInside(
  endpoint: Endpoint,
  container: Container,
  wishes: ContainerWishes,
  reach: ContainerReachability,
): ContainerPlace | null {
  const owner = networkOwner(container, reach.lookUp)
  if (owner === null) return null
  const port = { port: endpoint.containerPort, protocol: endpoint.protocol }
  const forOthers = endpointOf(port, owner, container, { ...wishes, address: null, network: null }, reach)
  if (forOthers.problem === undefined) return forOthers
  const [local] = bindingsOf(owner, port)
  if (local !== undefined) return { address: local.hostIp, port: local.hostPort }
  const names = [wishes.traefikNetwork ?? '', ...owner.networks.map(({ name }) => name)]
  const inside = names.map((name) => addressIn(owner, name)).find((address) => address !== null)
  return inside === undefined ? null : { address: inside, port: port.port }
}

/** The container whose network this one uses: itself or another; null if that other one does not exist. */
function networkOwner(container: Container, lookUp: (id: string) => Container | undefined): Container | null {
  let owner = container
  for (let step = 0; step < SHARED_MAX; step++) {
    const [, id] = /^container:(.+)$/.exec(owner.networkMode) ?? []
    if (id === undefined) return owner
    const next = lookUp(id)
    if (next === undefined) return null
    owner = next
  }
  return null
}

/**
 * The port that a label names. Like kop, accepts a published port of the host if the container has no port of that
 * number.
 */
function wantedPort(
  wish: ContainerWishes['port'],
  ports: ReadonlyMap<string, ContainerPort>,
  owner: Container,
): ContainerPort | null {
  if (wish === null) return null
  const own = ports.get(nameOf(wish))
  if (own !== undefined) return own
  const published = owner.bindings.find(
    ({ hostPort, protocol }) => hostPort === wish.port && protocol === wish.protocol,
  )
  return published === undefined ? wish : { port: published.port, protocol: published.protocol }
}

function endpointOf(
  port: ContainerPort,
  owner: Container | null,
  container: Container,
  wishes: ContainerWishes,
  reach: ContainerReachability,
): Endpoint {
  const base = { name: nameOf(port), protocol: port.protocol, containerPort: port.port }
  const at = (address: string, number: number): Endpoint => ({ ...base, address, port: number })
  const problem = (text: string): Endpoint => ({ ...base, address: '', port: 0, problem: text })
  if (owner === null) {
    return problem(
      `it shares the network of ${container.networkMode.slice('container:'.length)}, which is not there`,
    )
  }
  const bindings = bindingsOf(owner, port)
  if (wishes.address !== null) {
    const binding = bindings.find(({ hostIp }) => hostIp === wishes.address) ?? choose(bindings, reach)
    return at(wishes.address, binding?.hostPort ?? port.port)
  }
  if (wishes.network !== null) {
    const address = addressIn(owner, wishes.network)
    if (address !== null) return at(address, port.port)
    const names = owner.networks.map(({ name }) => name)
    const has =
      names.length === 0 ? 'it has no address in a network' : `it has an address in ${names.join(', ')}`
    return problem(`constellation.network is ${JSON.stringify(wishes.network)}, but ${has}`)
  }
  const binding = choose(bindings, reach)
  if (binding !== null)
    return at(isEverywhere(binding.hostIp) ? reach.nodeAddress : binding.hostIp, binding.hostPort)
  const routable = routableAddress(owner, wishes.traefikNetwork, reach.routableNetworks)
  if (routable !== null) return at(routable, port.port)
  if (owner.networkMode === 'host') return at(reach.nodeAddress, port.port)
  return { ...base, address: '', port: 0, ...whyClosed(port, bindings, owner) }
}

function bindingsOf({ bindings }: Container, { port, protocol }: ContainerPort): PortBinding[] {
  return bindings.filter((binding) => binding.port === port && binding.protocol === protocol)
}

/** Says why other hosts cannot reach a port. Agents up to 0.7.0 choose their finding by the wording of `problem`. */
function whyClosed(
  port: ContainerPort,
  [binding]: readonly PortBinding[],
  owner: Container,
): Pick<Endpoint, 'problem' | 'loopback' | 'isUnpublished'> {
  if (binding !== undefined)
    return {
      problem: `port ${nameOf(port)} is published on ${binding.hostIp}:${binding.hostPort}, which is for its own host only: publish it on all addresses or on one others reach`,
      loopback: { host: binding.hostIp, port: binding.hostPort },
    }
  if (owner.networkMode === 'none')
    return { problem: `port ${nameOf(port)} cannot be reached: it has no network` }
  return { problem: `port ${nameOf(port)} is not published: publish it`, isUnpublished: true }
}

/**
 * The binding that others can use. Prefers the address family of this node's address, then bindings on all addresses over
 * those on one.
 */
function choose(
  bindings: readonly PortBinding[],
  { nodeAddress }: ContainerReachability,
): PortBinding | null {
  const rank = ({ hostIp }: PortBinding) => {
    if (hostIp === nodeAddress) return 0
    // Docker writes "0.0.0.0" and "::" for Podman's "", and each may have a port of its own.
    const isSix = hostIp.includes(':')
    const sameFamily = hostIp === '' || isSix === nodeAddress.includes(':')
    return (isEverywhere(hostIp) ? 1 : 3) + (sameFamily ? 0 : 1)
  }
  const usable = bindings.filter(({ hostIp }) => !isLoopback(hostIp) || isLoopback(nodeAddress))
  return usable.toSorted((a, b) => rank(a) - rank(b) || a.hostPort - b.hostPort)[0] ?? null
}

function routableAddress(
  owner: Container,
  preferred: string | null,
  routable: ReadonlySet<string>,
): string | null {
  const names = owner.networks.map(({ name }) => name).filter((name) => routable.has(name))
  if (preferred !== null && names.includes(preferred)) names.unshift(preferred)
  for (const name of names) {
    const address = addressIn(owner, name)
    if (address !== null) return address
  }
  return null
}

function addressIn(owner: Container, network: string): string | null {
  const found = owner.networks.find(({ name }) => name === network)
  return found?.ipv4 || found?.ipv6 || null
}

/** Whether a port that is published on this address listens on all addresses of the host. */
export function isEverywhere(address: string): boolean {
  return address === '' || address === '0.0.0.0' || address === '::'
}

function nameOf({ port, protocol }: ContainerPort): string {
  return `${port}/${protocol}`
}
