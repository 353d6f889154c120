// @long
import t from 'tap'
import type { CertificateList } from '../../../agent/features/certificates/manage/list.ts'
import { at, contentsOf, startZone, textsAt } from '../../providers/certificates/dns-01/scene.ts'
import { askAllTheWhile } from '../../providers/certificates/dns-01/visitor.ts'
import { BIND_MISSING } from '../../providers/public-dns/servers/bind.ts'
import { until } from '../../until.ts'
import type { AgentProcess } from '../agent-process.ts'
import { runCli } from '../cli.ts'
import { Cluster } from '../cluster.ts'
import { lacksPebble, startPebble } from './pebble.ts'

const THEIRS = 'value-of-another-acme-client'
const within = 60_000

t.test(
  'a node without DNS settings orders by DNS-01',
  { skip: BIND_MISSING || lacksPebble, timeout: 240_000 },
  async (t) => {
    const grants = 'deny agent name _acme-challenge.closed.lan.z.test. TXT; grant agent zonesub A AAAA TXT;'
    const bind = await startZone({
      grants,
      lines: [`_acme-challenge TXT ${THEIRS}`, '*.lan A 192.0.2.9', '*.app A 192.0.2.8'],
    })
    t.teardown(() => bind.stop())
    const { zone } = bind
    const pebble = await startPebble({ dnsServer: `127.0.0.1:${bind.port}` })
    t.teardown(() => pebble.stop())
    const cluster = await Cluster.create(t)
    const env = (name: string) => ({
      CONSTELLATION_NODE_PUBLIC_IPV4: `192.0.2.${name.slice(1)}`,
      CONSTELLATION_NODE_PUBLIC_IPV6: 'off',
      CONSTELLATION_LB_CHECK: `127.0.0.1:${bind.port}`,
      CONSTELLATION_DNS_RECURSORS: `127.0.0.1:${bind.port}`,
      CONSTELLATION_CERTIFICATES_DIRECTORY: pebble.directoryUrl,
      CONSTELLATION_CERTIFICATES_CA_FILE: pebble.serverRootFile,
      CONSTELLATION_CERTIFICATES_EMAIL: 'admin@z.test',
      CONSTELLATION_CERTIFICATES_CHALLENGE: 'dns',
      ...(name !== 'n1' && {
        CONSTELLATION_PROVIDERS_RFC2136_ZONE: zone,
        CONSTELLATION_PROVIDERS_RFC2136_SERVER: `127.0.0.1:${bind.options.server.port}`,
        CONSTELLATION_PROVIDERS_RFC2136_KEY_FILE: bind.options.keyFile,
        CONSTELLATION_PROVIDERS_RFC2136_DRY_RUN: 'false',
      }),
    })
    const ports = new Map<string, number>()
    for (const name of ['n1', 'n2', 'n3']) ports.set(name, await cluster.freePort())
    const join = [...ports.values()].map((port) => `127.0.0.1:${port}`)
    for (const [name, port] of ports)
      await cluster.add(name, { join, bootstrapExpect: 3, env: env(name) }, port)
    await cluster.start()
    const n1 = cluster.agent('n1')
    const holderOf = async (lease: string) => (await n1.leases()).find(({ name }) => name === lease)?.holder
    await until(
      async () => {
        await runCli(n1, ['leases', 'move', 'certificates', 'n1'])
        return (await holderOf('certificates')) === 'n1'
      },
      { within, why: () => n1.leases() },
    )
    await until(async () => (await bind.addresses(at('*'))).length > 0, { within, why: bind.log })
    const listed = () => n1.json<CertificateList>('/api/v1/certificates')
    const order = (...names: string[]) =>
      n1.json(`/api/v1/certificates/order?${names.map((name) => `name=${name}`).join('&')}`, {
        method: 'POST',
      })
    const issued = (...names: string[]) =>
      until(
        async () => {
          const { certificates } = await listed()
          return names.every((name) => certificates.some(({ id }) => id === name))
        },
        { within, why: listed },
      )
    const leftovers = async () =>
      (await contentsOf(bind)).filter((line) => /^_acme|(shop|wiki)\./.test(line) && !line.includes(THEIRS))
    const tidy = () => until(async () => (await leftovers()).length === 0, { within: 90_000, why: leftovers })
    const end = askAllTheWhile(bind, ['shop.app', 'x.shop.app', 'wiki.lan'].map(at))
    t.teardown(end)

    await t.test('the apex, its wildcard, and a name that exists only through a wildcard', async (t) => {
      await order(zone, at('*'), at('shop.app'))
      await issued(zone, at('*'), at('shop.app'))
      await tidy()
      t.strictSame(await textsAt(bind, `_acme-challenge.${zone}`), [THEIRS])
      t.equal(pebble.orders(), 3)
      t.match(await runCli(n1, ['dns', 'check']), { code: 0, out: /challenge +ok .* and 1 more/ })
    })

    await t.test('a refused TXT record gives its line to the finding and to dns check', async (t) => {
      await order(at('closed.lan'))
      const findings = () => n1.ask('/api/v1/findings').then(({ text }) => text)
      await until(
        async () => /dns-challenge-refused.*grant agent name _acme-challenge\.closed/s.test(await findings()),
        { within, why: findings },
      )
      t.match(await runCli(n1, ['dns', 'check']), {
        code: 1,
        out: /challenge +failed .*grant agent zonesub TXT;/,
      })
      t.match(await runCli(n1, ['certificates', 'remove', at('closed.lan')]), { code: 0 })
      await until(async () => (await bind.addresses(at('closed.lan'))).length === 0, { within })
    })

    await t.test('the writer hangs between the stand-ins and the TXT record', async (t) => {
      const [before, writer] = [
        pebble.orders(),
        cluster.agent((await holderOf('dns_writer')) ?? '') as AgentProcess,
      ]
      bind.faults.next('write', null)
      const held = bind.faults.hold('write')
      await order(at('wiki.lan'))
      await held.arrived
      writer.signal('SIGSTOP')
      t.teardown(() => writer.signal('SIGCONT'))
      await issued(at('wiki.lan'))
      await until(async () => (await textsAt(bind, at('_acme-challenge.wiki.lan'))).length === 0, { within })
      await held.release()
      t.strictSame(await textsAt(bind, at('_acme-challenge.wiki.lan')), [], 'its late write is refused')
      t.equal(pebble.orders(), before + 1)
    })

    const { rounds, lost } = await end()
    t.strictSame(lost, [], `no name lost its address in ${rounds} rounds of questions`)
    t.notMatch(pebble.log(), /invalid/i)
  },
)
