import t from 'tap'
import { Invitations } from '../../../../agent/cluster/joining/member/invitations.ts'
import { INVITATION_PREFIX, type KvEntry } from '../../../../consensus/client.ts'
import { isLeftOutOfBackup } from '../../../../consensus/state/keys.ts'
import { FakeConsensus } from '../../http/fake-consensus.ts'

const KEY = new Uint8Array(32).fill(1)
const HOUR_MS = 3_600_000
const TERMS = { uses: 1, ttlMs: HOUR_MS, name: null }

function member(client: FakeConsensus, { node = 'n1', key = KEY, nowMs = 0 } = {}): Invitations {
  return new Invitations({ node }, { client, keys: () => [key], now: () => nowMs })
}

function redeem(invitations: Invitations, id: string, peer: string): Promise<void> {
  return invitations.redeem(id, { peer, name: peer }, () => {})
}

/** Writes as anybody can through a node of an older release. */
async function write(client: FakeConsensus, entries: readonly KvEntry[]): Promise<void> {
  for (const { key, value, ttl } of entries) {
    await client.propose({ type: 'kv.set', key, value, flags: 0n, ...(ttl && { ttlMs: ttl.ms }) })
  }
}

t.test('no earlier values and no deletions revive an invitation', async (t) => {
  for (const end of ['used', 'revoked', 'expired']) {
    // Three bits choose the keys that are deleted, and three those that are written back.
    for (let bits = 0; bits < 64; bits++) {
      const client = new FakeConsensus()
      const invitations = member(client)
      const { id } = await invitations.create(TERMS, KEY)
      const fresh = client.state.kvList(INVITATION_PREFIX)
      await invitations.check(id, 'late')
      if (end === 'used') await redeem(invitations, id, 'first')
      else if (end === 'revoked') await invitations.revoke(id)
      else await client.propose({ type: 'kv.delete', key: `${INVITATION_PREFIX}${id}/timer` })
      for (const { key } of fresh.filter((_, i) => bits & (1 << i)))
        await client.propose({ type: 'kv.delete', key })
      await write(
        client,
        fresh.filter((_, i) => bits & (8 << i)),
      )
      const code = await redeem(invitations, id, 'late').catch((error) => error.code)
      if (code !== 'JON_REFUSED') t.fail(`${end}, then ${bits.toString(2)}`)
    }
    t.pass(end)
  }
})

t.test('an invitation counts only under its key, in its cluster, and with its own timer', async (t) => {
  const client = new FakeConsensus()
  const invitations = member(client)
  const key = new Uint8Array(32)
  const forged = await member(client, { key }).create(TERMS, key)
  await t.rejects(invitations.check(forged.id, 'a'), /expired/)
  for (const ttl of [{}, { ttlMs: 9 * HOUR_MS }]) {
    const { id } = await invitations.create(TERMS, KEY)
    await client.propose({
      type: 'kv.set',
      key: `${INVITATION_PREFIX}${id}/timer`,
      value: new Uint8Array(),
      flags: 0n,
      ...ttl,
    })
    await t.rejects(invitations.check(id, 'a'), /revoked/)
  }
  const { id } = await invitations.create(TERMS, KEY)
  t.ok(client.state.kvList('').every(({ key }) => isLeftOutOfBackup(key)))
  client.extra = { clusterId: 'recovered' }
  await t.rejects(invitations.check(id, 'a'), /expired/)
})

t.test('many hosts at once get as many uses as there are, and each keeps its own', async (t) => {
  const invitations = member(new FakeConsensus())
  const { id } = await invitations.create({ ...TERMS, uses: 3 }, KEY)
  const results = await Promise.allSettled([...'aabcde'].map((peer) => redeem(invitations, id, peer)))
  t.same(
    results.map(({ status }) => status === 'fulfilled'),
    [true, true, true, true, false, false],
  )
  await t.resolves(redeem(invitations, id, 'b'))
  await invitations.revoke(id)
  await t.rejects(redeem(invitations, id, 'b'), /revoked/)
})

t.test('a wrong clock ends no invitation, but the date bounds a timer that elections prolong', async (t) => {
  const client = new FakeConsensus()
  const { id } = await member(client).create(TERMS, KEY)
  await t.resolves(member(client, { node: 'n2', nowMs: 12 * HOUR_MS }).check(id, 'a'))
  await t.rejects(member(client, { node: 'n2', nowMs: 26 * HOUR_MS }).check(id, 'a'), /expired/)
  await t.rejects(member(client, { nowMs: HOUR_MS + 1 }).check(id, 'a'), /expired/)
})

t.test('invitations are bounded, and expired ones are cleared away', async (t) => {
  const client = new FakeConsensus()
  const invitations = member(client)
  for (let i = 0; i < 10; i++) await invitations.create({ ...TERMS, uses: 100 }, KEY)
  await t.rejects(invitations.create(TERMS, KEY), /may admit 1000 hosts/)
  for (const { key } of [...client.state.expiringKeys()]) await client.propose({ type: 'kv.delete', key })
  await invitations.create(TERMS, KEY)
  t.equal(client.state.kvList('').length, 3)
})
