import { isIP, isIPv6 } from 'node:net'

const IP_ADDRESS = /^[0-9A-Fa-f.:]+(%[A-Za-z0-9._-]+)?$/
const NAME_CHARS_MAX = 253
/** An address to listen on or to dial. `host` may be a name, an IPv4 or an unbracketed IPv6 address. */
export interface HostPort {
  readonly host: string
  readonly port: number
}

/** A part of a host name. Unlike in DNS, "_" and letters of any script are allowed, as names of hosts have them. */
const LABEL = /^[\p{L}\p{N}_]([\p{L}\p{M}\p{N}_-]{0,61}[\p{L}\p{M}\p{N}_])?$/u

/** `HOST:PORT`, with brackets around an IPv6 address. */
export function formatHostPort({ host, port }: HostPort): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`
}

/**
 * The host that an address names: an IP address, for IPv6 without brackets and with its zone, or a host name. Null for any
 * other text, such as a URL, because it would change the meaning of whatever is made with the address.
 */
export function hostOf(address: string): string | null {
  if (address.startsWith('[') && address.endsWith(']')) {
    const inside = address.slice(1, -1)
    return isAddress(inside) && isIPv6(inside) ? inside : null
  }
  return isAddress(address) || isHostName(address) ? address : null
}

function isAddress(text: string): boolean {
  return IP_ADDRESS.test(text) && isIP(text) !== 0
}

function isHostName(text: string): boolean {
  const name = text.replace(/\.$/, '')
  // Digits and dots alone can only be an IPv4 address. Taken as a name, 10.0.0.256 would fail later, in DNS.
  if (name.length > NAME_CHARS_MAX || /^[0-9.]+$/.test(name)) return false
  return name.split('.').every((label) => LABEL.test(label))
}

/** True for an address that always means the local host, also in the form that an IPv6 socket gives to IPv4. */
export function isLoopback(address: string): boolean {
  if (address === 'localhost' || address === '::1') return true
  const four = /^::ffff:/i.test(address) ? address.slice('::ffff:'.length) : address
  return isIP(four) === 4 && four.startsWith('127.')
}
