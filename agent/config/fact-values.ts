import { isIP } from 'node:net'
import { formatHostPort, type HostPort } from '../../discovery/host-port.ts'
import { canonical, type Family, isRange, within } from '../../providers/node-facts/addresses.ts'
import { suggest } from '../../runtime/suggest.ts'
import { parseTarget } from './host-port.ts'
import { type MapKind, name, type ScalarKind, text } from './values.ts'

const WAYS: readonly string[] = ['auto', 'interface', 'echo', 'off']
export const NETWORKS_MAX = 16
const isNoHost = within(
  '0.0.0.0/8',
  '224.0.0.0/4',
  '255.255.255.255/32',
  '::/128',
  '::ffff:0:0/96',
  'ff00::/8',
)

/** An address of this family in its canonical form, or a word for the way to find one. */
export function addressOrWay(family: Family): ScalarKind<string> {
  return text(`an IPv${family} address, ${WAYS.join(', ')}`, (value) => {
    if (WAYS.includes(value)) return value
    const address = isIP(value) === family ? canonical(value) : null
    if (address === null) {
      const meant = /^(false|no|none)$/i.test(value) ? 'off' : suggest(value, WAYS)
      throw new Error(`is no IPv${family} address${meant === null ? '' : `; write ${meant}`}`)
    }
    if (isNoHost(address)) throw new Error('is not the address of a host')
    return address
  })
}

/** A URL to fetch. */
export function webUrl(): ScalarKind<string> {
  return text('http:// or https:// URL', (value) => {
    const url = URL.parse(value)
    if (url === null || !/^https?:$/.test(url.protocol)) throw new Error('is no URL with http:// or https://')
    if (url.username !== '' || url.password !== '') throw new Error('has a login, which is not supported')
    return url.href
  })
}

/** A SOCKS5 proxy without a login. */
export function socksProxy(): ScalarKind<HostPort> {
  const kind = text('socks5://HOST:PORT', (value) => {
    const [, place] = /^socks5h?:\/\/(.*?)\/?$/.exec(value) ?? []
    if (place === undefined) throw new Error('does not start with socks5://')
    if (place.includes('@')) throw new Error('has a login, which is not supported')
    return tcpTarget().fromText(place)
  })
  return { ...kind, toText: (proxy) => `socks5://${formatHostPort(proxy)}` }
}

/** Something to connect to. */
export function tcpTarget(): ScalarKind<HostPort> {
  return text('HOST:PORT', parseTarget)
}

/** The name of an interface, or a range of addresses. */
export function interfaceOrRange(): ScalarKind<string> {
  return text('an interface such as wg0 or a range such as 192.168.1.0/24', (value) => {
    if (isIP(value) !== 0) throw new Error('lacks the length of its prefix, such as /24')
    if (isRange(value) || /^[\w.:-]{1,15}$/.test(value)) return value
    throw new Error('is no interface and no range')
  })
}

/** A value for each named network. */
export function byNetwork<T>(value: ScalarKind<T>): MapKind<T> {
  const key = text('1-63 of [a-z0-9._-], starting with a letter or digit', (word) => {
    if (word !== word.toLowerCase()) throw new Error('has capital letters')
    return name().fromText(word)
  })
  const allowed = `at most ${NETWORKS_MAX} pairs NAME: ${value.allowed}`
  return { shape: 'map', allowed, entriesMax: NETWORKS_MAX, key, value }
}
