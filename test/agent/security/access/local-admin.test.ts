import { Socket } from 'node:net'
import t, { type Test } from 'tap'
import { projectHostLoop } from '../../../../agent/security/access/project-hosts.ts'
import type { CallOptions, Consistency } from '../../../../consensus/client.ts'
import { abortable } from '../../../../runtime/wait.ts'
import { silent } from '../../../consensus/cluster.ts'
import { until } from '../../../until.ts'
import { FakeConsensus } from '../../http/fake-consensus.ts'
import { asRoot, clientOf, closedServer, openServer, rules, startAccess } from './fixtures.ts'

const KEY = Buffer.alloc(32, 7).toString('base64')
const NEVER = new Promise<never>(() => {})
const SCRIPT = { Name: 'c', Args: ['true'], Interval: '10s' }
/** All that leads to root once a host runs projects. */
const DOORS: readonly (readonly [line: string, body?: unknown])[] = [
  ['PUT /v1/acl/token?prepare', { Policies: [{ Name: 'global-management' }] }],
  [
    'PUT /v1/acl/token/00000000-0000-0000-0000-000000000002?prepare',
    { Policies: [{ Name: 'builtin/projects' }] },
  ],
  ['PUT /v1/acl/policy?prepare', { Name: 'p', Rules: 'project = "write"' }],
  ['PUT /v1/acl/role?prepare', { Name: 'r' }],
  ['PUT /api/v1/keyring/install', { key: KEY }],
  ['POST /v1/operator/keyring', { Key: KEY }],
  ['PUT /v1/snapshot', 'x'],
  ['PUT /api/v1/snapshot', 'x'],
  ['PUT /api/v1/settings', { 'kv.keys_max': 5000 }],
  ['PUT /api/v1/settings/adopt'],
  ['PUT /api/v1/engine?to=raft'],
  ['POST /api/v1/raft/takeover', {}],
  ['PUT /v1/agent/join/127.0.0.1'],
  ['PUT /v1/agent/check/register', SCRIPT],
  ['PUT /v1/agent/service/register', { Name: 's', Check: SCRIPT }],
  ['PUT /v1/agent/check/register', { ...SCRIPT, DockerContainerID: 'db' }],
  ['PUT /api/v1/access/enable'],
]

/** Another node of the cluster, which says whether it runs projects. */
async function otherHost(t: Test, consensus: FakeConsensus, runsProjects: boolean): Promise<void> {
  const { access } = await startAccess(t, consensus, { node: 'n2' })
  access.runsProjects = runsProjects
  const loop = projectHostLoop({ consensus, access, log: silent })
  loop.start()
  await until(() => access.directory.records['project-host'].has('n2') === runsProjects)
  await loop.stop()
}

async function refused(send: (line: string, body?: unknown) => Promise<{ statusCode: number }>) {
  const lines: string[] = []
  for (const [line, body] of DOORS) if ((await send(line, body)).statusCode === 403) lines.push(line)
  return lines
}

t.test('once any host runs projects, only root may do what leads to root', async (t) => {
  const consensus = new FakeConsensus()
  const { app, anonymous } = await openServer(t, { consensus })
  await otherHost(t, consensus, true)
  t.same(
    await refused(anonymous),
    DOORS.map(([line]) => line),
  )
  t.equal((await anonymous('PUT /v1/acl/bootstrap?prepare')).statusCode, 403)
  t.match(
    (await anonymous('PUT /api/v1/access/enable')).json().error.message,
    /run projects \(n2\).*with sudo/,
  )
  for (const [line, body] of [
    ['PUT /v1/kv/a', 'x'],
    ['PUT /v1/agent/service/register', { Name: 'web', Check: { TTL: '10s' } }],
    ['PUT /v1/session/create'],
    ['GET /api/v1/settings'],
    ['GET /api/v1/projects'],
  ] as const)
    t.equal((await anonymous(line, body)).statusCode, 200, line)
  t.same(await refused(await asRoot(t, app)), [])
})

t.test('a cluster without projects stays open, also after its last host has given them up', async (t) => {
  t.same(await refused((await openServer(t)).anonymous), [])
  const consensus = new FakeConsensus()
  const { anonymous } = await openServer(t, { consensus })
  await otherHost(t, consensus, true)
  await otherHost(t, consensus, false)
  t.same(await refused(anonymous), [])
})

t.test('a host is protected before it could tell the others', async (t) => {
  const { access, anonymous } = await openServer(t)
  access.runsProjects = true
  t.equal((await refused(anonymous)).length, DOORS.length)
})

t.test('with access.required the first operator token is for root', async (t) => {
  const { app, access, anonymous } = await openServer(t, {}, { isRequired: true })
  access.runsProjects = true
  await until(() => access.status === 'on')
  t.equal((await anonymous('PUT /v1/acl/bootstrap')).statusCode, 403)
  t.equal((await anonymous('PUT /api/v1/access/enable')).statusCode, 403)
  t.equal((await (await asRoot(t, app))('PUT /api/v1/access/enable')).statusCode, 200)
})

t.test('only root makes the cluster forget that a lost host ran projects', async (t) => {
  const consensus = new FakeConsensus()
  const { app, access, anonymous } = await openServer(t, { consensus })
  await otherHost(t, consensus, true)
  await anonymous('PUT /v1/agent/force-leave/n2?prune')
  await access.current({})
  t.same(access.projectHosts, ['n2'])
  t.equal((await (await asRoot(t, app))('PUT /v1/agent/force-leave/n2?prune')).statusCode, 200)
  t.same(access.projectHosts, [])
})

t.test('nobody writes the keys of projects, and only project:read reads them', async (t) => {
  const { consensus, operator, grant } = await closedServer(t)
  const keys = [
    'feature-state/projects/projects/shop',
    'claim/feature-state/projects/copies/shop/n1',
    'feature-state/secrets/project-secret/1',
    'access/project-host/n1',
  ].map((key) => `constellation/${key}`)
  for (const key of keys)
    await consensus.propose({ type: 'kv.set', key, value: Buffer.from('{}'), flags: 0n })
  for (const Key of keys) {
    t.equal((await operator(`PUT /v1/kv/${Key}`, 'x')).statusCode, 403)
    t.equal((await operator(`DELETE /v1/kv/${Key}`)).statusCode, 403)
    for (const Verb of ['set', 'delete', 'delete-tree'])
      t.not((await operator('PUT /v1/txn', [{ KV: { Verb, Key, Value: 'eA==' } }])).statusCode, 200, Verb)
  }
  for (const prefix of ['', 'constellation/', 'constellation/feature', 'constellation/feature-state/']) {
    await operator(`DELETE /v1/kv/${prefix}?recurse`)
    await operator('PUT /v1/txn', [{ KV: { Verb: 'delete-tree', Key: prefix } }])
  }
  const { view } = await consensus.read('stale')
  t.same(
    keys.map((key) => Buffer.from(view.kvGet(key)?.value ?? []).toString()),
    keys.map(() => '{}'),
  )

  const all = 'key * write, operator write, node * write, service * write, event * write, keyring read'
  const [without, reader] = [await grant(rules(all)), await grant(rules(`${all}, project read`))]
  for (const key of keys.slice(0, 3)) {
    t.equal((await without(`GET /v1/kv/${key}`)).statusCode, 403, key)
    t.equal((await reader(`GET /v1/kv/${key}`)).statusCode, 200, key)
  }
  for (const prefix of ['constellation/feature-state/', 'constellation/claim/'])
    t.notMatch((await without(`GET /v1/kv/${prefix}?recurse`)).body, /project/, prefix)
  t.equal((await without('GET /api/v1/projects')).statusCode, 403)
  t.equal((await reader('PUT /api/v1/secrets/a', 'x')).statusCode, 403)
})

t.test('no earlier policy but global-management has a right on projects', async (t) => {
  const { app, operator } = await closedServer(t)
  const statuses = async (Name: string) => {
    const { SecretID } = (await operator('PUT /v1/acl/token', { Policies: [{ Name }] })).json()
    const send = clientOf(app, SecretID)
    return [
      (await send('GET /api/v1/secrets')).statusCode,
      (await send('DELETE /api/v1/secrets/a')).statusCode,
    ]
  }
  t.same(await statuses('builtin/global-read-only'), [403, 403])
  t.same(await statuses('builtin/projects-read-only'), [200, 403])
  t.same(await statuses('builtin/projects'), [200, 404])
  t.same(await statuses('global-management'), [200, 404])
})

t.test('older nodes get a policy without its rules about projects', async (t) => {
  const { consensus, access, operator, grant } = await closedServer(t)
  const Rules = rules('project write, key a write')
  const holder = await grant(Rules)
  const stored = [...access.directory.records.policy.values()].at(-1)
  t.equal(
    stored?.rules,
    'key "a" { policy = "write" }',
    'they take all rights for a word that they do not know',
  )
  t.equal((await operator(`GET /v1/acl/policy/${stored?.id}`)).json().Rules, Rules)
  t.equal((await holder('DELETE /api/v1/secrets/a')).statusCode, 404)
  const value = Buffer.from(JSON.stringify({ ...stored, rules: 'key "b" { policy = "read" }' }))
  await consensus.propose({
    type: 'kv.set',
    key: `constellation/access/policy/${stored?.id}`,
    value,
    flags: 0n,
  })
  t.equal(
    (await holder('DELETE /api/v1/secrets/a')).statusCode,
    403,
    'a change through such a node ends the right',
  )
})

t.test('a source or a secret closes the same doors until it is removed', async (t) => {
  for (const name of ['files/sources/site', 'projects/secrets/key']) {
    const key = `constellation/feature-state/${name}`
    const { consensus, access, anonymous } = await openServer(t)
    await consensus.propose({ type: 'kv.set', key, value: Buffer.from('{}'), flags: 0n })
    await until(() => access.hasSourcesOrSecrets)
    t.equal((await refused(anonymous)).length, DOORS.length, name)
    await consensus.propose({ type: 'kv.txn', operations: [{ verb: 'delete', key }] })
    t.same(await refused(anonymous), [], name)
  }
})

const SOURCE = {
  type: 'kv.set',
  key: 'constellation/feature-state/files/sources/site',
  value: Buffer.from('{}'),
  flags: 0n,
} as const

t.test('a node that restarts without state or leader remembers whether there is a source', async (t) => {
  const consensus = new FakeConsensus()
  const { access, dataDir } = await startAccess(t, consensus)
  await consensus.propose(SOURCE)
  await until(() => access.hasSourcesOrSecrets)
  await access.stop()
  const runsScriptAfterRestart = async () => {
    const restarted = Object.assign(new FakeConsensus(), {
      leader: null,
      read: (consistency: Consistency, call?: CallOptions) =>
        consistency === 'stale'
          ? new FakeConsensus().read('stale')
          : abortable(NEVER, call?.signal as AbortSignal),
    })
    const node = await openServer(t, { consensus: restarted }, { dataDir })
    const { statusCode } = await node.anonymous('PUT /v1/agent/check/register', SCRIPT)
    await node.access.stop()
    return statusCode !== 403
  }
  t.notOk(await runsScriptAfterRestart())
  await consensus.propose({ type: 'kv.delete', key: SOURCE.key })
  const confirmed = (await startAccess(t, consensus, { dataDir })).access
  await confirmed.current({})
  await confirmed.stop()
  t.ok(await runsScriptAfterRestart())
})

t.test('rules about files and secrets are new to earlier policies and to older nodes', async (t) => {
  const { app, access, operator, grant } = await closedServer(t)
  const rightsOf = (secret: string, name: string) => {
    const { may } = access.identify(secret, new Socket())
    return (['files:read', 'files:write', 'secret:read'] as const).filter((right) => may(right, name))
  }
  for (const [Name, rights] of Object.entries({
    'builtin/global-read-only': [],
    'builtin/projects': [],
    'builtin/files-read-only': ['files:read'],
    'builtin/files': ['files:read', 'files:write'],
    'global-management': ['files:read', 'files:write', 'secret:read'],
  })) {
    const { SecretID } = (await operator('PUT /v1/acl/token', { Policies: [{ Name }] })).json()
    t.same(rightsOf(SecretID, 'a'), rights, Name)
  }
  const { secret } = await grant(rules('files site write, files conf-* read, secret db* read, key a read'))
  t.equal([...access.directory.records.policy.values()].at(-1)?.rules, 'key "a" { policy = "read" }')
  t.same(rightsOf(secret, 'site'), ['files:read', 'files:write'])
  t.same(rightsOf(secret, 'conf-a'), ['files:read'])
  t.same(rightsOf(secret, 'db_password'), ['secret:read'])
  t.same(rightsOf(secret, 'DB_password'), [], 'that is another secret')
  t.equal((await clientOf(app, secret)('GET /api/v1/files/other')).statusCode, 403)
})
