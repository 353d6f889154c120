import { isIPv4, isIPv6 } from 'node:net'
import { formatHostPort } from '../../../discovery/host-port.ts'
import type { FeatureSettings } from '../../config/feature-settings.ts'
import type { Given } from '../../config/given.ts'
import { parseHostPort } from '../../config/host-port.ts'
import type { Section } from '../../config/setting.ts'
import { duration, list, text } from '../../config/values.ts'

/** Which node takes the visitors, and which addresses follow it. */
export interface LbConfig {
  /** Floating IPv4 addresses. The first follows `lb_leader`. */
  readonly addresses: readonly string[]
  /** Null = the interface whose network holds the address. */
  readonly interface: string | null
  /** Each is HOST:PORT, a URL or `check:ID`. Null = the ports of Traefik. */
  readonly checks: readonly string[] | null
  readonly minHoldMs: number
}

const ITEMS_MAX = 8

const TABLE = {
  'lb.address': {
    kind: list(text('IPv4 addresses such as 192.168.1.250', floatingAddress)),
    default: '[]',
    doc: `Up to ${ITEMS_MAX} unused addresses of the local network that follow living nodes. The holder of \`lb_leader\` has the first.`,
    class: 'cluster',
    read: (lb) => lb.addresses,
  },
  'lb.interface': {
    kind: text('the name of a network interface, such as eth0', (value) => {
      // An alternative name may be much longer than the 15 characters of a name.
      if (!/^\w[\w.+-]{0,126}$/.test(value)) throw new Error('is not the name of an interface')
      return value
    }),
    default: 'the one whose network holds the address',
    doc: 'Network interface of this host for the floating addresses, by its name or an alternative name.',
    read: (lb) => lb.interface,
  },
  'lb.check': {
    kind: list(text('HOST:PORT, an http or https URL, or check:ID', ingressCheck)),
    default: 'port 80 or 443 of 127.0.0.1',
    doc: `Up to ${ITEMS_MAX} ingress health checks, which all pass while the proxy of this host answers. \`lb_leader\` goes to such a node.`,
    read: (lb) => lb.checks,
  },
  'lb.min_hold': {
    kind: duration('1s', '8760h'),
    default: '30s',
    doc: 'How long a node that is well keeps `lb_leader` or a floating address after a preferred node has become ready for it.',
    class: 'cluster',
    reloadable: true,
    read: (lb) => lb.minHoldMs,
  },
} satisfies Section<LbConfig>

/** The settings below `lb`. */
export const LB_SETTINGS: FeatureSettings<LbConfig> = {
  table: TABLE,
  read,
  group: { name: 'the floating addresses', paths: /^lb\.address$/, switches: ['lb.address'] },
  addresses: ({ addresses }) => ({ floating: addresses }),
}

function read(given: Given): LbConfig {
  const get = given.reader<typeof TABLE>()
  for (const key of ['lb.address', 'lb.check'] as const) {
    const { length } = get(key) ?? []
    if (length > ITEMS_MAX) given.refuse(key, `has ${length} entries`, `at most ${ITEMS_MAX}`)
  }
  return {
    addresses: [...new Set(get('lb.address'))],
    interface: get('lb.interface') ?? null,
    checks: get('lb.check') ?? null,
    minHoldMs: get('lb.min_hold') ?? 30_000,
  }
}

function floatingAddress(value: string): string {
  const [bare = ''] = value.split('/')
  if (isIPv6(bare)) throw new Error('is an IPv6 address, and only IPv4 addresses can float')
  if (!isIPv4(bare)) throw new Error('is not an IPv4 address')
  if (bare !== value) throw new Error(`has a prefix length; write ${bare}`)
  const first = Number.parseInt(value, 10)
  if (first === 0 || first === 127 || first >= 224)
    throw new Error('is not an address for a host of a network')
  return value
}

function ingressCheck(value: string): string {
  if (/^check:./.test(value)) return value
  if (/^:?\d+$/.test(value)) throw new Error(`has no host; write "127.0.0.1:${value.replace(':', '')}"`)
  if (value.includes('://')) {
    if (!/^https?:/.test(value) || !URL.canParse(value)) throw new Error('is not an http or https URL')
    return value
  }
  const address = parseHostPort(value)
  if (address.port === 0) throw new Error('has port 0')
  return formatHostPort(address)
}
