/*
 * A cluster network is a /19, and each host has a /25 of it, called its slice. So an address alone says which host it is on.
 * Within a slice, 1 is the gateway, 2 is the link, the agent assigns 3 to 95 to services, and Docker assigns the rest.
 */

import { toNumber, toText } from '../../runtime/ipv4-subnets.ts'

export const NETWORK_BITS = 19
const NETWORK_SIZE = 2 ** (32 - NETWORK_BITS)
const SLICE_SIZE = 128
/** The number of hosts that one network can have. */
export const SLICES_MAX = NETWORK_SIZE / SLICE_SIZE
const OFFSETS = { gateway: 1, link: 2, assigned: 3, dynamic: 96 } as const

/** A host's part of a network. */
export interface Slice {
  /** Of the whole network, such as `10.208.0.0/19`. */
  readonly subnet: string
  /** Counts from 0. */
  readonly slice: number
}

/** Returns the first address of the network that contains an address. */
export function networkOf(address: number): number {
  return address - (address % NETWORK_SIZE)
}

/** Returns the first address of the slice that contains an address. */
export function sliceOf(address: number): number {
  return address - (address % SLICE_SIZE)
}

/** Returns the first address of a slice. */
export function startOf({ subnet, slice }: Slice): number {
  return toNumber(subnet) + slice * SLICE_SIZE
}

/** Tells whether an address can be that of a member. Gateways and links are not reachable from other hosts. */
export function isMemberAddress(address: number): boolean {
  return address % SLICE_SIZE >= OFFSETS.assigned
}

/** Tells whether a packet from `source` to `target` is a multicast or a broadcast. */
export function isForAll(source: number, target: number): boolean {
  return target >>> 28 >= 14 || target === networkOf(source) + NETWORK_SIZE - 1
}

export function linkAddressOf(slice: Slice): string {
  return toText(startOf(slice) + OFFSETS.link)
}

/** Returns the addresses that the agent may assign to containers. */
export function assignableIn(slice: Slice): string[] {
  const first = startOf(slice) + OFFSETS.assigned
  return Array.from({ length: OFFSETS.dynamic - OFFSETS.assigned }, (_, at) => toText(first + at))
}

/** Returns the address configuration of the host's Docker network. */
export function ipamOf(slice: Slice): Record<'Subnet' | 'Gateway' | 'IPRange', string> {
  const start = startOf(slice)
  return {
    Subnet: slice.subnet,
    Gateway: toText(start + OFFSETS.gateway),
    IPRange: `${toText(start + OFFSETS.dynamic)}/27`,
  }
}
