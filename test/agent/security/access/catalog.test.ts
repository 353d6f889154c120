import t from 'tap'
import { ExternalNodes } from '../../../../agent/cluster/external/external-nodes.ts'
import { CatalogStore } from '../../../../discovery/catalog/store.ts'
import { silent as log } from '../../../consensus/cluster.ts'
import { FakeMembership } from '../../../discovery/catalog/fixtures.ts'
import { FakeConsensus } from '../../http/fake-consensus.ts'
import { closedServer, FILTERED, rules } from './fixtures.ts'

t.test('a token for one service takes over nothing of another, and runs no program', async (t) => {
  const { operator, grant } = await closedServer(t)
  const register = 'PUT /v1/agent/service/register'
  await operator(register, { Name: 'db', Check: { CheckID: 'of-db', TTL: '1m' } })
  const web = await grant(rules('service web write, session n1 write'))
  const script = { Args: ['true'], Interval: '10s' }
  for (const [line, body, lacking] of [
    [register, { Name: 'web', ID: 'db' }, `'service:write' on "db"`],
    [register, { Name: 'web', Check: { CheckID: 'of-db', TTL: '1m' } }, `'service:write' on "db"`],
    [register, { Name: 'web', Check: { AliasService: 'db' } }, `'service:read' on "db"`],
    [register, { Name: 'web', Check: script }, 'acl:write'],
    [register, { Name: 'web', Check: { ...script, DockerContainerID: 'abc' } }, 'acl:write'],
    ['PUT /v1/agent/check/register', { Name: 'disk', TTL: '1m' }, `'node:write' on "n1"`],
    ['PUT /v1/session/create', { Node: 'n2' }, `'session:write' on "n2"`],
  ] as const) {
    t.match(await web(line, body), { statusCode: 403, body: lacking })
  }
  t.equal((await operator(register, { Name: 'job', Check: script })).statusCode, 200)
  t.equal((await web(register, { Name: 'web', ID: 'web-1', Check: { TTL: '1m' } })).statusCode, 200)
  t.match(await web('PUT /v1/agent/check/register', { Name: 'c', ServiceID: 'web-1', ...script }), {
    body: 'acl:write',
  })
  t.same(Object.keys((await web('GET /v1/agent/checks')).json()), ['service:web-1'])
  const { ID } = (await web('PUT /v1/session/create', { NodeChecks: [] })).json()
  for (const path of [
    'agent/check/pass/service:web-1',
    'agent/service/deregister/web-1',
    `session/renew/${ID}`,
    `session/destroy/${ID}`,
  ]) {
    t.equal((await web(`PUT /v1/${path}`)).statusCode, 200, path)
  }
})

t.test('the catalog is read and declared by the names of nodes and services', async (t) => {
  const consensus = new FakeConsensus()
  const catalog = new CatalogStore({ membership: new FakeMembership('n1'), log })
  const externalNodes = new ExternalNodes({ client: consensus, catalog, log })
  await externalNodes.start()
  t.teardown(() => externalNodes.stop())
  const { operator, grant } = await closedServer(t, { consensus, catalog, externalNodes })
  for (const Node of ['a', 'b']) {
    for (const Service of ['web', 'db']) {
      const Check = { Name: `of-${Service}`, ServiceID: Service }
      await operator('PUT /v1/catalog/register', { Node, Address: '192.0.2.1', Service: { Service }, Check })
    }
  }
  const web = await grant(rules('service web write, node a read'))
  for (const path of [
    'catalog/services',
    'catalog/nodes',
    'catalog/node/a',
    'health/service/web',
    'health/state/any',
    'health/node/a',
  ]) {
    // In this order, each would get the rendering of the other if they shared one.
    for (const caller of [operator, web, web, operator]) {
      const { body, headers } = await caller(`GET /v1/${path}`)
      t.same(
        [/"web"|"a"/.test(body), /"db"|"b"/.test(body), FILTERED in headers],
        [true, caller === operator, caller === web],
        path,
      )
    }
  }
  const node = { Node: 'a', SkipNodeUpdate: true }
  for (const [action, body, status] of [
    ['register', { Service: { Service: 'web', ID: 'db' } }, 403],
    ['register', { Check: { Name: 'of-db', ServiceID: 'web' } }, 403],
    ['register', { Check: { Name: 'new', ServiceID: 'db' } }, 403],
    ['deregister', { ServiceID: 'db' }, 403],
    ['deregister', { CheckID: 'of-db' }, 403],
    ['register', { Service: { Service: 'web', ID: 'w2' }, Check: { Name: 'c', ServiceID: 'w2' } }, 200],
    ['deregister', { ServiceID: 'w2' }, 200],
    ['deregister', { ServiceID: 'w2' }, 200],
  ] as const) {
    t.equal(
      (await web(`PUT /v1/catalog/${action}`, { ...node, ...body })).statusCode,
      status,
      JSON.stringify(body),
    )
  }
  const operations = ['web', 'db'].map((ID) => ({
    Service: { Verb: 'set', Node: 'a', Service: { ID, Service: 'web' } },
  }))
  t.match((await web('PUT /v1/txn', operations)).json().Errors, [{ OpIndex: 1, What: /on "db"/ }])
})
