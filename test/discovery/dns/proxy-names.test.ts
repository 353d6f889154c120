import t from 'tap'
import { DnsView, type Zone } from '../../../discovery/dns/answer.ts'
import {
  NO_PROXY_NAMES,
  type ProxyName,
  type ProxyNames,
  visibleProxyNames,
} from '../../../discovery/dns/proxy-names.ts'
import { CatalogOfNodes } from './fixtures.ts'

const NAMES: Record<string, ProxyName> = {
  'db/': { service: 'DB', at: { address: '127.96.0.1', port: 5432 } },
  'db/primary': { service: 'DB', at: { address: '127.96.0.2', port: 5432 } },
  'a.b/': { service: 'a.b', at: { address: '127.96.0.3', port: 8513 } },
  'unbound/': { service: 'unbound', at: null },
}
const proxies: ProxyNames = {
  find: (service, tag) => NAMES[`${service}/${tag}`],
  services: () => ['DB', 'a.b', 'unbound'],
}
const zone: Zone = {
  domains: ['constellation', 'consul'],
  datacenter: 'dc1',
  ttls: { node: 0, service: { db: 7 }, negative: 0 },
  onlyPassing: false,
  addressesMax: 0,
}
const plain = new CatalogOfNodes([{ name: 'n1', address: '10.0.0.1', services: [{ name: 'web' }] }])

function asker(catalog: CatalogOfNodes, names: ProxyNames) {
  const view = new DnsView(catalog, zone, Math.random, () => true, names)
  const ask = (name: string, type = 'A') => view.answer({ name, type, class: 1 })
  const short = (name: string, type = 'A') => {
    const { rcode, answers } = ask(name, type)
    return answers.length > 0 ? answers.map(({ data }) => data).join() : rcode
  }
  return { ask, short }
}

t.test('a proxy has an A and an SRV record in each notation', async (t) => {
  const { ask, short } = asker(plain, proxies)
  for (const name of ['Db.ANY.constellation.', 'db.any.dc1.consul', '_db._tcp.any.constellation'])
    t.equal(short(name), '127.96.0.1', name)
  t.equal(short('primary.db.any.constellation'), '127.96.0.2')
  t.equal(short('a.b.any.constellation'), '127.96.0.3')
  const target = '7f600002.addr.dc1.constellation'
  t.match(ask('_db._primary.any.constellation', 'SRV'), {
    answers: [{ type: 'SRV', ttl: 7, data: { port: 5432, target } }],
    additionals: [{ name: target, data: '127.96.0.2' }],
  })
  t.equal(short(target), '127.96.0.2')
})

t.test('names between exist without records, and others do not exist', async (t) => {
  const { short } = asker(plain, proxies)
  for (const name of ['any', 'b.any', '_tcp.any']) t.equal(short(`${name}.constellation`), 'NOERROR', name)
  t.equal(short('db.any.constellation', 'AAAA'), 'NOERROR')
  for (const name of ['web.any', 'blue.db.any', 'x.primary.db.any', '_web._tcp.any'])
    t.equal(short(`${name}.constellation`), 'NXDOMAIN', name)
  t.equal(asker(plain, NO_PROXY_NAMES).short('any.constellation'), 'NXDOMAIN')
})

t.test('a name does not resolve while another program may have its address', async (t) => {
  t.match(asker(plain, proxies).ask('unbound.any.constellation'), {
    rcode: 'SERVFAIL',
    reason: { text: /constellation reach says why/ },
  })
})

t.test('a node or service called "any" keeps each name that no proxy has', async (t) => {
  const services = [{ name: 'web' }, { name: 'any' }, { name: 'db', address: 'fd00::1' }]
  const { short } = asker(new CatalogOfNodes([{ name: 'any', address: '10.0.0.9', services }]), proxies)
  for (const name of ['web.any', 'any', 'any.service', 'any.node', 'web.node.any'])
    t.equal(short(`${name}.constellation`), '10.0.0.9', name)
  t.equal(short('db.any.constellation'), '127.96.0.1')
  t.equal(short('db.any.constellation', 'AAAA'), 'NOERROR', 'no address of the copy leads past the proxy')
  t.equal(short('db.node.any.constellation', 'AAAA'), 'fd00::1')
})

t.test('nothing shows that a hidden service has a proxy', async (t) => {
  const { short } = asker(
    plain,
    visibleProxyNames(proxies, (service) => service === 'DB'),
  )
  t.equal(short('db.any.constellation'), '127.96.0.1')
  for (const name of ['a.b.any', 'b.any', 'unbound.any']) t.equal(short(`${name}.constellation`), 'NXDOMAIN')
})
