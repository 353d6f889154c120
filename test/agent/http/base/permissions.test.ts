import t from 'tap'
import { closedServer } from '../../security/access/fixtures.ts'
import { harness } from '../harness.ts'

t.test('a route without a permission cannot be added', async (t) => {
  const { app } = harness()
  t.teardown(() => app.close())
  t.throws(() => app.get('/new', async () => ''), /route GET \/new declares no permission/)
  t.throws(
    () => app.get('/new', { config: { permission: 'everything' as never } }, async () => ''),
    /declares no permission/,
  )
  app.get('/new', { config: { permission: 'public' } }, async () => 'fine')
  t.equal((await app.inject('/new')).body, 'fine')
})

t.test('the policy decides before the body is read', async (t) => {
  const { app, secret } = await closedServer(t)
  const denied = await app.inject({
    method: 'PUT',
    url: '/v1/kv/a/b?flags=1',
    payload: Buffer.alloc(600_000),
  })
  t.equal(denied.statusCode, 403)
  t.equal(denied.body, `Permission denied: anonymous token lacks permission 'key:write' on "a/b"`)
  const api = await app.inject('/api/v1/leases')
  t.equal(api.statusCode, 403)
  t.equal(api.json().error.code, 'HTTP_FORBIDDEN')

  const ways: { url: string; headers: Record<string, string> }[] = [
    { url: `/v1/kv/a?token=${secret}`, headers: { 'x-consul-token': 'bad' } },
    { url: '/v1/kv/a', headers: { 'x-consul-token': secret, authorization: 'Bearer bad' } },
    { url: '/v1/kv/a', headers: { authorization: `Bearer ${secret}` } },
  ]
  for (const way of ways) t.equal((await app.inject({ method: 'GET', ...way })).statusCode, 404)
  t.equal(
    (await app.inject({ url: '/v1/kv/a', headers: { authorization: 'Basic eDp5' } })).statusCode,
    403,
    'basic credentials are no token, and no error',
  )
  t.equal((await app.inject('/healthz')).statusCode, 200, 'public')
})
