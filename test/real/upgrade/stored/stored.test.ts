import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { connect } from 'node:tls'
import { isDeepStrictEqual } from 'node:util'
import t, { type Test } from 'tap'
import { until } from '../../../until.ts'
import type { AgentProcess } from '../../agent-process.ts'
import { EtcdServers, etcdUnavailable } from '../../etcd-servers.ts'
import { Operator } from '../../tokens/operator.ts'
import { type Fixture, fixturePath, type Stored, toBytes, writeFiles, writeRevisions } from './fixture.ts'
import { answerOf, firstHost } from './host.ts'

type Host = Awaited<ReturnType<typeof firstHost>>

const COMMIT = 'd44af02d'
const FIXTURE: Fixture = JSON.parse(readFileSync(fixturePath(COMMIT), 'utf8'))
const OUTBOX = '/api/v1/notify'
/** These answers grow with each start. */
const RECORDS = ['/api/v1/audit', '/api/v1/timeline']
/** What an archive of that release holds. */
const IN_ARCHIVE = /kv\/app|catalog|acl|settings|tls/
const timeout = 110_000

for (const [stage, stored] of Object.entries(FIXTURE.stages)) {
  const skip = stored.etcd !== undefined && etcdUnavailable()
  t.test(`what ${COMMIT} stored opens whole: ${stage}`, { skip, timeout }, async (t) => {
    const etcd = stored.etcd === undefined ? null : await EtcdServers.start({ count: 1 })
    t.teardown(() => etcd?.close())
    if (etcd !== null) await writeRevisions(etcd, stored.etcd ?? [])
    const host = await firstHost(t, etcd, clockAfter(t, stored))
    const { cluster, n1, receivers } = host
    writeFileSync(cluster.keyFile, FIXTURE.clusterKey)
    writeFiles(n1.dataDir, stored.dataDir)
    n1.secret = FIXTURE.tokens.operator
    await cluster.start()

    t.hasStrict(await n1.json('/api/v1/engine'), { engine: etcd === null ? 'raft' : 'etcd' })
    for (const [path, before] of Object.entries(stored.answers)) {
      if (path === OUTBOX) continue
      const now = await answerOf(n1, path)
      if (RECORDS.includes(path)) {
        // A later release may add fields, but none of an entry may change.
        const isLost = (entry: object) =>
          !now.entries.some((each: object) => isDeepStrictEqual(each, { ...each, ...entry }))
        t.strictSame(before.entries.filter(isLost), [], path)
      } else {
        // Each start counts the indexes of the catalogue anew.
        t.hasStrict(now, path.includes('catalog') ? without(/Index$/, before) : before, path)
      }
    }
    await tokensCount(t, n1)
    await authoritySigns(t, host)
    const [{ id, body }] = stored.answers[OUTBOX].messages
    await new Operator([n1]).run('notify retry')
    const sent = await until(() => receivers.got('webhook').find(({ raw }) => raw.includes(id)))
    t.equal(sent.json.data.text, body.text, 'the message that waited is sent')
    t.strictSame(
      n1.log().filter(({ level }) => level >= 50),
      [],
      'no error is logged',
    )
    if (stage === 'raft') await revokedStaysOut(t, host)
  })
}

t.test(`an archive of ${COMMIT} is restored into a new cluster with another key`, { timeout }, async (t) => {
  const { raft } = FIXTURE.stages
  const host = await firstHost(t, null, clockAfter(t, raft))
  const { cluster, n1 } = host
  writeFileSync(join(cluster.folder, 'archive'), toBytes(FIXTURE.archive))
  writeFileSync(join(cluster.folder, 'old.key'), FIXTURE.clusterKey, { mode: 0o600 })
  await cluster.start()
  const choices = `--access restore --settings restore --tls-root restore --old-key-file ${cluster.folder}/old.key`
  const told = await new Operator([n1]).run(`snapshot restore ${choices} ${cluster.folder}/archive`)
  for (const part of ['ttl-keys', 'revoked', 'autopilot'])
    t.match(told, new RegExp(`^${part} +absent .*did not save`, 'm'))
  n1.secret = FIXTURE.tokens.operator
  await authoritySigns(t, host)
  for (const path of Object.keys(raft.answers).filter((each) => IN_ARCHIVE.test(each))) {
    t.hasStrict(await answerOf(n1, path), without(/index$|^Session$/i, raft.answers[path]), path)
  }
  await tokensCount(t, n1)
})

/**
 * Answers the variable that sets an agent's clock to the time of the fixture, whose token and message would expire otherwise.
 * The clock of this process follows, because the receiver refuses an old signature.
 */
function clockAfter(t: Test, { at }: Stored): Record<string, string> {
  const { now } = Date
  const shiftMs = at - now()
  Date.now = () => now() + shiftMs
  t.teardown(() => Object.assign(Date, { now }))
  const script = `const { now } = Date; Date.now = () => now() + ${shiftMs}`
  return { NODE_OPTIONS: `--require "${join(t.testdir({ 'clock.cjs': script }), 'clock.cjs')}"` }
}

function without(fields: RegExp, answer: unknown): unknown {
  return JSON.parse(JSON.stringify(answer, (field, value) => (fields.test(field) ? undefined : value)))
}

async function tokensCount(t: Test, agent: AgentProcess): Promise<void> {
  const { app, deleted } = FIXTURE.tokens
  const write = async (key: string, token: string) =>
    (await agent.ask(`/v1/kv/${key}`, { method: 'PUT', headers: { 'x-consul-token': token } })).status
  t.equal(await write('app/new', app), 200, 'a token has the rights of its role')
  t.equal(await write('other', app), 403, 'and no others')
  t.equal(await write('app/new', deleted), 403, 'a deleted token stays deleted')
  t.equal(await write('app/new', ''), 403, 'access control is on')
}

async function authoritySigns(t: Test, { tlsPort }: Host): Promise<void> {
  const root = new X509Certificate(String(FIXTURE.stages.raft.answers['/api/v1/tls/ca']))
  const isSigned = async () => {
    // By the real clock, which OpenSSL reads, the certificate has expired, so only its signature is checked.
    const socket = connect({ host: '127.0.0.1', port: tlsPort, rejectUnauthorized: false })
    await once(socket, 'secureConnect')
    const certificate = socket.getPeerX509Certificate()
    socket.destroy()
    return certificate?.verify(root.publicKey)
  }
  await t.resolves(until(isSigned), 'the sealed authority signs a new certificate')
}

async function revokedStaysOut(t: Test, { cluster, n1 }: Host): Promise<void> {
  const n2 = await cluster.add('n2')
  writeFiles(n2.dataDir, FIXTURE.revoked)
  n2.start()
  await until(() => /revoked/.test(n2.logText()), { why: () => [n1.logText(), n2.logText()] })
  t.match(await n1.nodes(), [{ name: 'n1' }], 'the revoked host stays out, although it has the new key')
}
