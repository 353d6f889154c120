import { randomBytes } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { pino } from 'pino'
import type { Test } from 'tap'
import { planSecret } from '../../../../agent/security/secrets/restore.ts'
import { decodeSealed, encodeSealed, seal, unseal } from '../../../../agent/security/secrets/seal.ts'
import { SealedRecord } from '../../../../agent/security/secrets/sealed-record.ts'
import { AUTHORITY } from '../../../../agent/security/tls/authority-secret.ts'
import { firstRing } from '../../../../discovery/keyring/ring.ts'
import { RingStore } from '../../../../discovery/keyring/ring-store.ts'
import { tempDir } from '../../../discovery/temp-dir.ts'
import { until } from '../../../until.ts'
import { t } from '../../../world/tap.ts'
import { FakeConsensus } from '../../http/fake-consensus.ts'

const log = pino({ level: 'silent' })
const KEY = randomBytes(32)
const ACCOUNT = { key: 'constellation/account', purpose: 'account' }
const SECRET = { label: 'admin@example.com', text: 'correct horse' }
const ringOf = (...keys: Uint8Array[]) => ({ ring: null, keys: () => keys })
const opened = (bytes: Uint8Array | undefined, key = KEY) =>
  unseal(ACCOUNT, decodeSealed(ACCOUNT, bytes), [key])

async function node(t: Test, client: FakeConsensus, dataDir = tempDir(t)) {
  const ring = await RingStore.open({ dataDir, fileKey: KEY }, { log })
  const file = join(dataDir, 'account.json')
  const record = new SealedRecord({ ...ACCOUNT, file }, { client, ring, log })
  await record.open()
  await record.start()
  t.teardown(() => record.stop())
  return { record, ring, dataDir, file }
}

t.test('a value opens only for its purpose, with its label and its key', async (t) => {
  const sealed = seal(ACCOUNT, SECRET, ringOf(KEY))
  t.same(unseal(ACCOUNT, sealed, [randomBytes(32), KEY]), SECRET)
  t.equal(unseal(AUTHORITY, sealed, [KEY]), null)
  t.equal(unseal(ACCOUNT, { ...sealed, label: 'other' }, [KEY]), null)
  t.equal(unseal(ACCOUNT, sealed, [randomBytes(32)]), null)
})

t.test('the authority of an earlier release opens, and is written as it was', async (t) => {
  const { clusterKey, stages } = JSON.parse(
    readFileSync(new URL('../../../fixtures/d44af02d.json', import.meta.url), 'utf8'),
  )
  const { 'tls-ca.json': stored, 'tls-ca.pem': root } = stages.raft.dataDir
  const sealed = decodeSealed(AUTHORITY, Buffer.from(stored))
  t.match(unseal(AUTHORITY, sealed, [Buffer.from(clusterKey, 'base64')]), {
    label: root,
    text: /PRIVATE KEY/,
  })
  t.equal(encodeSealed(AUTHORITY, sealed).toString(), stored)
})

t.test('a secret reaches every node, in clear text nowhere, and outlives its key', async (t) => {
  const client = new FakeConsensus()
  const stored = () => client.state.kvGet(ACCOUNT.key)?.value
  const [a, b] = [await node(t, client), await node(t, client)]
  t.same([a.record.secret, stored()], [null, undefined], 'nobody makes one up')
  await a.record.set({ ...SECRET, text: 'former' }, {})
  await a.record.set(SECRET, {})
  t.same(a.record.secret, SECRET)
  await until(() => b.record.secret?.text === SECRET.text)
  await b.record.stop()
  for (const bytes of [stored(), readFileSync(b.file)]) {
    t.same(opened(bytes), SECRET)
    t.notMatch(Buffer.from(bytes).toString(), SECRET.text)
  }

  const key = randomBytes(32)
  const { entries, primary } = firstRing(key)
  await a.ring.merge({ entries, primary: { ...primary, version: 2 } })
  t.same(await until(() => opened(stored(), key)), SECRET)
  await a.record.stop()
  t.same([opened(stored()), opened(readFileSync(a.file))], [null, null], 'the old key no longer opens it')
  client.leader = null
  t.same((await node(t, client, a.dataDir)).record.secret, SECRET, 'a restart needs no leader')
})

t.test('a restore seals the secret of a snapshot with the key of this cluster', async (t) => {
  const oldKey = randomBytes(32)
  const record = (secret: typeof SECRET, key: Uint8Array) => ({
    key: ACCOUNT.key,
    value: encodeSealed(ACCOUNT, seal(ACCOUNT, secret, ringOf(key))),
  })
  const plan = (choices: object, present?: object, ring = ringOf(KEY)) =>
    planSecret(
      ACCOUNT,
      record(SECRET, oldKey),
      { view: { kvGet: () => present }, isOwn: false, choices },
      { ring },
    )
  t.equal(plan({}).outcome, 'locked')
  t.equal(plan({ oldKeys: [oldKey] }, undefined, ringOf()).outcome, 'no-key')
  t.equal(plan({ oldKeys: [oldKey] }, record(SECRET, KEY)).outcome, 'same')
  const { outcome, records } = plan({ oldKeys: [oldKey] }, record({ ...SECRET, text: 'later' }, KEY))
  t.same([outcome, opened(records[0].value)], ['resealed', SECRET])
})
