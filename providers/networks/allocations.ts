import { bitsOf, overlap, partsOf } from '../../runtime/ipv4-subnets.ts'
import { NETWORK_BITS, SLICES_MAX, type Slice } from './addresses.ts'
import { NetworkError } from './errors.ts'

/** The addresses of one cluster network. Those of all networks are in one replicated key, which hosts change by compare-and-set. */
export interface Allocation {
  readonly name: string
  readonly subnet: string
  readonly isInternal: boolean
  /** A host that has left keeps its slice until all others are in use, because programs may have cached its addresses. */
  readonly hosts: readonly { readonly node: string; readonly slice: number; readonly hasLeft: boolean }[]
}

export const ALLOCATIONS_EXAMPLE: readonly Allocation[] = [
  { name: '', subnet: '', isInternal: false, hosts: [{ node: '', slice: 0, hasLeft: false }] },
]

/** A host's request for a slice. */
export interface SliceClaim {
  readonly name: string
  readonly node: string
  /** Null if the host only uses the network, and another project defines it. */
  readonly isInternal: boolean | null
}

/** Where a new network may get its subnet. */
export interface SubnetRoom {
  readonly range: string
  /** The routes and addresses of all hosts. */
  readonly avoided: readonly string[]
}

/** Returns the slice that a host holds now; null if it has none. */
export function sliceIn(all: readonly Allocation[], name: string, node: string): Slice | null {
  const network = all.find((each) => each.name === name)
  const host = network?.hosts.find((each) => each.node === node && !each.hasLeft)
  return network && host ? { subnet: network.subnet, slice: host.slice } : null
}

/** Gives a host a slice, and first the network a subnet if it is new. @throws NetworkError if either is used up */
export function claimed(
  all: readonly Allocation[],
  claim: SliceClaim,
  room: SubnetRoom,
): readonly Allocation[] {
  const { subnet = freeSubnet(all, claim.name, room), hosts = [] } =
    all.find(({ name }) => name === claim.name) ?? {}
  const slice =
    hosts.find(({ node }) => node === claim.node)?.slice ??
    Array(SLICES_MAX)
      .keys()
      .find((each) => !hosts.some((host) => host.slice === each)) ??
    hosts.find(({ hasLeft }) => hasLeft)?.slice
  if (slice === undefined)
    throw new NetworkError(
      'NET_REFUSED',
      `the network "${claim.name}" already spans ${SLICES_MAX} hosts, which is the limit; choose hosts with --on`,
    )
  return withSlice(all, claim, { subnet, slice })
}

/** Records a slice that a host has in its engine, as after a long absence. It changes nothing if those addresses were given away. */
export function reclaimed(all: readonly Allocation[], claim: SliceClaim, own: Slice): readonly Allocation[] {
  const isTaken = all.some(({ name, subnet, hosts }) =>
    name === claim.name
      ? subnet !== own.subnet || hosts.some(({ slice, hasLeft }) => slice === own.slice && !hasLeft)
      : subnet === own.subnet,
  )
  const isInternal = all.find(({ name }) => name === claim.name)?.isInternal ?? claim.isInternal
  return isTaken ? all : withSlice(all, { ...claim, isInternal }, own)
}

/** Marks the hosts that have left a network, and deletes the networks that all hosts have left. */
export function released(
  all: readonly Allocation[],
  hasLeft: (network: string, node: string) => boolean,
): readonly Allocation[] {
  return all.flatMap((network) => {
    const hosts = network.hosts.map((host) => ({
      ...host,
      hasLeft: host.hasLeft || hasLeft(network.name, host.node),
    }))
    return hosts.every((host) => host.hasLeft) ? [] : { ...network, hosts }
  })
}

/** Returns the routes that networks must keep clear of. Routes wider than the range are ignored, such as a VPN's for 10.0.0.0/8. */
export function routesToAvoid(
  { attached, routed }: Record<'attached' | 'routed', readonly string[]>,
  range: string,
): string[] {
  return [...attached, ...routed.filter((route) => bitsOf(route) >= bitsOf(range))]
}

function withSlice(
  all: readonly Allocation[],
  { name, node, isInternal }: SliceClaim,
  { subnet, slice }: Slice,
): Allocation[] {
  const old = all.find((each) => each.name === name)
  const others = old?.hosts.filter((host) => host.node !== node && host.slice !== slice) ?? []
  const hosts = [...others, { node, slice, hasLeft: false }].sort((a, b) => a.slice - b.slice)
  const network = { name, subnet, isInternal: isInternal ?? old?.isInternal ?? false, hosts }
  return old === undefined ? [...all, network] : all.map((each) => (each === old ? network : each))
}

function freeSubnet(all: readonly Allocation[], name: string, { range, avoided }: SubnetRoom): string {
  const used = [...avoided, ...all.map(({ subnet }) => subnet)]
  const free = partsOf(range, NETWORK_BITS).find((subnet) => !used.some((other) => overlap(other, subnet)))
  if (free !== undefined) return free
  throw new NetworkError(
    'NET_REFUSED',
    `the network "${name}" gets no subnet, because other networks and the routes of the hosts cover all of ${range}; set projects.network_range to another range`,
  )
}
