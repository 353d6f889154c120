import t from 'tap'
import type { Host } from '../../../../../agent/contract/host.ts'
import { hostReports } from '../../../../../agent/features/sources/api/hosts.ts'
import { NodeReports } from '../../../../../discovery/mesh/reports.ts'
import { FakeMembership } from '../../../../discovery/catalog/fixtures.ts'
import { FakeNetwork } from '../../../../discovery/fake-mesh.ts'
import { until } from '../../../../until.ts'
import { FakeConsensus } from '../../../http/fake-consensus.ts'
import { SITE, sourceServer } from './server.ts'

const PATH = '/api/v1/files/site'

t.test('a change is explicit, keeps the revisions, and forgets what the old origin held', async (t) => {
  const { operator, record, stored } = await sourceServer(t)
  t.same((await operator(`PUT ${PATH}`, SITE)).json(), { result: 'added' })
  const id = await record('site', { a: '1' })
  const { request } = stored('site') ?? {}
  t.same((await operator(`PUT ${PATH}`, SITE)).json(), { result: 'unchanged' })
  t.not(stored('site')?.request, request)
  const origin = { ...SITE.origin, path: './dist/' }
  t.match(await operator(`PUT ${PATH}`, { origin }), { statusCode: 409, body: /another path.*--replace/ })
  await operator(`PUT ${PATH}`, { ...SITE, everyMs: null, replace: true })
  t.match(stored('site'), { everyMs: null, fetched: { id } })
  t.same((await operator(`PUT ${PATH}`, { origin, replace: true })).json(), { result: 'changed' })
  t.match(stored('site'), { origin: { path: 'dist' }, everyMs: 60_000, fetched: null, revisions: [{ id }] })
})

t.test('an origin that cannot work is refused, and no password is repeated', async (t) => {
  const { operator, records } = await sourceServer(t)
  const [web, s3] = ['https://files.test/a', 's3://bucket/a']
  for (const [origin, body] of [
    [{ kind: 'http', url: 'https://me:hunter2@files.test/a' }, /--secret/],
    [{ kind: 'http', url: 'https://me:hunter2/x@files.test/a' }, /--secret/],
    [{ kind: 'git', url: 'https://hunter2@files.test/a.git' }, /--secret/],
    [{ kind: 'git', url: 'me:hunter2@files.test:a.git' }, /--secret/],
    [{ kind: 's3', url: s3, endpoint: 'https://me:hunter2@files.test' }, /--secret/],
    [{ kind: 'http', url: web, user: 'me:hunter2', secret: 'key' }, /colon/],
    [{ kind: 'http', url: web, secret: 'hunter2!' }, /not its value/],
    [{ kind: 'http', url: web, ca: 'hunter2' }, /PEM/],
    [{ kind: 'http', url: 'ftp://files.test/a' }, /https:/],
    [{ kind: 'http', url: web, ref: 'main' }, /has no ref/],
    [{ kind: 'http', url: web, path: '../a' }, /leads out/],
    [{ kind: 'http', url: web, sha256: 'ab' }, /64/],
    [{ kind: 'git', url: 'git@files.test:a.git', secret: 'key' }, /--host-key/],
    [{ kind: 's3', url: s3, secret: 'key' }, /--user/],
  ] as const) {
    const answer = await operator(`PUT ${PATH}`, { origin })
    t.match(answer, { statusCode: 422, body }, JSON.stringify(origin))
    t.notMatch(answer.body, /hunter2/)
  }
  t.equal((await operator('PUT /api/v1/files/Site', SITE)).statusCode, 400)
  t.equal((await operator(`PUT ${PATH}`, { ...SITE, everyMs: 1 })).statusCode, 400)
  t.equal(records.sources.values.size, 0)
})

t.test('a webhook gets the outcome of a fetch that began after it, whatever it sends', async (t) => {
  const { operator, record, stored, listen, secret } = await sourceServer(t)
  await operator(`PUT ${PATH}`, { origin: { kind: 'http', url: 'https://files.test/a?sig=hunter2' } })
  await record('site', { a: '1' })
  const hook = async (body: string) => {
    const { request } = stored('site') ?? {}
    const url = `${await listen()}${PATH}/fetch?wait=1m&token=${secret}`
    const answer = fetch(url, { method: 'POST', body, headers: { 'content-type': 'application/json' } })
    await until(() => stored('site')?.request !== request)
    return async () => [(await answer).status, await (await answer).json()]
  }
  const [first, second] = [await hook('{"cut'), await hook('x'.repeat(1 << 20))]
  const id = await record('site', { a: '2' })
  for (const answer of [first, second])
    t.match(await answer(), [200, { result: 'changed', revision: { id } }])
  const same = await hook('')
  await record('site', { a: '2' })
  t.match(await same(), [200, { result: 'unchanged' }])
  const failed = await hook('')
  await record('site', new Error('no answer from https://files.test/a?sig=hunter2'))
  t.same(await failed(), [
    502,
    { error: { code: 'SRC_FETCH_FAILED', message: 'no answer from https://files.test/a?***' } },
  ])
  t.notMatch((await operator('GET /api/v1/files')).body, /hunter2/)
  const removed = await hook('')
  await operator(`DELETE ${PATH}`)
  t.match(await removed(), [404, Object])
})

t.test('a burst of webhooks loses none to a race', async (t) => {
  const { operator } = await sourceServer(t)
  await operator(`PUT ${PATH}`, SITE)
  const answers = await Array.fromAsync(
    Array.from({ length: 40 }, () =>
      operator(`POST ${PATH}/fetch?wait=0s`).then((answer) => answer.statusCode),
    ),
  )
  t.same([...new Set(answers)], [202])
})

t.test('a restored source waits for nothing until somebody asks', async (t) => {
  const { operator, record, records, consensus } = await sourceServer(t)
  await operator(`PUT ${PATH}`, SITE)
  await record('site', { a: '1' })
  await consensus.propose({
    type: 'kv.txn',
    operations: [{ verb: 'delete', key: `${records.prefixes.fetches}site` }],
  })
  const isPending = async () => (await operator(`GET ${PATH}`)).json().fetch.isPending
  t.equal(await isPending(), false)
  await operator(`POST ${PATH}/fetch?wait=0s`)
  t.equal(await isPending(), true)
})

t.test(
  'a rollback changes nothing if no host has the files, or a new revision comes meanwhile',
  async (t) => {
    const { operator, record, stored, world, context } = await sourceServer(t)
    const [lost, kept, current] = [
      await record('site', { a: '1' }),
      await record('site', { a: '2' }),
      await record('site', { a: '3' }),
    ]
    world.manifests.delete(lost)
    t.match(await operator(`POST ${PATH}/rollback`, { revision: lost }), {
      statusCode: 404,
      body: /stays on/,
    })
    t.equal(stored('site')?.revisions.at(-1)?.id, current)
    context.copies.obtain = async (name, id) => {
      await record('site', { a: 'mended' })
      return context.copies.manifest(name, id)
    }
    t.match(await operator(`POST ${PATH}/rollback`), { statusCode: 409, body: /meanwhile/ })
    t.not(stored('site')?.revisions.at(-1)?.id, kept)
  },
)

t.test('a host counts only if its folders are on the revision too', async (t) => {
  const { operator, record, world } = await sourceServer(t)
  const [old, id] = [await record('site', { a: '1' }), await record('site', { a: '2' })]
  const folder = (more: object) => ({
    targets: [{ folder: '/srv', revision: id, error: null, drift: null, ...more }],
  })
  world.hosts = {
    current: folder({}),
    drifted: folder({ drift: { count: 2, paths: ['a'] } }),
    behind: folder({ revision: old }),
    failed: folder({ error: 'the command has failed' }),
    down: 'down',
    off: 'off',
  }
  const { text, hosts } = (await operator(`GET ${PATH}`)).json()
  t.equal(text, `2 of 5 hosts on ${id.slice(0, 7)}`)
  t.match(
    hosts,
    Object.keys(world.hosts).map((node) => ({ node, state: node })),
  )
  world.hosts = { n1: { revision: null, error: 'nobody has it' }, n2: 'down' }
  t.match((await operator(`GET ${PATH}`)).json().text, /^no host has \w{7}: push again$/)
  world.hosts.n1 = {
    revision: null,
    error: 'nobody has it',
    isNowhere: true,
    progress: { bytes: 1, bytesInAll: 9 },
  }
  t.equal((await operator(`GET ${PATH}`)).json().hosts[0].state, 'behind', 'until it has found them')
})

t.test('each host gets one question, and one that is dead, older or garbled is shown as such', async (t) => {
  const network = new FakeNetwork()
  const membership = new FakeMembership('n1')
  const report = { revision: 'a', progress: null, error: null, targets: [] }
  // Only the Raft group knows a host that has been down since this one started.
  const client = new FakeConsensus()
  const status = client.status()
  client.status = () => ({ ...status, peers: [{ id: 'id-of-unmet' }] as unknown as typeof status.peers })
  const peerNames = { get: () => ({ name: 'unmet' }) } as unknown as Host['peerNames']
  const join = async (id: string) => {
    const mesh = network.add(id)
    await mesh.start()
    if (id !== 'n1') await network.meshes.get('n1')?.dial(mesh.advertise)
    membership.set(id, { meta: { version: '0.2.0' } })
    return { reports: new NodeReports({ mesh }), membership, client, peerNames }
  }
  const ask = hostReports(await join('n1'), () => report)
  hostReports(await join('n2'), () => report)
  hostReports(await join('off'), null)
  await join('older')
  const { reports } = await join('silent')
  reports.offer('files', () => [report, { revision: 7 }])
  membership.set('down', { status: 'failed' })
  const both = new Map([
    ['a', report],
    ['b', report],
  ])
  t.strictSame(await ask(['a', 'b'], new AbortController().signal), [
    { node: 'down', reports: 'down' },
    { node: 'n1', reports: both },
    { node: 'n2', reports: both },
    ...['off', 'older', 'silent'].map((node) => ({ node, reports: node })),
    { node: 'unmet', reports: 'down' },
  ])
  t.same(network.requests.map(({ to }) => to).sort(), ['n2', 'off', 'older', 'silent'])
})
