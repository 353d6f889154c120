import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { innerAddress } from '../../../providers/forwarding/port.ts'
import { Redirect, type WantedPort } from '../../../providers/forwarding/redirect.ts'
import type { PortForwarder } from '../../../providers/reach/forwarding/types.ts'
import { forwardingMark } from '../../../runtime/runtime-directory.ts'
import { until } from '../../until.ts'
import { container, FLOATING, neighbour, OWN, type Peer, SECOND, sh, visitor } from './network.ts'
import { ask, listen } from './peer.ts'

const PLACES = { innerPort: 8515, probeAddress: OWN }
const FORWARDER: PortForwarder = {
  carry: (client, { project, port }) =>
    void client
      .on('error', () => {})
      .resume()
      .end(`${project} ${port}`),
  serve: (socket, { project, port }) =>
    void socket.on('message', (_, from) => socket.send(`${project} ${port}`, from.port, from.address)),
}
const folder = t.testdir()
const itself: Peer = (_, ...args) => ask(...args)
const kernelState = (): string =>
  sh(
    'iptables-nft -t nat -S; iptables-nft -t raw -S; iptables-nft -t mangle -S; ip -4 route show table local',
  )

function wanted(port: number, more: Partial<WantedPort> = {}): WantedPort[] {
  return (['tcp', 'udp'] as const).map((protocol) => ({
    project: 'app',
    protocol,
    port,
    addresses: [FLOATING, SECOND],
    isHere: false,
    ...more,
  }))
}

function redirectFor(t: Test, listenersMax = 2000): Redirect {
  const redirect = new Redirect({ mark: forwardingMark(folder), listenersMax }, () => FORWARDER)
  t.teardown(() => redirect.remove())
  return redirect
}

/** Asks over TCP and UDP, and returns one answer if both agree. */
async function answer(peer: Peer, port: number, host = FLOATING): Promise<string> {
  return [...new Set([await peer('ask', 'tcp', host, port), await peer('ask', 'udp', host, port)])].join(
    ' / ',
  )
}

t.before(async () => {
  await container('listen', 'container', 80)
  for (const peer of [neighbour, visitor, container])
    await until(async () => (await answer(peer, 1)) === 'ECONNREFUSED')
})

t.test('a port answers every client at every floating address, and nowhere else', async (t) => {
  const redirect = redirectFor(t)
  const peers = [neighbour, container, itself]
  for (const peer of peers) t.equal(await answer(peer, 53), 'ECONNREFUSED')
  t.same(await redirect.keep([...wanted(53), ...wanted(65_535, { addresses: [FLOATING] })], PLACES), [])
  for (const peer of peers)
    for (const host of [FLOATING, SECOND]) t.equal(await answer(peer, 53, host), 'app 53')
  t.equal(await answer(neighbour, 65_535), 'app 65535')
  t.equal(await answer(neighbour, 65_535, SECOND), 'ECONNREFUSED')
  t.equal(await answer(neighbour, 53, OWN), 'ECONNREFUSED')
  t.equal(await answer(neighbour, 8515), 'ECONNREFUSED')
  const direct = await Promise.all(peers.map((peer) => answer(peer, 8515, innerAddress(53))))
  t.same(direct, ['silence', 'silence', 'silence'])
  await redirect.keep(wanted(53, { project: 'next' }), PLACES)
  t.same([await answer(neighbour, 53), await answer(neighbour, 65_535)], ['next 53', 'ECONNREFUSED'])
})

t.test('an address is redirected as soon as this host has it, and not before', async (t) => {
  await neighbour('listen', 'holder', 54)
  await redirectFor(t).keep(wanted(54, { addresses: ['10.1.0.2'] }), PLACES)
  t.equal(await answer(container, 54, '10.1.0.2'), `holder sees ${OWN}`)
  sh('ip address add 10.1.0.2/32 dev lan')
  t.equal(await answer(container, 54, '10.1.0.2'), 'app 54')
  sh('ip address delete 10.1.0.2/32 dev lan')
  t.equal(await answer(container, 54, '10.1.0.2'), `holder sees ${OWN}`)
})

t.test('a program of the host keeps its port, also if it starts later', async (t) => {
  const redirect = redirectFor(t)
  t.teardown(await listen('loopback', 22, '127.0.0.1'))
  t.same(await redirect.keep(wanted(22), PLACES), [])
  t.equal(await answer(neighbour, 22), 'app 22')
  const stop = await listen('sshd', 22, FLOATING)
  t.equal(await answer(neighbour, 22), 'sshd sees 10.1.0.2', 'before the agent has looked')
  t.match(await redirect.keep(wanted(22), PLACES), [{ cause: 'taken' }, { cause: 'taken' }])
  t.equal(await answer(container, 22), 'sshd sees 172.17.0.2')
  t.equal(await answer(itself, 22), `sshd sees ${FLOATING}`)
  stop()
  t.equal(await answer(neighbour, 22), 'app 22')
})

t.test('a socket that is bound to an interface takes the port only if the address is there', async (t) => {
  const script = `from socket import *
both = {67: socket(type=SOCK_DGRAM), 68: socket(type=SOCK_DGRAM)}
for port, device in (67, b'lan'), (68, b'docker0'):
    both[port].setsockopt(SOL_SOCKET, SO_BINDTODEVICE, device)
    both[port].bind(('', port))
input('bound')`
  const server = spawn('python3', ['-c', script])
  t.teardown(() => void server.kill())
  await once(server.stdout, 'data')
  const problems = await redirectFor(t).keep([...wanted(67), ...wanted(68)], PLACES)
  t.match(problems, { length: 1, 0: { port: 67, protocol: 'udp', cause: 'taken' } })
  t.equal(await answer(neighbour, 68), 'app 68')
})

for (const iptables of ['iptables-nft', 'iptables-legacy'])
  t.test(`a container that ${iptables} publishes later wins, and sees the client`, async (t) => {
    const redirect = redirectFor(t)
    const publish = (verb: string): string =>
      sh(
        `for p in tcp udp; do ${iptables} -t nat ${verb} PREROUTING ! -i docker0 -p $p --dport 55 -j DNAT --to 172.17.0.2:80; done`,
      )
    t.equal(await answer(neighbour, 55), 'ECONNREFUSED')
    await redirect.keep(wanted(55), PLACES)
    t.equal(await answer(neighbour, 55), 'app 55')
    publish('-A')
    const stopProxy = await listen('proxy', 55)
    t.equal(await answer(neighbour, 55), 'container sees 10.1.0.2')
    t.same(await redirect.keep(wanted(55, { isHere: true }), PLACES), [])
    t.match(sh('iptables-nft -t nat -S PREROUTING'), /CONSTELLATION-FWD-IN\n$/)
    t.equal(await answer(container, 55), 'app 55')
    stopProxy()
    publish('-D')
    t.equal(await answer(neighbour, 55), 'app 55', 'before the agent has looked')
  })

t.test("a later project's container gets no client of a reserved port", async (t) => {
  const redirect = redirectFor(t)
  const publish = (verb: string): string =>
    sh(`for chain in 'PREROUTING ! -i docker0' OUTPUT; do for p in tcp udp; do
      iptables-nft -t nat ${verb} $chain -p $p --dport 59 -j DNAT --to 172.17.0.2:80; done; done`)
  const keep = (more: Partial<WantedPort>) => redirect.keep(wanted(59, { isHere: true, ...more }), PLACES)
  const reservedAt = [FLOATING, SECOND]
  publish('-A')
  t.teardown(await listen('proxy', 59))
  await keep({})
  t.equal(await answer(neighbour, 59), 'container sees 10.1.0.2')
  t.same(await keep({ reservedAt, addresses: [FLOATING] }), [])
  for (const peer of [neighbour, container, itself]) t.equal(await answer(peer, 59), 'app 59')
  t.equal(await answer(neighbour, 59, SECOND), 'silence', 'at an address that does not forward it')
  t.equal(
    await answer(neighbour, 59, OWN),
    'container sees 10.1.0.2',
    "the host's own address is not affected",
  )
  publish('-D')
  publish('-I')
  await keep({ reservedAt, addresses: [FLOATING] })
  t.equal(await answer(neighbour, 59), 'app 59', 'after the rules of another program have come first')
  t.same(await keep({ reservedAt, addresses: [] }), [])
  t.equal(await answer(neighbour, 59), 'silence', 'while the first project is stopped')
  await keep({})
  t.equal(await answer(neighbour, 59), 'container sees 10.1.0.2')
  publish('-D')
})

t.test(
  "where a provider delivers its address to the host's own, the source tells the clients apart",
  async (t) => {
    const redirect = redirectFor(t)
    const publish = (verb: string): string =>
      sh(`for chain in 'PREROUTING ! -i docker0' OUTPUT; do for p in tcp udp; do
      iptables-nft -t nat ${verb} $chain -p $p --dport 60 -j DNAT --to 172.17.0.2:80; done; done`)
    const keep = (addresses: readonly string[], members: readonly string[] = []) =>
      redirect.keep(wanted(60, { isHere: true, addresses, reservedAt: [OWN] }), {
        ...PLACES,
        shared: { address: OWN, members },
      })
    publish('-A')
    t.teardown(() => void publish('-D'))
    t.teardown(await listen('proxy', 60))
    t.equal(await answer(visitor, 60, OWN), 'container sees 203.0.113.2')
    for (const [addresses, expected] of [
      [[OWN], 'app 60'],
      [[], 'silence'],
    ] as const) {
      t.same(await keep(addresses), [])
      t.equal(await answer(visitor, 60, OWN), expected)
      t.equal(await answer(neighbour, 60, OWN), 'container sees 10.1.0.2')
      t.equal(await answer(itself, 60, OWN), `container sees ${OWN}`)
    }
    await keep([OWN], ['203.0.113.2'])
    t.equal(await answer(visitor, 60, OWN), 'container sees 203.0.113.2', 'a member with a public address')
  },
)

t.test('a later project gets no client either if Docker does not use iptables-nft', async (t) => {
  const legacy = (
    verb: string,
    port: number,
  ): string => `for chain in 'PREROUTING ! -i docker0' OUTPUT; do for p in tcp udp; do
    iptables-legacy -t nat ${verb} $chain -p $p --dport ${port} -j DNAT --to 172.17.0.2:80; done; done`
  const nft = (port: number, priority: number): string => `nft 'add table ip docker${port}
    ${['prerouting', 'output']
      .map(
        (hook) => `add chain ip docker${port} ${hook} { type nat hook ${hook} priority ${priority}; }
    add rule ip docker${port} ${hook} meta l4proto { tcp, udp } th dport ${port} dnat to 172.17.0.2:80`,
      )
      .join('\n')}'`
  // Of equal priorities the kernel asks the chain that was loaded last first. Earlier tests have loaded ours, and then that of iptables-legacy.
  const backends = [
    { port: 61, publish: legacy('-A', 61), remove: legacy('-D', 61), expected: 'silence' },
    { port: 62, publish: nft(62, -100), remove: 'nft delete table ip docker62', expected: 'silence' },
    { port: 63, publish: nft(63, -99), remove: 'nft delete table ip docker63', expected: 'app 63' },
  ]
  const redirect = redirectFor(t)
  for (const { port, publish, remove, expected } of backends) {
    sh(publish)
    const stopProxy = await listen('proxy', port)
    t.equal(await answer(neighbour, port), 'container sees 10.1.0.2')
    t.same(await redirect.keep(wanted(port, { isHere: true, reservedAt: [FLOATING] }), PLACES), [])
    t.same(
      await Promise.all([neighbour, itself].map((peer) => answer(peer, port))),
      [expected, expected],
      publish,
    )
    t.equal(await answer(neighbour, port, OWN), 'container sees 10.1.0.2')
    stopProxy()
    sh(remove)
  }
})

t.test('one open port of the firewall serves a range, and the probe tells whether it is open', async (t) => {
  const range = Array.from({ length: 500 }, (_, index) => wanted(10_000 + index)).flat()
  t.same(await redirectFor(t).keep(range, PLACES), [])
  sh('iptables-nft -A INPUT -j REJECT')
  t.teardown(() => void sh('iptables-nft -F INPUT'))
  for (const protocol of ['tcp', 'udp']) {
    const isOpen = (): Promise<unknown> => neighbour('probe', protocol, { host: OWN, port: 8515 }, 1000)
    t.same([await isOpen(), await neighbour('ask', protocol, FLOATING, 10_499)], [false, 'ECONNREFUSED'])
    sh(`iptables-nft -I INPUT -p ${protocol} --dport 8515 -j ACCEPT`)
    t.same([await isOpen(), await neighbour('ask', protocol, FLOATING, 10_499)], [true, 'app 10499'])
  }
})

t.test('what another program removes is put back, and intact rules are left alone', async (t) => {
  const redirect = redirectFor(t)
  await redirect.keep(wanted(56), PLACES)
  for (const damage of ['iptables-nft -t nat -F PREROUTING', 'ip route flush table local 247.83.0.0/16']) {
    sh(damage)
    t.notMatch(await answer(neighbour, 56), 'app')
    t.same(await redirect.keep(wanted(56), PLACES), [])
    t.equal(await answer(neighbour, 56), 'app 56')
  }
  await redirect.keep(wanted(56), PLACES)
  t.match(sh('iptables-nft-save -c -t nat'), /\[1:\d+\] .* tcp --dport 56/, 'the counter was not reset')
})

t.test('a port without a rule or a listener is reported, and tried again', async (t) => {
  const redirect = redirectFor(t, 3)
  const [refused] = await redirect.keep(wanted(57, { addresses: ['10.1.0.50/99'] }), PLACES)
  t.match(refused, { cause: 'failed', why: /^iptables-nft-restore failed: .*99/ })
  await redirect.remove()
  const stop = await listen('other', 8515)
  t.match(await redirect.keep(wanted(57), PLACES), [
    { why: /8515 \(EADDRINUSE/ },
    { why: /8515 \(EADDRINUSE/ },
  ])
  t.equal(await answer(neighbour, 8515, OWN), 'other sees 10.1.0.2')
  stop()
  t.match(await redirect.keep(wanted(57), PLACES), [{ protocol: 'udp', why: /only 3 listeners/ }])
})

t.test('nothing is left after a stop or a crash', async (t) => {
  const before = kernelState()
  t.notMatch(before, /CONSTELLATION|247\.83/)
  await redirectFor(t).keep(wanted(58, { reservedAt: [FLOATING] }), PLACES)
  t.not(kernelState(), before)
  const afterStop = join(import.meta.dirname, '../../../providers/floating-address/main.ts')
  sh(`RUNTIME_DIRECTORY=${folder} ${process.execPath} ${afterStop}`)
  t.same([kernelState(), existsSync(forwardingMark(folder))], [before, false])
})
