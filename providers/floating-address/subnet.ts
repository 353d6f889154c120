/** An address of this host, with the length of its network's prefix. */
export interface Subnet {
  readonly local: string
  readonly prefixlen: number
}

/** Whether a host of this network can have the IPv4 address: it is inside, and neither the first nor the last one. */
export function isHostOf(subnet: Subnet, address: string): boolean {
  const { first, last } = boundsOf(subnet)
  return numberOf(address) > first && numberOf(address) < last
}

/** Whether the IPv4 address is the first or the last one of this network. */
export function isBoundOf(subnet: Subnet, address: string): boolean {
  return Object.values(boundsOf(subnet)).includes(numberOf(address))
}

/** The highest address for a host of this network that is not in `taken`; null if there is none. */
export function spareAddress(subnet: Subnet, taken: ReadonlySet<string>): string | null {
  const { first, last } = boundsOf(subnet)
  for (let number = last - 1; number > first; number--) {
    const address = [24, 16, 8, 0].map((shift) => (number >>> shift) & 255).join('.')
    if (!taken.has(address)) return address
  }
  return null
}

function boundsOf({ local, prefixlen }: Subnet): { readonly first: number; readonly last: number } {
  const size = 2 ** (32 - prefixlen)
  const first = Math.floor(numberOf(local) / size) * size
  return { first, last: first + size - 1 }
}

function numberOf(address: string): number {
  return address.split('.').reduce((number, part) => number * 256 + Number(part), 0)
}
