import { randomBytes, X509Certificate } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pino } from 'pino'
import t, { type Test } from 'tap'
import { ClusterAuthority } from '../../../../agent/security/tls/cluster-authority.ts'
import { makeAuthority } from '../../../../agent/security/tls/issue.ts'
import { ownCertificate } from '../../../../agent/security/tls/own-certificate.ts'
import { AUTHORITY_KEY } from '../../../../consensus/client.ts'
import { firstRing } from '../../../../discovery/keyring/ring.ts'
import { RingStore } from '../../../../discovery/keyring/ring-store.ts'
import { tempDir } from '../../../discovery/temp-dir.ts'
import { until } from '../../../until.ts'
import { FakeConsensus } from '../../http/fake-consensus.ts'
import { openAuthority, sealAuthority } from './sealed.ts'

const log = pino({ level: 'silent' })
const KEY = randomBytes(32)

async function node(t: Test, client: FakeConsensus, folder?: string) {
  const dataDir = folder ?? tempDir(t)
  const ring = await RingStore.open({ dataDir, fileKey: KEY }, { log })
  const authority = new ClusterAuthority({ cluster: 'home', dataDir }, { client, ring, wall: Date.now, log })
  await authority.open()
  await authority.start()
  t.teardown(() => authority.stop())
  return { authority, ring, dataDir, root: () => until(() => authority.pair().cert) }
}

const stored = (client: FakeConsensus, key = KEY) =>
  openAuthority(client.state.kvGet(AUTHORITY_KEY)?.value, key)?.cert
const store = (client: FakeConsensus, text: string) =>
  client.propose({ type: 'kv.set', key: AUTHORITY_KEY, value: Buffer.from(text), flags: 0n })

t.test('nodes agree on one root, and put it back when the store holds what no key opens', async (t) => {
  const client = new FakeConsensus()
  const [a, b] = await Promise.all([node(t, client), node(t, client)])
  const root = await a.root()
  const foreign = makeAuthority('other', Date.now())
  const own = JSON.parse(sealAuthority(a.authority.pair(), KEY, 0))
  const changed = [{ cert: foreign.cert }, { sealedKey: '' }].map((change) =>
    JSON.stringify({ ...own, ...change }),
  )
  for (const text of ['', 'null', sealAuthority(foreign, randomBytes(32), 9), ...changed]) {
    await store(client, text)
    t.equal(await until(() => stored(client)), root)
  }
  t.equal(await b.root(), root)
})

t.test('the root survives a change of keys without a leader and a restart', async (t) => {
  const client = new FakeConsensus()
  const { ring, authority, dataDir, root } = await node(t, client)
  const before = await root()
  const { leader } = client
  client.leader = null
  const key = randomBytes(32)
  const { entries, primary } = firstRing(key)
  await ring.merge({
    entries: [...entries, { ...firstRing(KEY).primary, version: 3, key: null }],
    primary: { ...primary, version: 2 },
  })
  await authority.stop()
  t.equal((await node(t, client, dataDir)).authority.pair().cert, before)
  client.leader = leader
  t.equal(await until(() => stored(client, key)), before)
  t.equal(stored(client), undefined, 'the old key no longer opens it')
})

t.test('a damaged file of the root is written again at the start, without a leader', async (t) => {
  const client = new FakeConsensus()
  const { authority, dataDir, root } = await node(t, client)
  const cert = await root()
  await authority.stop()
  client.leader = null
  const file = join(dataDir, 'tls-ca.pem')
  for (const text of ['', cert.slice(0, 99)]) {
    writeFileSync(file, text)
    await (await node(t, client, dataDir)).authority.stop()
    t.equal(readFileSync(file, 'utf8'), cert)
  }
})

t.test('a root that nobody can open is replaced only on request', async (t) => {
  const client = new FakeConsensus()
  await store(client, sealAuthority(makeAuthority('other', Date.now()), randomBytes(32), 0))
  const [a, b] = [await node(t, client), await node(t, client)]
  t.throws(() => a.authority.pair(), /tls rotate/)
  t.equal(await a.authority.rotate({}), await b.root())
})

t.test('a certificate is renewed at half its life, and for other addresses or an earlier time', async (t) => {
  let now = Date.UTC(2035, 0, 1)
  const root = makeAuthority('home', now)
  const hosts = ['n1', '::1']
  const current = ownCertificate(
    { name: 'n1', lifetimeMs: 60_000 },
    { authority: { pair: () => root }, hosts: () => hosts, wall: () => now },
  )
  const renewsAfter = (ms: number) => {
    const before = current().key
    now += ms
    return current().key !== before
  }
  t.same([29_999, 1, -1000].map(renewsAfter), [false, true, true])
  hosts.push('10.0.0.7', 'fd00::a:7')
  const [leaf, issuer] = [new X509Certificate(current().cert), new X509Certificate(root.cert)]
  t.ok(leaf.checkIssued(issuer) && leaf.verify(issuer.publicKey) && !leaf.ca)
  for (const address of hosts.slice(1)) t.ok(leaf.checkIP(address), address)
  t.equal(leaf.validToDate.getTime(), now + 60_000)
  t.equal(issuer.validToDate.getUTCFullYear(), 2054)
})
