import { isIPv4, isIPv6 } from 'node:net'
import { type HostPort, hostOf } from '../../discovery/host-port.ts'

/**
 * Reads `HOST:PORT` or `[IPV6]:PORT`; port 0–65535.
 * @throws Error whose message completes the sentence `VALUE …`.
 */
export function parseHostPort(text: string): HostPort {
  const { host, port } = split(text)
  if (!/^\d+$/.test(port)) throw new Error(`has no valid port (${JSON.stringify(port)})`)
  const number = Number(port)
  if (number > 65535) throw new Error(`has a port above 65535`)
  return { host, port: number }
}

/** Reads an address to connect to, as `parseHostPort` does, but refuses port 0. */
export function parseTarget(text: string): HostPort {
  const target = parseHostPort(text)
  if (target.port === 0) throw new Error('has port 0')
  return target
}

/** True for the addresses that mean "every interface". Other hosts cannot dial them. */
export function isWildcard(host: string): boolean {
  return host === '0.0.0.0' || (isIPv6(host) && /^[0:]+$/.test(host))
}

/** True for addresses that only this host reaches. */
export function isLoopback(host: string): boolean {
  return host === 'localhost' || host === '::1' || (isIPv4(host) && host.startsWith('127.'))
}

function split(text: string): { host: string; port: string } {
  const bracketed = /^\[([^\]]*)\](.*)$/s.exec(text)
  if (bracketed !== null) {
    const host = bracketed[1] ?? ''
    const rest = bracketed[2] ?? ''
    if (!isIPv6(host)) throw new Error('has no IPv6 address between the brackets')
    if (!rest.startsWith(':')) throw new Error('has no port')
    return { host, port: rest.slice(1) }
  }
  if (isIPv6(text)) throw new Error('is an IPv6 address without brackets or port')
  const colon = text.lastIndexOf(':')
  if (colon === -1) throw new Error(/^\d+$/.test(text) ? 'has no host' : 'has no port')
  const host = text.slice(0, colon)
  if (host === '') throw new Error('has no host')
  if (isIPv6(host)) throw new Error('needs brackets around its IPv6 address')
  if (hostOf(host) === null) throw new Error(`has no valid host (${JSON.stringify(host)})`)
  return { host, port: text.slice(colon + 1) }
}

/** The addresses in their order, each once. */
export function uniqueAddresses(addresses: readonly HostPort[]): readonly HostPort[] {
  return [...new Map(addresses.map((address) => [`${address.host} ${address.port}`, address])).values()]
}
