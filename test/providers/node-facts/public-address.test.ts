import t from 'tap'
import { Given } from '../../../agent/config/given.ts'
import { factsConfig } from '../../../agent/config/sections/facts.ts'
import { factSources } from '../../../agent/wiring/node-facts.ts'
import { NameLookup } from '../../../discovery/health/probes/name-lookup.ts'
import { askEchoes, readEcho } from '../../../providers/node-facts/echo.ts'
import { fleetingAddresses, type InterfaceAddress } from '../../../providers/node-facts/interfaces.ts'
import { PublicAddress } from '../../../providers/node-facts/public-address.ts'
import { webServer } from './servers.ts'

const [A, B] = ['203.0.113.1', '203.0.113.2']
/** Just outside a private range. Nothing is sent to them. */
const [OWN, SECOND, FLOATING] = ['172.32.0.1', '172.32.0.2', '172.32.0.3']
const patient = () => new AbortController().signal
const eth = (address: string): InterfaceAddress => ({ name: 'eth0', address })

function setUp() {
  const host = { interfaces: [eth('192.168.1.5')], echo: A as string | null, asked: 0, nowMs: 0 }
  const echo = async () => {
    host.asked += 1
    if (host.echo === null) throw new Error('silence')
    return host.echo
  }
  const source = new PublicAddress(
    { family: 4, isExpected: true, floating: [FLOATING], isBehindWarp: false, echoIntervalMs: 300_000 },
    { interfaces: () => host.interfaces, echo, now: () => host.nowMs },
  )
  const lookAfter = (ms: number) => {
    host.nowMs += ms
    return source.look(patient())
  }
  return { host, source, lookAfter }
}

t.test('no private or special address passes for a public one', async (t) => {
  const refused = `0.0.0.0 10.1.1.1 100.64.0.1 100.127.255.255 127.0.0.1 169.254.3.3 172.16.0.1 172.31.255.255 192.0.0.2
    192.168.1.1 198.19.0.1 224.0.0.1 255.255.255.255 :: ::1 fe80::1 fd7a::1 ff02::1 ::ffff:${A} 64:ff9b::1 2001::1 2002::1
    2606:4700:110:8::1 2001:db8::1%eth0 <p>${A}</p> ${A},${B} 203.0.113.01`
  for (const text of refused.split(/\s+/))
    t.strictSame([readEcho(text, 4), readEcho(text, 6)], [null, null], text)
  for (const text of ['100.128.0.0', '172.15.255.255', '223.255.255.1'])
    t.equal(readEcho(`${text}\r\n`, 4), text)
  t.equal(readEcho('2001:0DB8:0::1\n', 6), '2001:db8::1')
  t.equal(readEcho(A, 6), null)
})

t.test('temporary, deprecated and tentative IPv6 addresses are known by their flags', async (t) => {
  const lines = ['00', '01', '20', 'c0', '80'].map(
    (flags, i) => `20010db8${'0'.repeat(23)}${i} 02 40 00 ${flags}     eth0\n`,
  )
  t.strictSame([...fleetingAddresses(lines.join(''))], ['2001:db8::1', '2001:db8::2', '2001:db8::3'])
})

t.test('two echo services have to agree, and be the majority', async (t) => {
  const ask = async (...answers: string[]) => {
    const servers = await Promise.all(answers.map((answer) => webServer(t, answer)))
    return askEchoes(
      servers.map(({ url }) => url),
      4,
      new NameLookup(),
      patient(),
    )
  }
  t.equal(await ask(B, A, `${A}\n`), A)
  t.equal(await ask('<html>', '', A, A), A)
  for (const answers of [
    [A, ''],
    [A, B],
    [A, A, B, B],
    ['10.0.0.1', '10.0.0.1', A],
  ]) {
    await t.rejects(ask(...answers), /^too few echo services agree(?!.*secret)/)
  }
})

t.test('echo services are asked over the family in question', async (t) => {
  const server = await webServer(t, A)
  const names = { addresses: async () => [{ address: '127.0.0.1', family: 4 }] }
  const urls = ['a.example', 'b.example'].map((host) => server.url.replace('127.0.0.1', host))
  await t.rejects(askEchoes(urls, 6, names, patient()), /not reachable over IPv6/)
  t.equal(await askEchoes(urls, 4, names, patient()), A)
})

t.test('a failing echo withdraws no address, also after a restart', async (t) => {
  const { host, lookAfter } = setUp()
  const fact = await lookAfter(0)
  t.has(fact, { status: 'passing', addresses: [A], source: 'echo' })
  host.echo = null
  t.strictSame(await lookAfter(299_999), fact)
  t.has(await lookAfter(1), { status: 'warning', addresses: [A] })
  host.echo = B
  t.has(await lookAfter(5000), { status: 'passing', addresses: [B] })
  const next = setUp()
  next.host.echo = null
  t.strictSame(next.source.first(fact ?? undefined), fact)
  t.has(await next.lookAfter(0), { status: 'warning', addresses: [A] })
})

t.test('an interface comes before the echo, if its address is the own', async (t) => {
  const { host, lookAfter } = setUp()
  host.interfaces.push(eth(FLOATING), eth(B), { name: 'docker0', address: SECOND })
  t.has(await lookAfter(0), { addresses: [A] })
  host.interfaces.push(eth(OWN))
  t.has(await lookAfter(300_000), { addresses: [OWN], source: 'interface' })
  host.interfaces.unshift(eth(SECOND))
  t.has(await lookAfter(0), { addresses: [OWN] })
  t.equal(host.asked, 1)
  Object.assign(host, { interfaces: [], echo: FLOATING })
  await t.rejects(lookAfter(0), /set node.public_ipv4: .* floating/)
  Object.assign(host, { interfaces: [{ name: 'CloudflareWARP', address: '172.16.0.2' }], echo: A })
  await t.rejects(lookAfter(300_000), /address of WARP/)
})

t.test('echo services are asked only for a zone, or on request', async (t) => {
  const [one, other] = [await webServer(t, A), await webServer(t, A)]
  const defaults = {
    ...factsConfig(new Given(new Map(), { file: null, env: {}, hostname: 'n1' })),
    echoServices: [one.url, other.url],
    hasZone: false,
    floating: [],
  }
  const outcome = async (options: Partial<Parameters<typeof factSources>[0]>) => {
    one.requests = 0
    const sources = factSources({ ...defaults, ...options }, () => []).filter(({ name }) => name !== 'warp')
    const looks = sources.map((source) =>
      source.look(patient()).then(
        (fact) => fact?.addresses[0] ?? 'none',
        () => 'fault',
      ),
    )
    return `${(await Promise.all(looks)).join(' ')}, ${one.requests} asked`
  }
  t.equal(await outcome({}), 'none none, 0 asked')
  t.equal(await outcome({ hasZone: true }), `${A} none, 2 asked`)
  t.equal(await outcome({ publicIpv4: 'echo' }), `${A} none, 1 asked`)
  t.equal(await outcome({ hasZone: true, publicIpv4: '10.0.0.1' }), '10.0.0.1 none, 0 asked')
  t.equal(await outcome({ hasZone: true, publicIpv4: 'interface', publicIpv6: 'off' }), 'fault, 0 asked')
  t.equal(
    await outcome({ hasZone: true, warp: { url: other.url, proxy: null, intervalMs: 1 } }),
    'fault none, 0 asked',
  )
})

t.test('an exit of WARP is not the address of a host, whatever leads into the tunnel', async (t) => {
  for (const exit of ['104.28.200.7', '2a09:bac5:1::7']) {
    const { host, source, lookAfter } = setUp()
    t.equal(source.first({ status: 'passing', addresses: [exit], source: 'echo', output: '' }), null)
    Object.assign(host, { interfaces: [{ name: 'wgcf', address: '172.16.0.2' }], echo: exit })
    await t.rejects(lookAfter(0), /address of WARP/)
    host.echo = A
    t.strictSame((await lookAfter(300_000))?.addresses, [A], 'the tunnel may carry only the other family')
  }
})
