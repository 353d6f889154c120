import { randomUUID } from 'node:crypto'
import { parseQuery } from '../../../../agent/features/queries/definition.ts'
import { QUERIES_MAX } from '../../../../agent/features/queries/query.ts'
import { Fields } from '../../../../agent/http/base/fields.ts'
import { until } from '../../../until.ts'
import { t } from '../../../world/tap.ts'
import { FakeConsensus } from '../../http/fake-consensus.ts'
import { closedServer, FILTERED, openServer, rules } from '../../security/access/fixtures.ts'
import { PREFIX } from './fixtures.ts'

// test/real/queries/beside-consul.test.ts has all that Consul does alike.

const Service = { Service: 'web' }
const Template = { Type: 'name_prefix_match' }

t.test('a blocking list wakes when a query comes, and when its session ends', async (t) => {
  const consensus = new FakeConsensus()
  const { anonymous: ask, app } = await openServer(t, { consensus })
  const waitFor = async (change: () => Promise<unknown>): Promise<readonly object[]> => {
    const index = (await ask('GET /v1/query')).headers['x-consul-index']
    const watching = consensus.watching
    const waiting = Promise.resolve(app.inject(`/v1/query?index=${index}&wait=10m`))
    await until(() => consensus.watching > watching)
    await change()
    const answer = await waiting
    t.ok(Number(answer.headers['x-consul-index']) > Number(index))
    return answer.json()
  }
  for (const Behavior of ['release', 'delete']) {
    const { ID: Session } = (await ask('PUT /v1/session/create', { Behavior, NodeChecks: [] })).json()
    t.has(await waitFor(() => ask('POST /v1/query', { Name: 'q', Session, Service })), [{ Session }])
    t.strictSame(await waitFor(() => ask(`PUT /v1/session/destroy/${Session}`)), [])
  }
  t.strictSame(consensus.kvList(`${PREFIX}query/`), [], 'the second query has removed the key of the first')
})

t.test('a restore brings back what no session had, and ends no query of a session', async (t) => {
  const { anonymous: ask } = await openServer(t)
  const session = async () => (await ask('PUT /v1/session/create', { NodeChecks: [] })).json().ID
  const create = async (query: object) => (await ask('POST /v1/query', { ...query, Service })).json().ID
  const [ending, lasting] = [await session(), await session()]
  const [deleted, bound] = [await create({ Name: 'deleted' }), await create({ Name: 'bound-later' })]
  await create({ Name: 'ended', Session: ending })
  const snapshot = (await ask('GET /v1/snapshot')).rawPayload
  await ask(`PUT /v1/session/destroy/${ending}`)
  await ask(`DELETE /v1/query/${deleted}`)
  await ask(`PUT /v1/query/${bound}`, { Name: 'bound-later', Session: lasting, Service })
  await create({ Name: 'newer' })
  const namesake = await create({ Name: 'deleted', Session: lasting })
  t.equal((await ask('PUT /v1/snapshot', snapshot)).statusCode, 200)
  const listed = async () =>
    (await ask('GET /v1/query'))
      .json<{ Name: string; Session: string }[]>()
      .map(({ Name, Session }) => `${Name}${Session === '' ? '' : ' bound'}`)
      .sort()
  t.strictSame(await listed(), ['bound-later bound', 'deleted', 'deleted bound'])
  t.equal((await ask('GET /v1/query/deleted/explain')).json().Query.ID, namesake)
  await ask(`PUT /v1/session/destroy/${lasting}`)
  t.strictSame(await listed(), ['bound-later', 'deleted'])
  t.equal((await ask('GET /v1/query/deleted/explain')).json().Query.ID, deleted)
})

t.test('what this cluster cannot do is refused with the reason', async (t) => {
  const { anonymous: ask } = await openServer(t)
  const targets = { Targets: [{ Peer: 'other' }] }
  for (const [query, status, text] of [
    [{ Service: { ...Service, Peer: 'p' } }, 400, 'this cluster has no peers'],
    [{ Service: { ...Service, SamenessGroup: 'g' } }, 400, 'this cluster has no peers'],
    [{ Service: { ...Service, Namespace: 'team' } }, 400, 'Consul Enterprise'],
    [{ Service: { ...Service, Failover: { ...targets, NearestN: 1 } } }, 500, 'Targets cannot be populated'],
    [{ Service: { Service: '$'.concat('{1+1}') }, Template }, 500, 'a template has only name.full'],
    [{ Service, Template: { ...Template, Regexp: '(a{100}){9}b{200}' } }, 500, 'it is too complex'],
    [{ Service, Name: 'x'.repeat(256) }, 500, 'longer than 255 characters'],
    [{ Service: { ...Service, Tags: ['x'.repeat(8192)] } }, 413, 'too large'],
    [{ Service: { ...Service, Namespace: 'default', Failover: targets } }, 200, 'ID'],
  ] as const) {
    const { statusCode, body } = await ask('POST /v1/query', { Name: 'q', ...query })
    t.equal(statusCode, status, body)
    t.match(body, text)
  }
  t.has((await ask('GET /v1/query')).json(), [{ Service: { Failover: targets } }])
  t.equal((await ask(`GET /v1/query/${'x'.repeat(256)}/execute`)).statusCode, 400)
})

t.test('the number of queries has a bound, at which they can still be changed', async (t) => {
  const { anonymous: ask, consensus } = await openServer(t)
  const ids = Array.from({ length: QUERIES_MAX - 1 }, () => randomUUID())
  const operations = ids.map((Name) => {
    const { definition } = parseQuery(new Fields({ Name: `q${Name}`, Service }, ''))
    const value = Buffer.from(JSON.stringify(definition))
    return { verb: 'set' as const, key: `${PREFIX}query/${Name}`, value, flags: 0n }
  })
  const damaged = {
    verb: 'set' as const,
    key: `${PREFIX}query/x`,
    value: Buffer.from('{"Name":"a"}'),
    flags: 0n,
  }
  await consensus.propose({ type: 'kv.txn', operations: [...operations, damaged] })
  const both = await Promise.all(['a', 'b'].map((Name) => ask('POST /v1/query', { Name, Service })))
  t.strictSame(both.map(({ statusCode }) => statusCode).sort(), [200, 507])
  t.equal((await ask(`PUT /v1/query/${ids[0]}`, { Name: 'c', Service })).statusCode, 200)
  await ask(`DELETE /v1/query/${ids[0]}`)
  t.equal((await ask('POST /v1/query', { Name: 'd', Service })).statusCode, 200)
})

t.test('a query without a name needs the right on its session', async (t) => {
  const { operator, grant } = await closedServer(t)
  const [owner, other] = [
    await grant(rules('session n1 write')),
    await grant(rules('session n2 write, query * write')),
  ]
  const { ID: Session } = (await owner('PUT /v1/session/create', { NodeChecks: [] })).json()
  t.match(
    (await other('POST /v1/query', { Session, Service })).body,
    `lacks permission 'session:write' on "n1"`,
  )
  t.equal((await owner('POST /v1/query', { Name: 'q', Session, Service })).statusCode, 403)
  const { ID } = (await owner('POST /v1/query', { Session, Service })).json()
  t.equal((await other(`PUT /v1/query/${ID}`, { Name: 'mine', Service })).statusCode, 403)
  t.equal((await other(`DELETE /v1/query/${ID}`)).statusCode, 403)
  t.equal((await other('GET /v1/query')).headers[FILTERED], undefined)
  await operator('POST /v1/query', { Name: 'q', Service })
  t.equal((await owner('GET /v1/query')).headers[FILTERED], 'true')
  t.equal((await owner(`DELETE /v1/query/${ID}`)).statusCode, 200)
})

t.test(
  'without a cluster key a stored token works until it is revoked, and is shown to nobody',
  async (t) => {
    const { operator, anonymous, grant } = await closedServer(t)
    await operator('PUT /v1/agent/service/register', { Name: 'web' })
    const reader = await grant(rules('node * read, service web read'))
    await operator('POST /v1/query', { Name: 'q', Token: reader.secret, Service })
    t.has((await operator('GET /v1/query')).json(), [{ Token: '<hidden>' }])
    t.equal((await anonymous('GET /v1/query/q/execute')).json().Nodes.length, 1)
    const keys = await grant(
      rules('key * read, operator read, keyring read, node * read, service * read, event * read'),
    )
    t.equal((await keys(`GET /v1/kv/${PREFIX}revision`)).statusCode, 403, 'nor are its keys')
    await reader.revoke()
    t.equal((await operator('GET /v1/query/q/execute')).statusCode, 403)
  },
)
