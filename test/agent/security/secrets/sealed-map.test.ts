// @long: run by `npm run test:long`

import crypto, { randomBytes } from 'node:crypto'
import {
  appendFileSync,
  cpSync,
  existsSync,
  mkdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { pino } from 'pino'
import t, { type Test } from 'tap'
import { kindOf, SECRETS_PREFIX } from '../../../../agent/security/secrets/names.ts'
import { decodeSealed, encodeSealed, seal, unseal } from '../../../../agent/security/secrets/seal.ts'
import { SealedMap } from '../../../../agent/security/secrets/sealed-map.ts'
import { firstRing } from '../../../../discovery/keyring/ring.ts'
import { RingStore } from '../../../../discovery/keyring/ring-store.ts'
import { tempDir } from '../../../discovery/temp-dir.ts'
import { until } from '../../../until.ts'
import { FakeConsensus } from '../../http/fake-consensus.ts'

const log = pino({ level: 'silent' })
const KEY = randomBytes(32)
const secretOf = (name: string) => ({ label: `label of ${name}`, text: `correct horse ${name}` })

async function node(t: Test, client: FakeConsensus, dataDir = tempDir(t), fileKey = KEY) {
  const ring = await RingStore.open({ dataDir, fileKey }, { log })
  const map = new SealedMap({ dataDir }, { client, ring, log })
  const heard: string[] = []
  map.onChange((names) => heard.push(...names))
  await map.open()
  await map.start()
  t.teardown(() => map.stop())
  const write = async (...operations) => {
    await client.propose({ type: 'kv.txn', operations })
    await map.refresh({})
  }
  const set = (...names: string[]) => write(...names.map((name) => map.storing(name, secretOf(name))))
  const rotate = (key: Uint8Array) => {
    const { entries, primary } = firstRing(key)
    return ring.merge({ entries, primary: { ...primary, version: 2 } })
  }
  const retire = (key: Uint8Array) =>
    ring.merge({ ...ring.ring, entries: [{ ...firstRing(key).entries[0], version: 3, key: null }] })
  return { map, dataDir, heard, write, set, rotate, retire, file: join(dataDir, 'secrets.jsonl') }
}

const opened = (client: FakeConsensus, name: string, key: Uint8Array) =>
  unseal(kindOf(name), decodeSealed(kindOf(name), client.state.kvGet(kindOf(name).key)?.value), [key])

t.test('secrets reach every node, in clear text nowhere, and go when they are removed', async (t) => {
  const client = new FakeConsensus()
  const [a, b] = [await node(t, client), await node(t, client)]
  await a.set('one', 'bücher')
  await until(() => b.map.values.size === 2)
  t.same(b.map.values.get('bücher'), secretOf('bücher'))
  await a.write(a.map.removing('one'))
  await until(() => b.map.values.size === 1)
  t.same(b.heard.toSorted(), ['bücher', 'one', 'one'], 'what has not changed is not told again')
  await b.map.stop()
  const texts = [
    readFileSync(b.file),
    ...client.state.kvList(SECRETS_PREFIX).map(({ value }) => Buffer.from(value)),
  ]
  t.same(
    texts.map((text) => [text.includes('label of'), text.includes('horse')]),
    [
      [true, false],
      [true, false],
    ],
  )
})

t.test('a node knows its secrets without a leader, unless it has never had one', async (t) => {
  const client = new FakeConsensus()
  const [a, empty] = [await node(t, client), await node(t, new FakeConsensus())]
  await a.set('one')
  await until(() => empty.map.isKnown)
  await Promise.all([a.map.stop(), empty.map.stop()])
  client.leader = null
  const again = await node(t, client, a.dataDir)
  t.same([again.map.isKnown, [...again.map.values], again.heard], [true, [['one', secretOf('one')]], ['one']])
  t.equal((await node(t, client, empty.dataDir)).map.isKnown, true, 'it also knows that there are none')
  t.equal((await node(t, client)).map.isKnown, false)
  writeFileSync(empty.file, '[["one"')
  t.equal((await node(t, client, empty.dataDir)).map.isKnown, false, 'a damaged file says nothing')
})

t.test('a hundred secrets outlive their key, also if it goes before they are encrypted anew', async (t) => {
  const client = new FakeConsensus()
  const [a, b] = [await node(t, client), await node(t, client)]
  const names = Array.from({ length: 100 }, (_, i) => `s${i}`)
  await a.set(...names)
  await until(() => b.map.values.size === 100)
  const key = randomBytes(32)
  await Promise.all([a.rotate(key), b.rotate(key)])
  await until(() => names.every((name) => opened(client, name, key)?.text === secretOf(name).text))
  t.equal(opened(client, 's7', KEY), null)
  t.equal(b.heard.length, 100, 'a new key is no change')
  await b.map.stop()
  client.leader = null
  t.equal((await node(t, client, b.dataDir)).map.values.size, 100)
})

t.test('a key is removed only when the copies on the disk no longer need it', async (t) => {
  const client = new FakeConsensus()
  const a = await node(t, client)
  await a.set('one')
  await until(() => existsSync(a.file) && readFileSync(a.file).includes('one'))
  client.leader = null
  // While a folder has its name, the file cannot be written.
  rmSync(a.file)
  mkdirSync(a.file)
  await a.rotate(randomBytes(32))
  await t.rejects(a.retire(KEY), { code: 'KRG_FILE', message: /secrets\.json/ })
  rmSync(a.file, { recursive: true })
  await a.retire(KEY)
  const afterCrash = tempDir(t)
  cpSync(a.dataDir, afterCrash, { recursive: true })
  t.same([...(await node(t, client, afterCrash)).map.values], [['one', secretOf('one')]])
})

t.test('a secret leaves a removed key also if an earlier keyring gave it a high version', async (t) => {
  const client = new FakeConsensus()
  const a = await node(t, client)
  // The versions begin again when keyring.json is removed.
  const names = ['2', '7']
  await a.write(
    ...names.map((name) => {
      const sealed = seal(kindOf(name), secretOf(name), { ring: null, keys: () => [KEY] })
      const value = encodeSealed(kindOf(name), { ...sealed, keyVersion: Number(name) })
      return { verb: 'set', key: kindOf(name).key, value, flags: 0n }
    }),
  )
  const key = randomBytes(32)
  await a.rotate(key)
  await a.retire(KEY)
  await until(() => names.every((name) => opened(client, name, key)))
  t.same([...(await node(t, client, tempDir(t), key)).map.locked], [])
})

t.test('the other nodes leave a new key to the leader for as long as it gets on', async (t) => {
  const client = new FakeConsensus()
  const proposals = { leader: 0, follower: 0 }
  const slow = (role: keyof typeof proposals) => ({
    read: client.read.bind(client),
    watch: client.watch.bind(client),
    status: () => ({ ...client.status(), role }),
    propose: async (command) => {
      proposals[role] += 1
      await sleep(250)
      return client.propose(command)
    },
  })
  const [a, b] = [await node(t, slow('leader')), await node(t, slow('follower'))]
  const names = Array.from({ length: 320 }, (_, i) => `s${i}`)
  await a.set(...names)
  await until(() => b.map.values.size === 320)
  const key = randomBytes(32)
  await Promise.all([a.rotate(key), b.rotate(key)])
  await until(() => names.every((name) => opened(client, name, key)))
  t.same(proposals, { leader: 11, follower: 0 })
})

t.test('another node takes the work over if the leader does none', async (t) => {
  const client = new FakeConsensus()
  const status = client.status()
  client.status = () => ({ ...status, role: 'follower' })
  const a = await node(t, client)
  const names = Array.from({ length: 100 }, (_, i) => `s${i}`)
  await a.set(...names)
  const key = randomBytes(32)
  await a.rotate(key)
  await until(() => names.every((name) => opened(client, name, key)))
  t.equal(opened(client, 's7', KEY), null)
})

t.test('a node that is behind in keys keeps what it has, and overwrites nothing', async (t) => {
  const client = new FakeConsensus()
  const [a, b] = [await node(t, client), await node(t, client)]
  await a.set('old')
  await until(() => b.map.values.has('old'))
  const key = randomBytes(32)
  await a.rotate(key)
  await until(() => opened(client, 'old', key))
  await a.set('new')
  await b.map.refresh({})
  t.same([[...b.map.values.keys()], [...b.map.locked]], [['old'], ['new']])
  await b.map.stop()
  t.same(opened(client, 'old', key), secretOf('old'))
  const again = await node(t, client, b.dataDir)
  t.same([...again.map.locked], ['new'])
  await again.rotate(key)
  await until(() => again.map.locked.size === 0)
  t.same(again.map.values.get('new'), secretOf('new'))
})

t.test('a value does not open under another name', async (t) => {
  const client = new FakeConsensus()
  const a = await node(t, client)
  const value = encodeSealed(
    kindOf('one'),
    seal(kindOf('one'), secretOf('one'), { ring: null, keys: () => [KEY] }),
  )
  await a.write(...['one', 'two'].map((name) => ({ verb: 'set', key: kindOf(name).key, value, flags: 0n })))
  t.same([[...a.map.values.keys()], [...a.map.locked]], [['one'], ['two']])
})

/** The work of one node for setting a secret ten times, beside so many others and some large ones. */
async function workOfSets(t: Test, others: number, large: number) {
  const client = new FakeConsensus()
  const a = await node(t, client)
  await a.set(...Array.from({ length: others }, (_, i) => `s${i}`))
  for (let i = 0; i < large; i++)
    await a.write(a.map.storing(`large${i}`, { label: '', text: 'x'.repeat(256 << 10) }))
  const saved = async (name: string) => {
    await a.set(name)
    await until(() => existsSync(a.file) && readFileSync(a.file).includes(`"${name}"`))
    return statSync(a.file)
  }
  let before = await saved('first')
  const ciphers = t.capture(crypto, 'createCipheriv', crypto.createCipheriv)
  syncBuiltinESMExports()
  const lists = t.capture(client.state, 'kvList', client.state.kvList)
  let bytes = 0
  for (let i = 0; i < 10; i++) {
    const after = await saved(`new${i}`)
    bytes += after.size - (after.ino === before.ino ? before.size : 0)
    before = after
  }
  const work = { encryptions: ciphers().length, listings: lists().length, bytes }
  ciphers.restore()
  syncBuiltinESMExports()
  await a.map.stop()
  return work
}

t.test('setting a secret takes the same work beside 10 others, and beside 1,000 with 16 MiB', async (t) => {
  const few = await workOfSets(t, 10, 0)
  t.same(await workOfSets(t, 1000, 64), few)
  t.has(few, { encryptions: 20, listings: 0 }, 'once for the store, and once for the copy')
})

t.test('the file of copies stays small, and survives an append that was cut short', async (t) => {
  const client = new FakeConsensus()
  const a = await node(t, client)
  await a.set('one', 'gone')
  for (let i = 0; i < 40; i++) {
    await a.write(a.map.storing('large', { label: `turn ${i}.`, text: 'x'.repeat(30_000) }))
    await until(() => readFileSync(a.file).includes(`turn ${i}.`))
  }
  await a.write(a.map.removing('gone'))
  await a.map.stop()
  t.ok(statSync(a.file).size < 200_000, 'of 1.6 MB that were written')
  appendFileSync(a.file, '["two",{"lab')
  const b = await node(t, client, a.dataDir)
  await b.set('three')
  await b.map.stop()
  client.leader = null
  const { values } = (await node(t, client, a.dataDir)).map
  t.same([[...values.keys()].sort(), values.get('large')?.label], [['large', 'one', 'three'], 'turn 39.'])
})

t.test('the file of 0.2.0 is read, and removed before it is out of date', async (t) => {
  const client = new FakeConsensus()
  const a = await node(t, client)
  await a.set('before going back')
  await a.map.stop()
  const list = join(a.dataDir, 'secrets.json')
  const sealed = seal(kindOf('one'), secretOf('one'), { ring: null, keys: () => [KEY] })
  writeFileSync(
    list,
    JSON.stringify([
      ['one', sealed],
      ['two', null],
    ]),
  )
  const { leader } = client
  client.leader = null
  const b = await node(t, client, a.dataDir)
  t.same([[...b.map.values], [...b.map.locked]], [[['one', secretOf('one')]], ['two']])
  client.leader = leader
  await b.set('three')
  await b.map.stop()
  t.notOk(existsSync(list))
})
