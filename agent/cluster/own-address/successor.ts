import { isIP } from 'node:net'
import { isPublic, within } from '../../../providers/node-facts/addresses.ts'
import type { HostAddress } from './interfaces.ts'
import type { AddressRecord, RecordedAddress } from './record.ts'

/** How long a new address must be the only choice. The longer time leaves room for the right address to come late. */
const SETTLE_MS = { sameNetwork: 3000, otherwise: 15_000 }

const isShared = within('100.64.0.0/10')

/** What becomes of the address of the mesh. */
export type AddressDecision =
  | { readonly kind: 'stay'; readonly at: HostAddress }
  | { readonly kind: 'move'; readonly to: HostAddress; readonly settleMs: number }
  /** `none`: no address fits. `several`: more than one does. `copy`: this may be a clone of the machine that had the address. */
  | { readonly kind: 'wait'; readonly why: 'none' | 'several' | 'copy' }

/**
 * Decides which of the host's addresses the mesh uses. The configured one comes first, then the one in use. Failing both, a
 * successor is the one new address on the same interface of the same machine, and as private as its predecessor.
 * @param floating the floating addresses of the cluster; asked only when a change is at stake
 */
export function judge(
  record: AddressRecord,
  addresses: readonly HostAddress[],
  floating: () => readonly string[],
): AddressDecision {
  const [configured, used] = [record.configured, record.ip].map((ip) =>
    addresses.find((each) => each.ip === ip),
  )
  if (used !== undefined && (configured === undefined || configured === used))
    return { kind: 'stay', at: used }
  const fixed = new Set(addresses.filter(isNoneOf(floating())))
  if (configured !== undefined && fixed.has(configured))
    return { kind: 'move', to: configured, settleMs: used === undefined ? 0 : SETTLE_MS.sameNetwork }
  if (used !== undefined) return { kind: 'stay', at: used }
  if (record.isCopy) return { kind: 'wait', why: 'copy' }
  const fitting = [...fixed].filter((each) => mayReplace(each, record, addresses))
  const near = fitting.filter((each) => isInNetwork(record.ip, each))
  const [to, ...others] = near.length > 0 ? near : fitting
  if (to === undefined) return { kind: 'wait', why: 'none' }
  const { place } = record
  if (place !== null && !isSameMachine(place, to, addresses)) return { kind: 'wait', why: 'copy' }
  if (others.length > 0) return { kind: 'wait', why: 'several' }
  const isSure = place !== null && near.length > 0
  return { kind: 'move', to, settleMs: isSure ? SETTLE_MS.sameNetwork : SETTLE_MS.otherwise }
}

function isNoneOf(ips: readonly string[]): (address: HostAddress) => boolean {
  return ({ ip }) => !ips.includes(ip)
}

function mayReplace(
  address: HostAddress,
  { ip, place }: AddressRecord,
  addresses: readonly HostAddress[],
): boolean {
  if (scopeOf(address.ip) !== scopeOf(ip)) return false
  // Without its interface, only the network tells where the address was.
  if (place === null) return isInNetwork(ip, address)
  if (place.beside.includes(address.ip)) return false
  // Programs such as keepalived add their addresses without a network.
  if (hasNoNetwork(address) && !hasNoNetwork({ ip, prefix: place.prefix })) return false
  if (address.device === place.device) return true
  // An interface that was renamed keeps its MAC address. A VLAN shares that with its parent, but not the network.
  const isRenamed = address.mac === place.mac && !addresses.some(({ device }) => device === place.device)
  return isRenamed && place.mac !== null && !address.device.includes(':') && isInNetwork(ip, address)
}

/** A clone has the disk of its original, but it needs other MAC addresses to share a network with it. */
function isSameMachine(
  { mac, macs }: RecordedAddress,
  to: HostAddress,
  addresses: readonly HostAddress[],
): boolean {
  if (mac !== null) return to.mac === mac
  return macs.length === 0 || addresses.some((each) => each.mac !== null && macs.includes(each.mac))
}

/** Who can reach an address. The range of carrier-grade NAT may hold the other customers of a provider. */
function scopeOf(ip: string): string {
  const family = isIP(ip) === 4 ? 4 : 6
  return `${family} ${isPublic(ip, family) ? 'public' : isShared(ip) ? 'shared' : 'private'}`
}

function isInNetwork(ip: string, network: HostAddress): boolean {
  return within(`${network.ip}/${network.prefix}`)(ip)
}

function hasNoNetwork({ ip, prefix }: Pick<HostAddress, 'ip' | 'prefix'>): boolean {
  return prefix === (isIP(ip) === 4 ? 32 : 128)
}
