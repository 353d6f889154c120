import { ask } from '../../../real/http.ts'
import { until } from '../../../until.ts'
import { t } from '../../../world/tap.ts'
import { dial, listen, readAll } from '../../http/harness.ts'
import { openStream, StreamReader } from '../../http/stream-reader.ts'
import { closedServer, FILTERED, rules } from './fixtures.ts'

const RULES = rules('key a/* write, key a/secret/* deny, key b read')
const kv = (Verb: string, Key: string) => ({ KV: { Verb, Key } })
const keysOf = ({ Results }: { Results: { KV: { Key: string } }[] }) => Results.map(({ KV }) => KV.Key)

t.test('keys, lists, trees and transactions', async (t) => {
  const { operator, anonymous, grant } = await closedServer(t)
  for (const key of ['a/1', 'a/secret/1', 'a/tree/1', 'b', 'c']) await operator(`PUT /v1/kv/${key}`, 'v')
  const user = await grant(RULES)
  t.equal(
    (await user('PUT /v1/kv/b', 'x')).body,
    `Permission denied: token with AccessorID '${user.accessor}' lacks permission 'key:write' on "b"`,
  )
  t.match(await user('GET /v1/kv/a%2Fsecret%2f1'), {
    statusCode: 403,
    headers: { 'x-consul-default-acl-policy': 'deny' },
  })

  const list = 'GET /v1/kv/a/?keys&separator=/'
  const [whole, part, none] = await Promise.all([operator(list), user(list), anonymous(list)])
  t.same(
    [whole.json(), part.json(), none.statusCode],
    [['a/1', 'a/secret/', 'a/tree/'], ['a/1', 'a/tree/'], 404],
  )
  t.strictSame(
    [whole, part, none].map(({ headers }) => headers[FILTERED]),
    [undefined, 'true', undefined],
  )

  const read = await user('PUT /v1/txn', [kv('get-tree', ''), kv('get', 'c'), kv('get', 'missing')])
  t.same([keysOf(read.json()), read.headers[FILTERED]], [['a/1', 'a/tree/1', 'b'], 'true'])
  const refused = await user('PUT /v1/txn', [
    kv('set', 'a/2'),
    kv('set', 'b'),
    kv('check-not-exists', 'd'),
    kv('delete-tree', 'a/'),
    kv('get', 'c'),
  ])
  t.equal(refused.statusCode, 409)
  t.match(
    refused.json().Errors,
    [1, 2, 3, 4].map((OpIndex) => ({ OpIndex, What: /^Permission denied/ })),
  )

  for (const prefix of ['', 'a/', 'a/s'])
    t.equal((await user(`DELETE /v1/kv/${prefix}?recurse`)).statusCode, 403)
  await user('DELETE /v1/kv/a/tree/?recurse')
  t.same((await operator('GET /v1/kv/?keys')).json(), ['a/1', 'a/secret/1', 'b', 'c'])
})

t.test('the right on all keys does not reach those of the cluster', async (t) => {
  const { app, operator, grant } = await closedServer(t)
  const user = await grant(rules('key * write'))
  const key = 'constellation/access/switch/access'
  const port = await listen(app)
  t.equal((await operator(`GET /v1/kv/${key}`)).statusCode, 200)
  t.equal((await operator(`DELETE /v1/kv/${key}`)).statusCode, 403)
  t.equal((await ask(port, `/v1/kv/${key}?token=${user.secret}`)).status, 403)
  for (const path of ['kv/constellation/catalog/node/a', 'kv/constellation/lease/a', 'snapshot']) {
    t.equal((await user(`GET /v1/${path}`)).statusCode, 403, path)
  }
  for (const verb of ['get', 'get-or-empty', 'get-tree', 'check-index', 'set', 'delete', 'delete-tree']) {
    t.match(
      (await user('PUT /v1/txn', [kv(verb, key)])).json().Errors,
      [{ What: /^Permission denied/ }],
      verb,
    )
  }
  for (const prefix of ['', 'constellation/access', 'constellation/access/']) {
    t.equal((await user(`GET /v1/kv/${prefix}?recurse`)).statusCode, 404)
    t.notMatch((await user('PUT /v1/txn', [kv('get-tree', prefix)])).body, 'switch')
    const stream = new StreamReader(
      await openStream(t, port, `/api/v1/kv/watch?prefix=${prefix}&token=${user.secret}`),
    )
    t.equal((await until(() => stream.events[0])).event, 'ready')
    await user(`DELETE /v1/kv/${prefix}?recurse`)
  }
  t.equal((await operator(`GET /v1/kv/${key}`)).statusCode, 200)
})

t.test('what waits ends with its token', async (t) => {
  const { app, operator, grant, metrics } = await closedServer(t)
  const port = await listen(app)
  for (const key of ['a/1', 'b', 'c']) await operator(`PUT /v1/kv/${key}`, 'v')
  const more = rules('node * read, agent * read')
  const user = await grant(`${RULES}\n${more}`)
  const follow = async (path: string, { secret } = user) =>
    new StreamReader(await openStream(t, port, `${path}?token=${secret}`))
  const streams = [
    await follow('/api/v1/kv/watch'),
    await follow('/api/v1/events'),
    await follow('/v1/agent/monitor'),
  ] as const
  await user.change(`${rules('key a/* write, key c read')}\n${more}`)
  await operator('PUT /v1/kv/b', 'hidden now')
  await until(() => streams[0].events.length >= 7)
  t.same(
    streams[0].events.map(({ event, data }) => data.Key ?? event),
    ['a/1', 'b', 'ready', 'reset', 'a/1', 'c', 'ready'],
  )

  const slow = await dial(
    port,
    `PUT /v1/kv/a/slow?token=${user.secret} HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\ntransfer-encoding: chunked\r\n\r\n`,
  )
  const queries = [
    'kv/a/1?raw',
    'kv/a/?recurse',
    'catalog/nodes?stale',
    'session/list?stale',
    'event/list?stale',
  ].map(async (path) => {
    const index = (await user(`GET /v1/${path}`)).headers['x-consul-index']
    return ask(port, `/v1/${path}&index=${index}&token=${user.secret}`, {
      timeoutMs: 20_000,
      headers: { connection: 'keep-alive' },
    })
  })
  await until(async () => (await metrics.metrics()).includes('constellation_http_blocking_queries 8'))
  await user.revoke()
  for (const { status, text } of await Promise.all(queries)) t.same([status, text], [403, 'ACL not found'])
  slow.write('1\r\nx\r\n0\r\n\r\n')
  t.match(await readAll(slow), /^HTTP\/1.1 403/)
  await until(() => streams.every(({ ended }) => ended))

  const brief = await grant(RULES, { ExpirationTTL: '1500ms' })
  const stream = await follow('/api/v1/kv/watch', brief)
  t.equal(stream.response.statusCode, 200)
  await until(() => stream.ended)
  t.equal((await brief('GET /v1/kv/b')).body, 'ACL not found')
  await grant('')
  t.notOk(app.access.directory.records.token.has(brief.accessor), 'the next token sweeps it out')
})
