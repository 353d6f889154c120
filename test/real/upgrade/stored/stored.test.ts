// @long: run by `npm run test:long`

import { createPrivateKey, X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { connect } from 'node:tls'
import { isDeepStrictEqual } from 'node:util'
import t, { type Test } from 'tap'
import { SECRET_HEADER } from '../../../../agent/features/certificates/secret-file.ts'
import { SealedMap } from '../../../../agent/security/secrets/sealed-map.ts'
import { RingStore } from '../../../../discovery/keyring/ring-store.ts'
import { FakeConsensus } from '../../../agent/http/fake-consensus.ts'
import { memoryLog } from '../../../discovery/health/fixtures.ts'
import { until } from '../../../until.ts'
import type { AgentProcess } from '../../agent-process.ts'
import { EtcdServers, etcdUnavailable } from '../../etcd-servers.ts'
import { Operator } from '../../tokens/operator.ts'
import { PAGE, PASSWORD } from './features.ts'
import { type Fixture, fixturePath, type Stored, toBytes, writeFiles, writeRevisions } from './fixture.ts'
import { answerOf, firstHost } from './host.ts'
import { laterOpens } from './since-0.8.ts'

type Host = Awaited<ReturnType<typeof firstHost>>

const FIXTURES = ['d44af02d', 'd00ce293', '7058a409'].map((commit): [string, Fixture] => [
  commit,
  JSON.parse(readFileSync(fixturePath(commit), 'utf8')),
])
const PROJECT = '/api/v1/projects/shop'
const SOURCE = '/api/v1/files/site'
const OUTBOX = '/api/v1/notify'
/** These answers grow with each start. */
const RECORDS = ['/api/v1/audit', '/api/v1/timeline']
/** What an archive of each release holds. */
const IN_ARCHIVE = /kv\/app|catalog|acl|settings|tls|secrets|certificates|query|middlewares|recipients|oidc/
const timeout = 110_000

const stages = FIXTURES.flatMap(([commit, fixture]) =>
  Object.entries(fixture.stages).map(([stage, stored]) => ({ commit, fixture, stage, stored })),
)
for (const { commit, fixture, stage, stored } of stages) {
  const skip = stored.etcd !== undefined && etcdUnavailable()
  t.test(`what ${commit} stored opens whole: ${stage}`, { skip, timeout }, async (t) => {
    const etcd = stored.etcd === undefined ? null : await EtcdServers.start({ count: 1 })
    t.teardown(() => etcd?.close())
    if (etcd !== null) await writeRevisions(etcd, stored.etcd ?? [])
    const host = await firstHost(t, etcd, clockAfter(t, stored))
    const { cluster, n1, receivers } = host
    writeFileSync(cluster.keyFile, fixture.clusterKey)
    writeFiles(n1.dataDir, stored.dataDir)
    n1.secret = fixture.tokens.operator
    await cluster.start()

    t.hasStrict(await n1.json('/api/v1/engine'), { engine: etcd === null ? 'raft' : 'etcd' })
    for (const [path, before] of Object.entries(stored.answers)) {
      if ([OUTBOX, PROJECT, SOURCE].includes(path)) continue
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
    await tokensCount(t, n1, fixture)
    await authoritySigns(t, host, fixture)
    if (PROJECT in stored.answers) await featuresOpen(t, host, stored)
    const [{ id, body }] = stored.answers[OUTBOX].messages
    await new Operator([n1]).run('notify retry')
    const sent = await until(() => receivers.got('webhook').find(({ raw }) => raw.includes(id)))
    t.equal(sent.json.data.text, body.text, 'the message that waited is sent')
    t.strictSame(
      n1.log().filter(({ level }) => level >= 50),
      [],
      'no error is logged',
    )
    if (stage === 'raft') await revokedStaysOut(t, host, fixture)
    if (fixture.later !== undefined) await laterOpens(t, n1, fixture.later)
  })
}

for (const [commit, fixture] of FIXTURES) {
  t.test(
    `an archive of ${commit} is restored into a new cluster with another key`,
    { timeout },
    async (t) => {
      const { raft } = fixture.stages
      const host = await firstHost(t, null, clockAfter(t, raft))
      const { cluster, n1 } = host
      writeFileSync(join(cluster.folder, 'archive'), toBytes(fixture.archive))
      writeFileSync(join(cluster.folder, 'old.key'), fixture.clusterKey, { mode: 0o600 })
      await cluster.start()
      const choices = `--access restore --settings restore --tls-root restore --old-key-file ${cluster.folder}/old.key`
      const told = await new Operator([n1]).run(`snapshot restore ${choices} ${cluster.folder}/archive`)
      const outcome = PROJECT in raft.answers ? 'restored' : 'absent .*did not save'
      for (const part of ['ttl-keys', 'revoked', 'autopilot'])
        t.match(told, new RegExp(`^${part} +${outcome}`, 'm'))
      n1.secret = fixture.tokens.operator
      await authoritySigns(t, host, fixture)
      const logins = raft.answers['/api/v1/access/logins']?.map(({ accessor }) => accessor) ?? []
      for (const path of Object.keys(raft.answers).filter((each) => IN_ARCHIVE.test(each))) {
        // A restore brings back no login.
        const saved =
          path === '/v1/acl/tokens'
            ? raft.answers[path].filter(({ AccessorID }) => !logins.includes(AccessorID))
            : raft.answers[path]
        t.hasStrict(await answerOf(n1, path), without(/index$|^Session$/i, saved), path)
      }
      await tokensCount(t, n1, fixture)
      if (PROJECT in raft.answers) await recordsOpen(t, n1, raft)
    },
  )
}

t.test(
  'the copies of the sealed values of d00ce293 open without a leader, also at the next start',
  async (t) => {
    const [, { clusterKey, stages }] = FIXTURES[1]
    const dataDir = t.testdir()
    writeFiles(dataDir, stages.raft.dataDir)
    const { log } = memoryLog()
    const ring = await RingStore.open({ dataDir, fileKey: Buffer.from(clusterKey, 'base64') }, { log })
    const names = JSON.parse(String(stages.raft.dataDir['secrets.json'])).map(([name]: [string]) => name)
    t.equal(names.length, 4, 'a secret, a certificate, the files of a project and the token of a query')
    for (const start of ['first', 'second']) {
      const client = Object.assign(new FakeConsensus(), { leader: null })
      const secrets = new SealedMap({ dataDir }, { client, ring, log })
      await secrets.open()
      await secrets.stop()
      t.strictSame([...secrets.values.keys()].sort(), names.sort(), `at the ${start} start`)
    }
  },
)

/** The project, whose host runs no engine here, its secret, and the record of the source. */
async function recordsOpen(t: Test, n1: AgentProcess, { answers }: Stored): Promise<void> {
  const { history, services, summary } = answers[PROJECT]
  t.hasStrict(
    await answerOf(n1, PROJECT),
    { history, services, summary: { placement: summary.placement } },
    PROJECT,
  )
  t.hasStrict(await answerOf(n1, SOURCE), { history: answers[SOURCE].history }, SOURCE)
  t.equal((await n1.ask('/api/v1/secret-values/password')).text, PASSWORD)
}

/** Also what only `data_dir` holds: the files of the source, and the secret with which Traefik gets private keys. */
async function featuresOpen(t: Test, { cluster, n1 }: Host, stored: Stored): Promise<void> {
  await recordsOpen(t, n1, stored)
  const site = join(cluster.folder, 'site')
  await new Operator([n1]).run(`files sync site ${site} --once`)
  t.equal(readFileSync(join(site, 'current/index.html'), 'utf8'), PAGE)
  const headers = {
    'x-consul-token': n1.secret ?? '',
    [SECRET_HEADER]: String(stored.dataDir['certificates.secret']).trim(),
  }
  const { chain, key } = await n1.json('/api/v1/certificates/export?name=shop.example.com', { headers })
  t.ok(new X509Certificate(chain).checkPrivateKey(createPrivateKey(key)), 'the certificate has its key')
}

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

async function tokensCount(t: Test, agent: AgentProcess, fixture: Fixture): Promise<void> {
  const { app, deleted } = fixture.tokens
  const write = async (key: string, token: string) =>
    (await agent.ask(`/v1/kv/${key}`, { method: 'PUT', headers: { 'x-consul-token': token } })).status
  t.equal(await write('app/new', app), 200, 'a token has the rights of its role')
  t.equal(await write('other', app), 403, 'and no others')
  t.equal(await write('app/new', deleted), 403, 'a deleted token stays deleted')
  t.equal(await write('app/new', ''), 403, 'access control is on')
}

async function authoritySigns(t: Test, { tlsPort }: Host, fixture: Fixture): Promise<void> {
  const root = new X509Certificate(String(fixture.stages.raft.answers['/api/v1/tls/ca']))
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

async function revokedStaysOut(t: Test, { cluster, n1 }: Host, fixture: Fixture): Promise<void> {
  const n2 = await cluster.add('n2')
  writeFiles(n2.dataDir, fixture.revoked)
  n2.start()
  await until(() => n2.log().some(({ reason }) => reason === 'revoked'), {
    why: () => [n1.logText(), n2.logText()],
  })
  t.match(await n1.nodes(), [{ name: 'n1' }], 'the revoked host stays out, although it has the new key')
}
