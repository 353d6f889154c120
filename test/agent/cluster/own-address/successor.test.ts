import t from 'tap'
import type { HostAddress } from '../../../../agent/cluster/own-address/interfaces.ts'
import type { AddressRecord } from '../../../../agent/cluster/own-address/record.ts'
import { judge } from '../../../../agent/cluster/own-address/successor.ts'
import { at, MAC } from './addresses.ts'

const OTHER_MAC = '02:00:00:00:00:09'

function had(text: string, ...beside: readonly string[]): AddressRecord {
  const { ip, ...place } = at(text)
  return { configured: ip, ip, place: { ...place, beside, macs: [MAC] }, former: null, isCopy: false }
}

function outcome(record: AddressRecord, addresses: readonly (string | HostAddress)[]): string {
  const now = addresses.map((each) => (typeof each === 'string' ? at(each) : each))
  const verdict = judge(record, now, () => ['10.0.0.50'])
  if (verdict.kind === 'move') return `${verdict.to.ip} after ${verdict.settleMs / 1000}`
  return verdict.kind === 'stay' ? `stay at ${verdict.at.ip}` : verdict.why
}

const LAN = had('10.0.0.2')
const EARLIER = { ...LAN, place: null }
const MOVED = { ...LAN, ip: '10.0.0.12' }

for (const [name, record, addresses, expected] of [
  ['the address is there', LAN, ['10.0.0.12', '10.0.0.2'], 'stay at 10.0.0.2'],
  ['a new lease', LAN, ['10.0.0.12', 'fd00::2/64', '10.8.0.2/24 wg0'], '10.0.0.12 after 3'],
  ['a new router', LAN, ['192.168.178.20'], '192.168.178.20 after 15'],
  ['the old network goes first', LAN, ['192.168.178.20', '10.0.0.12'], '10.0.0.12 after 3'],
  ['two new addresses', LAN, ['10.0.0.12', '10.0.0.13'], 'several'],
  ['no address yet', LAN, [], 'none'],
  ['a public address', LAN, ['203.0.113.9'], 'none'],
  ['a modem that passes on carrier-grade NAT', LAN, ['100.70.0.9/10'], 'none'],
  ['IPv6 comes first', LAN, ['fd00::2/64'], 'none'],
  ['another interface', LAN, [at('10.0.0.12/24 wlan0', OTHER_MAC)], 'none'],
  ['the floating address', LAN, ['10.0.0.50'], 'none'],
  ['the floating address, on a host with a /32', had('10.0.0.2/32'), ['10.0.0.50/32'], 'none'],
  ['a /32 of another program', LAN, ['10.0.0.60/32'], 'none'],
  ['an alias', LAN, ['10.0.0.60/24 eth0:1'], 'none'],
  ['an address that was there before', had('10.0.0.2', '10.0.0.99'), ['10.0.0.99'], 'none'],
  ['a renamed interface', LAN, ['10.0.0.12/24 ens18'], '10.0.0.12 after 3'],
  ['a late VLAN', had('10.0.0.2/24 eth0.10'), ['192.168.1.2'], 'none'],
  ['a late VPN', had('10.8.0.2/24 wg0'), ['10.0.0.2', '10.8.0.7/24 wg1'], 'none'],
  ['a public host', had('203.0.113.2'), ['203.0.113.9'], '203.0.113.9 after 3'],
  ['a new prefix', had('2001:db8:1::2/64'), ['2001:db8:2::2/64', 'fd00::2/64'], '2001:db8:2::2 after 15'],
  [
    'Tailscale',
    had('100.64.0.2/32 tailscale0'),
    ['10.0.0.2', '100.64.0.7/32 tailscale0'],
    '100.64.0.7 after 15',
  ],
  ['a clone', LAN, [at('10.0.0.12', OTHER_MAC)], 'copy'],
  ['a clone in a VPN', had('10.8.0.2/24 wg0'), [at('10.0.0.4', OTHER_MAC), '10.8.0.7/24 wg0'], 'copy'],
  ['an earlier release', EARLIER, ['10.0.0.12', '192.168.1.2/24 eth1'], '10.0.0.12 after 15'],
  ['an earlier release, in another network', EARLIER, ['192.168.1.2'], 'none'],
  ['an earlier release, known as a clone', { ...EARLIER, isCopy: true }, ['10.0.0.12'], 'copy'],
  ['a host that has moved stays', MOVED, ['10.0.0.12'], 'stay at 10.0.0.12'],
  ['it moves again', MOVED, ['10.0.0.13'], '10.0.0.13 after 3'],
  ['the configured address was only late', MOVED, ['10.0.0.12', '10.0.0.2'], '10.0.0.2 after 3'],
  ['it boots with the configured address', MOVED, ['10.0.0.2'], '10.0.0.2 after 0'],
  [
    'that one floats now',
    { ...MOVED, configured: '10.0.0.50' },
    ['10.0.0.12', '10.0.0.50/32'],
    'stay at 10.0.0.12',
  ],
] as const) {
  t.equal(outcome(record, addresses), expected, name)
}
