import type { networkInterfaces } from 'node:os'
import type { FastifyRequest } from 'fastify'
import t from 'tap'
import type { Host } from '../../../../agent/contract/host.ts'
import { addressFor } from '../../../../agent/features/certificates/http-01/part.ts'
import { traefikLocationOf } from '../../../../agent/features/certificates/http-01/traefik-location.ts'

const INTERFACES = {
  lo: [{ address: '127.0.0.1', family: 'IPv4', cidr: '127.0.0.1/8' }],
  eth0: [{ address: 'fe80::1', family: 'IPv6', cidr: 'fe80::1/64', scopeid: 2 }],
  docker0: [{ address: '172.17.0.1', family: 'IPv4', cidr: '172.17.0.1/16' }],
} as unknown as ReturnType<typeof networkInterfaces>

t.test('Traefik is looked for where it polls from, and on this host if it runs here', async (t) => {
  const hostsOf = (poller: string) => {
    const { kind, entrances } = traefikLocationOf(poller, null, INTERFACES)
    return [kind, ...entrances.map(({ http }) => http.host)]
  }
  t.same(hostsOf('127.0.0.1'), ['local', '127.0.0.1', '172.17.0.1'])
  t.same(hostsOf('unix'), ['local', '127.0.0.1', '172.17.0.1'])
  t.same(hostsOf('172.17.0.5'), ['local', '172.17.0.5', '127.0.0.1', '172.17.0.1'])
  t.same(hostsOf('192.0.2.9'), ['remote', '192.0.2.9'])
})

t.test('the setting replaces the guess', async (t) => {
  t.same(traefikLocationOf('192.0.2.9', ['http://[::1]:8080'], INTERFACES), {
    kind: 'set',
    entrances: [{ http: { host: '::1', port: 8080 }, https: { host: '::1', port: 443 } }],
  })
})

t.test(
  'a Traefik is sent to the address at which it polls, and from behind a proxy to that of the node',
  async (t) => {
    const sentTo = (localAddress: string | undefined, headers = {}, address = '127.0.0.1:7946') => {
      const socket = { localAddress, remoteAddress: localAddress === undefined ? 'unix' : '127.0.0.1' }
      const host = { node: 'n1', membership: { members: () => [{ name: 'n1', address }] } }
      return addressFor({ headers, raw: { socket } } as FastifyRequest, host as unknown as Host)
    }
    const proxied = { 'x-forwarded-for': '192.0.2.9' }
    t.equal(sentTo('::ffff:127.0.0.5'), '127.0.0.5')
    t.equal(sentTo(undefined), '127.0.0.1')
    t.equal(sentTo('127.0.0.5', proxied), '127.0.0.1')
    t.equal(sentTo('172.17.0.1', proxied), '172.17.0.1')
    t.equal(
      sentTo('127.0.0.5', proxied, '192.0.2.1:7946'),
      '127.0.0.5',
      "the address of a node behind NAT is not its host's",
    )
  },
)
