import t, { type Test } from 'tap'
import { REVISION_KEY } from '../../../../agent/security/access/state/records.ts'
import type { Command, ConsensusClient } from '../../../../consensus/client.ts'
import { archiveOf } from '../../cluster/snapshot/fixtures.ts'
import { clientOf, closedServer, openServer, rules } from './fixtures.ts'

/** A closed cluster with a user and a key, and its snapshot. */
async function saved(t: Test) {
  const server = await closedServer(t)
  const user = await server.grant(rules('key a write'))
  await user('PUT /v1/kv/a', 'saved')
  return { ...server, user, archive: (await server.operator('GET /v1/snapshot')).rawPayload }
}

async function anotherCluster(t: Test) {
  const server = await closedServer(t)
  const status = server.consensus.status.bind(server.consensus)
  server.consensus.status = () => ({ ...status(), clusterId: 'another' })
  return server
}

/** Holds the next proposal of a type back, as if its agent were paused or dead. Resolves then with the way to let it go. */
function holdAt(consensus: ConsensusClient, type: Command['type']): Promise<() => void> {
  const propose = consensus.propose.bind(consensus)
  return new Promise((reached) => {
    consensus.propose = async (command, call) => {
      if (command.type === type) {
        consensus.propose = propose
        await new Promise<void>((resume) => reached(resume))
      }
      return propose(command, call)
    }
  })
}

t.test('a restore neither opens the cluster nor brings a token back, but fills a new cluster', async (t) => {
  const { operator, anonymous, user, archive } = await saved(t)
  await user.revoke()
  for (const body of [await archiveOf([]), archive]) {
    t.equal((await operator('PUT /v1/snapshot', body)).statusCode, 200)
    for (const caller of [anonymous, user]) t.equal((await caller('GET /v1/kv/a')).statusCode, 403)
  }
  t.equal((await operator('GET /v1/kv/a?raw')).body, 'saved')
  const fresh = await openServer(t)
  await fresh.anonymous('PUT /v1/snapshot', archive)
  t.equal((await fresh.anonymous('GET /v1/kv/a')).statusCode, 403)
  t.equal((await clientOf(fresh.app, user.secret)('GET /v1/kv/a?raw')).body, 'saved')
})

t.test('a closed cluster asks whose tokens count, and tells which it drops', async (t) => {
  const { user, archive, secret } = await saved(t)
  const { app, operator } = await anotherCluster(t)
  const read = async () => (await clientOf(app, user.secret)('GET /v1/kv/a?raw')).body
  t.match(await operator('PUT /v1/snapshot', archive), {
    statusCode: 409,
    body: /--access restore.*--access keep/,
  })
  t.equal((await operator('PUT /v1/snapshot?access=yes', archive)).statusCode, 400)
  t.equal((await operator('GET /v1/kv/a')).statusCode, 404)
  t.match(
    (await operator('PUT /api/v1/snapshot?access=keep', archive)).body,
    'dropped: 2 tokens, 1 policy and 0 roles of the snapshot',
  )
  t.equal(await read(), 'ACL not found')
  t.match(
    (await operator('PUT /api/v1/snapshot?access=restore', archive)).body,
    'dropped: 1 token, 0 policies and 0 roles of this cluster',
  )
  t.equal(await read(), 'saved')
  t.equal((await operator('GET /v1/kv/a')).body, 'ACL not found')
  t.equal(
    (await clientOf(app, secret)('PUT /v1/snapshot', archive)).statusCode,
    200,
    'equal rules need no choice',
  )
})

t.test('restored rules have a new revision, also if both clusters had the same', async (t) => {
  const archive = (await (await closedServer(t)).operator('GET /v1/snapshot')).rawPayload
  const { operator, consensus } = await anotherCluster(t)
  const revision = async () => (await consensus.read('default')).view.kvGet(REVISION_KEY)?.modifyIndex ?? 0
  const before = await revision()
  await operator('PUT /v1/snapshot?access=restore', archive)
  t.ok((await revision()) > before)
})

t.test('not even on request does a restore open a cluster', async (t) => {
  const open = await saved(t)
  await open.operator('PUT /api/v1/access/disable')
  const archive = (await open.anonymous('GET /v1/snapshot')).rawPayload
  const { operator, anonymous } = await anotherCluster(t)
  t.match(await operator('PUT /v1/snapshot?access=restore', archive), {
    statusCode: 409,
    body: /no restore opens/,
  })
  t.equal((await operator('PUT /v1/snapshot?access=restore', await archiveOf([]))).statusCode, 200)
  t.equal((await anonymous('GET /v1/kv/a')).statusCode, 403)
})

t.test('a restore ends with the token that has ordered it', async (t) => {
  const { consensus, grant } = await closedServer(t)
  const admin = await grant('', { Policies: [{ Name: 'global-management' }] })
  const archive = (await admin('GET /v1/snapshot')).rawPayload
  const held = holdAt(consensus, 'restore.begin')
  const restored = admin('PUT /v1/snapshot?access=restore', archive).then(({ statusCode }) => statusCode)
  const resume = await held
  await admin.revoke()
  resume()
  t.same([await restored, (await admin('GET /v1/kv/a')).body], [403, 'ACL not found'])
})

for (const [step, status] of [
  ['restore.begin', 200],
  ['restore.commit', 500],
] as const) {
  t.test(`a token is deleted for good while a restore hangs at ${step}`, async (t) => {
    const { consensus, operator, user, archive } = await saved(t)
    const held = holdAt(consensus, step)
    const restored = operator('PUT /v1/snapshot', archive).then(({ statusCode }) => statusCode)
    const resume = await held
    t.equal((await user.revoke()).statusCode, 200)
    resume()
    t.equal(await restored, status)
    t.equal((await user('GET /v1/kv/a')).body, 'ACL not found')
    t.equal((await operator('PUT /v1/snapshot', archive)).statusCode, 200)
  })
}
