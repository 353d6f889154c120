import { isIPv4, isIPv6 } from 'node:net'
import { formatHostPort } from '../../../discovery/host-port.ts'
import { type FeatureSettings, optionsOf } from '../../config/feature-settings.ts'
import type { Given } from '../../config/given.ts'
import { parseTarget } from '../../config/host-port.ts'
import { settingsOf, unset } from '../../config/setting.ts'
import type { Config } from '../../config/types.ts'
import { duration, integer, list, shaped, text } from '../../config/values.ts'
import { PUBLIC_DNS_SETTINGS } from '../public-dns/settings.ts'

/** Which node takes the visitors, and which addresses follow it. */
export interface LbConfig {
  /** Floating IPv4 addresses. The first follows `lb_leader`. */
  readonly addresses: readonly string[]
  /** Null = the interface whose network holds the address. */
  readonly interface: string | null
  /** Each is HOST:PORT, a URL or `check:ID`. Null = the ports of Traefik. */
  readonly checks: readonly string[] | null
  /** The TCP ports at which visitors arrive. */
  readonly ports: readonly number[]
  /** The port to which forwarded ports are redirected. */
  readonly forwardPort: number
  readonly minHoldMs: number
}

export const ITEMS_MAX = 8

const setting = settingsOf((options: LbConfig) => options)

const TABLE = {
  'lb.address': setting(
    list(text('IPv4 addresses such as 192.168.1.250', floatingAddress)),
    '[]',
    `Up to ${ITEMS_MAX} unused addresses of the local network that follow living nodes. The holder of \`lb_leader\` has the first.`,
    'addresses',
    { class: 'cluster' },
  ),
  'lb.interface': setting(
    // An alternative name may be much longer than the 15 characters of a name.
    shaped(
      'the name of a network interface, such as eth0',
      /^\w[\w.+-]{0,126}$/,
      'is not the name of an interface',
    ),
    unset('the one whose network holds the address'),
    'Network interface of this host for the floating addresses, by its name or an alternative name.',
    'interface',
  ),
  'lb.check': setting(
    list(text('HOST:PORT, an http or https URL, or check:ID', ingressCheck)),
    unset('port 80 or 443 of 127.0.0.1'),
    `Up to ${ITEMS_MAX} ingress health checks, which all pass while the proxy of this host answers. \`lb_leader\` goes to such a node.`,
    'checks',
  ),
  'lb.ports': setting(
    list(integer(1, 65_535)),
    '80, 443',
    `Up to ${ITEMS_MAX} TCP ports at which visitors arrive. Hosts try them on each other, and \`--open-ports\` opens them. An empty list turns both off.`,
    'ports',
    { class: 'cluster', reloadable: true },
  ),
  'lb.forward_port': setting(
    integer(1024, 65_535),
    '8515',
    "The TCP and UDP port to which a host redirects the forwarded ports of all projects. The host's firewall must allow it, and `--open-ports` opens it.",
    'forwardPort',
    { class: 'cluster', reloadable: true },
  ),
  'lb.min_hold': setting(
    duration('1s', '8760h'),
    '30s',
    'How long a node that is well keeps `lb_leader` or a floating address after a preferred node has become ready for it.',
    'minHoldMs',
    { class: 'cluster', reloadable: true },
  ),
}

/** The settings below `lb`. */
export const LB_SETTINGS: FeatureSettings<LbConfig> = {
  table: TABLE,
  read,
  group: { name: 'the floating addresses', paths: /^lb\.address$/, switches: ['lb.address'] },
  addresses: ({ addresses }) => ({ floating: addresses }),
}

/** Whether a host with this configuration may get visitors: it has a floating address, an ingress health check or public DNS. */
export function takesVisitors(config: Config): boolean {
  const { addresses, checks } = optionsOf(config, LB_SETTINGS)
  return addresses.length > 0 || checks !== null || optionsOf(config, PUBLIC_DNS_SETTINGS) !== null
}

function read(given: Given): LbConfig {
  const get = given.reader(TABLE)
  for (const key of ['lb.address', 'lb.check', 'lb.ports'] as const) {
    const { length } = get(key) ?? []
    if (length > ITEMS_MAX) given.refuse(key, `has ${length} entries`, `at most ${ITEMS_MAX}`)
  }
  const lb = given.fields(TABLE)
  return { ...lb, addresses: [...new Set(lb.addresses)] }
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
  return formatHostPort(parseTarget(value))
}
