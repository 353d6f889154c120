import { decode, encode } from 'dns-packet'
import t from 'tap'
import { BridgePort } from '../../../providers/networks/link/bridge-port.ts'
import { ETHER_TYPES, readdress, TCP_AT, TCP_FLAGS } from '../../../providers/networks/link/headers.ts'
import { Names, type Query, readQuery } from '../../../providers/networks/link/names.ts'
import { AT, PACKET_BYTES_MIN } from '../../../providers/networks/packet.ts'
import {
  type HostEndpoints,
  type LinkTable,
  type NetworkEndpoint,
  tableOf,
} from '../../../providers/networks/table.ts'
import { toNumber } from '../../../runtime/ipv4-subnets.ts'
import { segment, wayOf } from './packets.ts'

const [WEB, NEAR, OLD, NEW] = ['10.208.0.3', '10.208.0.4', '10.208.1.3', '10.208.2.3']
const { syn, ack, rst, fin } = TCP_FLAGS

function host(address: string, fields: Partial<NetworkEndpoint & HostEndpoints> = {}): HostEndpoints {
  const { isReachable = true, distance = 2, ...own } = fields
  return {
    isReachable,
    distance,
    endpoints: [
      { network: 'back', address, state: 'ready', names: ['db'], record: 'shop', identity: 'db', ...own },
    ],
  }
}

function table(...hosts: HostEndpoints[]): LinkTable {
  const members = [
    {
      address: WEB,
      mac: '02:00:00:00:00:03',
      identity: 'web',
      networks: ['back', 'front'],
      resolvesOutside: true,
    },
    { address: NEAR, mac: '02:00:00:00:00:04', identity: 'db', networks: ['back'], resolvesOutside: false },
  ]
  return tableOf({ network: 'back', isInternal: true, members }, hosts)
}

function link(...hosts: HostEndpoints[]) {
  const [bridge, agent] = [[] as Buffer[], [] as Buffer[]]
  const port = new BridgePort(
    { subnet: '10.208.0.0/19', slice: 0 },
    {
      toBridge: (packet) => packet.readUInt16BE(AT.etherType) === ETHER_TYPES.ipv4 && bridge.push(packet),
      toAgent: (packet) => agent.push(packet),
    },
  )
  port.take(table(...hosts))
  return { port, bridge, agent }
}

function ask(
  from: LinkTable,
  name: string,
  client = WEB,
  type: 'A' | 'AAAA' | 'PTR' = 'A',
): unknown[] | null {
  const response = new Names(from).answer(readQuery(encode({ questions: [{ name, type }] })) as Query, client)
  return response && (decode(response).answers ?? []).map((each) => 'data' in each && each.data)
}

t.test('a name in the links of a container leads only that container to their target', async (t) => {
  const plain = table(host(OLD), host(NEW, { names: ['shop-pg-1'] }))
  const [web, near] = plain.members
  const linked = { ...plain, members: [{ ...web, links: [['shop-pg-1', 'db']] }, near] }
  t.same(ask(linked, 'db'), [NEW])
  t.same(ask(linked, 'db', NEAR), [OLD])
})

t.test('a name leads to reachable hosts first, then to ready containers, then to the own zone', async (t) => {
  t.same(ask(table(host(OLD), host(NEW)), 'DB'), [OLD, NEW])
  t.same(ask(table(host(OLD, { distance: 1 }), host(NEW)), 'db'), [OLD])
  const starting = table(host(OLD, { distance: 1, state: 'running', names: ['db', 'db-1'] }), host(NEW))
  t.same(ask(starting, 'db'), [NEW])
  t.same(ask(starting, 'db-1'), [OLD])
  t.same(ask(table(host(OLD, { isReachable: false }), host(NEW, { state: 'running' })), 'db'), [NEW])
  t.same(ask(table(host(OLD, { isReachable: false })), 'db'), [OLD])
  t.same(ask(table(host(OLD, { state: 'stopped' })), 'db'), [])
})

t.test('a container sees the names of its own networks only', async (t) => {
  const front = table(host('10.208.33.3', { network: 'front' }))
  t.same(ask(front, 'db.front'), ['10.208.33.3'])
  t.same(ask(front, 'db', WEB, 'AAAA'), [])
  t.same(ask(front, '3.33.208.10.in-addr.arpa', WEB, 'PTR'), ['db.front'])
  t.equal(ask(front, 'db', NEAR), null)
  t.equal(ask(front, 'db', '10.208.0.99'), null)
})

t.test('truncated queries and packets are ignored', async (t) => {
  const query = encode({ questions: [{ name: 'db.back', type: 'A' }] })
  t.same(
    [...query.keys()].filter((length) => readQuery(query.subarray(0, length))),
    [],
  )
  const { port } = link()
  const packet = segment(WEB, OLD)
  t.doesNotThrow(() => {
    for (const length of packet.keys()) port.fromBridge(packet.subarray(0, length))
  })
})

t.test('only packets between members leave the host', async (t) => {
  const { port, agent } = link()
  for (const from of ['10.208.0.1', '172.17.0.3', NEW]) port.fromBridge(segment(from, OLD))
  for (const to of ['10.208.1.1', '10.208.33.3', OLD, '239.1.1.1']) port.fromBridge(segment(WEB, to))
  t.same(agent.map(wayOf), [`${WEB} > ${OLD}`, `${WEB} > 239.1.1.1`])
})

t.test('a silent host keeps its connections, and new ones go to another copy', async (t) => {
  const { port, agent, bridge } = link(host(OLD, { isReachable: false }), host(NEW))
  port.fromBridge(segment(`${WEB}:1000`, OLD))
  port.fromBridge(segment(`${WEB}:1001`, OLD, syn))
  port.fromAgent(segment(NEW, `${WEB}:1001`, syn | ack))
  port.tick(600_000)
  port.take(table(host(OLD), host(NEW)))
  port.fromBridge(segment(`${WEB}:1001`, OLD))
  t.same(agent.map(wayOf), [`${WEB} > ${OLD}`, `${WEB} > ${NEW}`, `${WEB} > ${NEW}`])
  t.same(bridge.map(wayOf), [`${OLD} > ${WEB}`])
})

t.test('a successor on the same bridge answers through the link', async (t) => {
  const { port, bridge } = link(host(OLD, { state: 'gone' }), host(NEAR, { distance: 0 }))
  port.fromBridge(segment(`${WEB}:1000`, OLD, syn))
  port.fromBridge(segment(NEAR, `${OLD}:1000`, syn | ack))
  t.same(bridge.map(wayOf), [`${OLD} > ${NEAR}`, `${OLD} > ${WEB}`])
})

t.test('nothing is redirected to a copy with other data, or between the copies of one service', async (t) => {
  const { port, agent } = link(host(OLD, { state: 'gone' }), host(NEW))
  port.fromBridge(segment(NEAR, OLD, syn))
  port.take(table(host(OLD, { state: 'gone', identity: 'db/1' }), host(NEW, { identity: 'db/2' })))
  port.fromBridge(segment(WEB, OLD, syn))
  t.same(agent.map(wayOf), [`${NEAR} > ${OLD}`, `${WEB} > ${OLD}`])
})

t.test('an idle connection to a container that is gone is reset, unless that has closed it', async (t) => {
  const { port, bridge } = link(host(OLD))
  for (const from of [`${WEB}:1000`, `${WEB}:1001`]) port.fromBridge(segment(from, OLD))
  port.fromAgent(segment(OLD, `${WEB}:1001`, fin | ack))
  port.take(table(host(OLD, { state: 'gone' })))
  port.tick(2_000)
  const resets = bridge.slice(1).map((packet) => packet.subarray(PACKET_BYTES_MIN))
  t.same(
    resets.map((tcp) => [tcp.readUInt16BE(2), tcp[TCP_AT.flags], tcp.readUInt32BE(TCP_AT.sequence)]),
    [[1000, rst | ack, 500]],
  )
})

t.test('adjusted checksums equal computed ones', async (t) => {
  const packet = segment(WEB, OLD, rst | ack)
  readdress(packet, PACKET_BYTES_MIN, toNumber(NEW), toNumber('10.208.31.254'))
  t.same(packet, segment(NEW, '10.208.31.254', rst | ack))
})
