import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { openRecord } from '../../../discovery/catalog/codec.ts'
import { LocalRecord } from '../../../discovery/catalog/local-record.ts'
import { publicAddresses } from '../../../discovery/catalog/node-facts.ts'
import { withDeclared } from '../../../discovery/catalog/node-view.ts'
import { withRequirements } from '../../../discovery/catalog/requirements.ts'
import type { CheckStatus, NodeFact, ServiceInstance } from '../../../discovery/catalog/types.ts'
import { readLabels } from '../../../providers/docker/labels/labels.ts'
import { until } from '../../until.ts'
import { t } from '../../world/tap.ts'
import { FakeNetwork } from '../fake-mesh.ts'
import { tempDir } from '../temp-dir.ts'
import { cluster, log, type Node, rejected, sees } from './cluster.ts'
import { message, record, service } from './fixtures.ts'

const fact = (status: CheckStatus, ...addresses: string[]): NodeFact => ({ status, addresses, output: '' })
const requiring = (id: string, what: string) => service(id, { tags: [`constellation.requires=${what}`] })
const facts = { warp: fact('passing'), tailscale: fact('critical'), 'network:lan': fact('warning') }
/** Only gossip is in time: the next comparison is an hour away. */
const pair = async (t: Test) =>
  (await cluster(t, new FakeNetwork(), ['a', 'b'], { intervalMs: 3_600_000 })) as [Node, Node]

t.test('an instance passes only with all that it requires', async (t) => {
  const verdict = (instance: ServiceInstance) =>
    [...withRequirements(record('a', 1, [instance], [], { facts })).checks.values()]
      .map(({ status, output }) => `${status}: ${output}`)
      .join()
  const container = (value: string) =>
    service('s', { labels: readLabels({ labels: { 'Constellation.Requires': value }, ports: [] }).labels })
  for (const make of [container, (value: string) => requiring('s', value)]) {
    t.equal(verdict(make('')), '')
    t.match(verdict(make(' WARP, network:lan')), /^passing/)
    t.match(verdict(make('warp,tailscale')), 'critical: tailscale is broken')
    t.match(verdict(make('network:vpn')), 'critical: network:vpn is not set up')
    for (const wrong of ['wrap', 'lan', 'constructor'])
      t.match(verdict(make(wrong)), /^critical: .* must be warp/)
  }
  t.match(verdict(container('warp,'.repeat(1000))), /^critical/, 'a label that is too long is not dropped')
  t.match(verdict({ ...container('warp'), tags: ['constellation.requires=tailscale'] }), /^critical/)
})

t.test('a declared service is held to the facts of its node', async (t) => {
  const services = record('a', 1, [
    requiring('x', 'warp'),
    requiring('y', 'tailscale'),
    requiring('own', 'tailscale'),
  ])
  const declared = { ...services, uuid: '', taggedAddresses: {}, stands: false }
  const { checks } = withDeclared(record('a', 1, [service('own')], [], { facts }), declared)
  t.strictSame(
    [...checks.values()].map(({ id, status }) => `${id} ${status}`),
    ['_requires:x passing', '_requires:y critical'],
  )
})

t.test('facts and their verdicts reach the others together', async (t) => {
  const [a, b] = await pair(t)
  const { local, store } = a.catalog
  const seen = new Set<string>()
  store.onChange({ kind: 'all' }, () => seen.add(sees(a, 'web').join()))
  local.putService(requiring('web', 'public_ipv4'))
  local.putService(service('db'))
  t.equal(local.removeCheck('_requires:web'), false)
  t.strictSame([...seen], ['a web critical'], 'it never passed')
  for (const status of ['passing', 'critical'] as const) {
    const index = b.catalog.store.indexOf({ kind: 'nodes' })
    local.setFacts({ public_ipv4: fact(status, '192.0.2.1') })
    await until(() => b.catalog.store.indexOf({ kind: 'nodes' }) > index)
    t.strictSame([...sees(b, 'web'), ...sees(b, 'db')], [`a web ${status}`, 'a db passing'])
    t.strictSame(publicAddresses(b.catalog.store.node('a')?.record ?? {}), {
      ipv4: status === 'passing' ? '192.0.2.1' : null,
      ipv6: null,
    })
  }
  local.putService(service('web'))
  await until(() => sees(b, 'web')[0] === 'a web passing')
  t.equal(await rejected(b, 'diverged'), 0)
})

t.test('a change during the fetch of a record is fetched too', async (t) => {
  const [a, b] = await pair(t)
  const request = b.mesh.request.bind(b.mesh)
  const verify = b.mesh.verify.bind(b.mesh)
  b.mesh.request = async (...args) => {
    b.mesh.request = request
    const answer = await request(...args)
    const heard = t.capture(b.mesh, 'verify', verify)
    a.catalog.local.setFacts({ warp: fact('critical') })
    await until(() => heard.calls.length > 0)
    return answer
  }
  a.catalog.local.setFacts({ warp: fact('passing') })
  await t.resolves(
    until(() => b.catalog.store.node('a')?.record.facts?.warp?.status === 'critical', { within: 5000 }),
  )
})

t.test('a full record has room for every verdict, and keeps none on disk', async (t) => {
  const dataDir = tempDir(t)
  const identity = { id: 'a', name: 'a', address: '', meta: {}, incarnation: 1 }
  const network = `network:${'n'.repeat(63)}`
  const local = new LocalRecord({ dataDir }, { log })
  local.setFacts({ [network]: fact('passing') })
  await local.open(identity)
  t.throws(
    () => {
      for (let i = 0; i < 1000; i++) local.putService(requiring(`s-${i}`.padEnd(512, 'x'), network))
    },
    { code: 'CAT_TOO_LARGE' },
  )
  local.setFacts({ [network]: fact('critical') })
  t.strictSame(openRecord(message(local.published())).record, local.record())
  await local.flush()
  t.notMatch(readFileSync(join(dataDir, 'services.json'), 'utf8'), '_requires')
  const next = new LocalRecord({ dataDir }, { log })
  await next.open(identity)
  t.equal(next.published().checks.size, local.record().services.size)
})
