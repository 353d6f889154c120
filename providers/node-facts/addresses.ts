import { BlockList, isIP, isIPv4, SocketAddress } from 'node:net'
import { isAddress } from '../../discovery/catalog/node-facts.ts'

/** Version of IP. */
export type Family = 4 | 6

/** The address as RFC 5952 writes it; null if the text is no IP address. */
export function canonical(text: string): string | null {
  return isAddress(text) ? new SocketAddress({ address: text, family: typeOf(text) }).address : null
}

/** Whether a text is a range of addresses such as `192.168.1.0/24`. */
export function isRange(text: string): boolean {
  const [, address, bits] = /^([^/]+)\/(\d{1,3})$/.exec(text) ?? []
  return isAddress(address) && Number(bits) <= (isIPv4(address) ? 32 : 128)
}

/** Makes a test for whether an address lies in one of the ranges of its family. Each range must pass {@link isRange}. */
export function within(...ranges: readonly string[]): (address: string) => boolean {
  const lists = { ipv4: new BlockList(), ipv6: new BlockList() }
  for (const range of ranges) {
    const [address = '', bits] = range.split('/')
    lists[typeOf(address)].addSubnet(address, Number(bits), typeOf(address))
  }
  return (address) => lists[typeOf(address)].check(address, typeOf(address))
}

/** Whether an address is valid on its own link only. Interfaces have one even if their network does not work. */
export const isLinkLocal = within('169.254.0.0/16', 'fe80::/10')

/** Whether an address is reserved for examples. Some virtual machines have such addresses behind a NAT. */
export const isForExamples = within(
  '192.0.2.0/24',
  '198.51.100.0/24',
  '203.0.113.0/24',
  '2001:db8::/32',
  '3fff::/20',
)

/** Whether an address is one of Cloudflare's from which WARP is known to reach the internet. */
export const isWarpExit = within('104.28.0.0/16', '2a09:bac0::/29')

const isUnicast = within('0.0.0.0/1', '128.0.0.0/2', '192.0.0.0/3', '2000::/3')
const isInternal = within(
  ...['0.0.0.0/8', '127.0.0.0/8', '10.0.0.0/8', '172.16.0.0/12', '192.168.0.0/16'],
  // Carrier-grade NAT and Tailscale, DS-Lite, benchmarks.
  ...['100.64.0.0/10', '192.0.0.0/24', '198.18.0.0/15'],
  // Teredo and other protocols, 6to4, the inner addresses of WARP.
  ...['2001::/23', '2002::/16', '192.88.99.0/24', '2606:4700:110::/48', '2606:4700:cf1::/48'],
)

/** Whether an address has this family and belongs to no range for private or special use. */
export function isPublic(address: string, family: Family): boolean {
  return isIP(address) === family && isUnicast(address) && !isInternal(address) && !isLinkLocal(address)
}

function typeOf(address: string): 'ipv4' | 'ipv6' {
  return isIPv4(address) ? 'ipv4' : 'ipv6'
}
