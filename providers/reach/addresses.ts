import { hash } from 'node:crypto'
import { isIPv4 } from 'node:net'

/** IPv4 addresses that lead to this host, and whose listeners are the agent's. */
export interface LocalRange {
  /** Such as `127.64.0.0/10`. */
  readonly text: string
  readonly first: number
  readonly size: number
}

/** Tunnels have the lower half of a range, and the addresses of services the upper. */
export type RangeHalf = 'tunnels' | 'any'

/** Every Linux host has these addresses without any set-up. The range spares those that resolvers and Docker use. */
export const LOOPBACK_RANGE = '127.64.0.0/10'
/** RFC 2544 reserves it for benchmarks, so few networks use it. With a local route, containers in a bridge network reach it. */
export const BRIDGE_RANGE = '198.18.0.0/15'

/** Ranges that no host of the internet has. */
const PRIVATE = [
  LOOPBACK_RANGE,
  BRIDGE_RANGE,
  '10.0.0.0/8',
  '100.64.0.0/10',
  '172.16.0.0/12',
  '192.168.0.0/16',
  '240.0.0.0/5',
]
const BITS_MAX = 18
const ATTEMPTS_MAX = 64

/** Reads a range such as `198.18.0.0/15`. @throws Error whose message ends a sentence about the text */
export function parseRange(text: string): LocalRange {
  const range = rangeOf(text)
  if (range.size < 2 ** (32 - BITS_MAX)) throw new Error(`is smaller than a /${BITS_MAX}`)
  const isPrivate = PRIVATE.map(rangeOf).some(
    (outer) => range.size <= outer.size && holds(outer, range.first),
  )
  if (!isPrivate) throw new Error(`is neither private nor within ${LOOPBACK_RANGE} or ${BRIDGE_RANGE}`)
  return range
}

/** Whether an address lies in a range, or in one half of it. */
export function isIn(range: LocalRange, address: string, half?: RangeHalf): boolean {
  return isIPv4(address) && holds(half === undefined ? range : halfOf(range, half), numberOf(address))
}

/**
 * The address for a key: its hash, or the next of its hashes that is not taken. The same key and the same taken addresses give the
 * same answer on every host. Null if the half is as good as full.
 */
export function addressFor(
  key: string,
  range: LocalRange,
  half: RangeHalf,
  isTaken: (address: string) => boolean,
): string | null {
  const { first, size } = halfOf(range, half)
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    const number = first + (hash('sha256', `${attempt} ${key}`, 'buffer').readUInt32BE() % size)
    // Some programs take these for the addresses of a network.
    if (number % 256 === 0 || number % 256 === 255) continue
    const address = [24, 16, 8, 0].map((shift) => (number >>> shift) & 255).join('.')
    if (!isTaken(address)) return address
  }
  return null
}

function rangeOf(text: string): LocalRange {
  const [, address = '', bits] = /^([\d.]+)\/(\d\d?)$/.exec(text) ?? []
  if (!isIPv4(address) || Number(bits) > 32) throw new Error('is no range of IPv4 addresses')
  const range = { text, first: numberOf(address), size: 2 ** (32 - Number(bits)) }
  if (range.first % range.size !== 0) throw new Error('does not begin at the first address of its range')
  return range
}

function halfOf({ first, size }: LocalRange, half: RangeHalf): Omit<LocalRange, 'text'> {
  return { first: half === 'tunnels' ? first : first + size / 2, size: size / 2 }
}

function holds({ first, size }: Omit<LocalRange, 'text'>, number: number): boolean {
  return number >= first && number < first + size
}

function numberOf(address: string): number {
  return address.split('.').reduce((sum, part) => sum * 256 + Number(part), 0)
}
