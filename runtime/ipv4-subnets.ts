/* IPv4 subnets, written like `172.18.0.0/16`. */

/** Returns the length of the prefix of a subnet. */
export function bitsOf(subnet: string): number {
  return Number(subnet.split('/')[1])
}

/** Yields the parts of a subnet that have a prefix of this length. */
export function* partsOf(subnet: string, bits: number): Generator<string> {
  const { first, end } = spanOf(subnet)
  for (let at = first; at < end; at += 2 ** (32 - bits))
    yield `${[24, 16, 8, 0].map((shift) => (at >>> shift) & 255).join('.')}/${bits}`
}

export function overlap(a: string, b: string): boolean {
  const [one, other] = [spanOf(a), spanOf(b)]
  return one.first < other.end && other.first < one.end
}

function spanOf(subnet: string): { readonly first: number; readonly end: number } {
  const [address = ''] = subnet.split('/')
  const number = address.split('.').reduce((sum, byte) => sum * 256 + Number(byte), 0)
  const size = 2 ** (32 - bitsOf(subnet))
  const first = number - (number % size)
  return { first, end: first + size }
}
