import t from 'tap'
import { ask } from '../../../real/http.ts'
import { listen } from '../../http/harness.ts'
import { closedServer, rules } from './fixtures.ts'

t.test('a lock needs the right on the node of its session', async (t) => {
  const { app, operator, grant } = await closedServer(t)
  const port = await listen(app)
  const { ID: Session } = (await operator('PUT /v1/session/create', { NodeChecks: [] })).json()
  const own = await grant(rules('key * write, node * write, session n1 write'))
  const other = await grant(rules('key * write, node * write, session * write, session n1 read'))
  const path = (key: string, locks: boolean) => `/v1/kv/${key}?${locks ? 'acquire' : 'release'}=${Session}`
  const operation = (Key: string, locks: boolean) => ({
    KV: { Verb: locks ? 'lock' : 'unlock', Key, Session },
  })
  const declaration = { Node: { Verb: 'set', Node: { Node: 'ext', Address: '192.0.2.1' } } }
  const ways: Record<string, (user: typeof own, key: string, locks: boolean) => Promise<string>> = {
    general: async (user, key, locks) => (await user(`PUT ${path(key, locks)}`, 'v')).body,
    async fast({ secret }, key, locks) {
      const headers = { 'x-consul-token': secret, connection: 'keep-alive' }
      return (await ask(port, path(key, locks), { method: 'PUT', body: 'v', headers })).text
    },
    txn: async (user, key, locks) => (await user('PUT /v1/txn', [operation(key, locks)])).body,
    declaring: async (user, key, locks) =>
      (await user('PUT /v1/txn', [declaration, operation(key, locks)])).body,
  }
  for (const [key, send] of Object.entries(ways)) {
    const isLocked = async () => (await operator(`GET /v1/kv/${key}`)).body.includes(Session)
    for (const locks of [true, false]) {
      t.match(await send(other, key, locks), /lacks permission 'session:write' on \\?"n1/, key)
      t.equal(await isLocked(), !locks)
      await send(own, key, locks)
      t.equal(await isLocked(), locks)
    }
  }

  await own(`PUT ${path('a', true)}`, 'v')
  const fenced = await other('PUT /v1/txn', [{ KV: { Verb: 'check-session', Key: 'a', Session } }])
  t.equal(fenced.statusCode, 200, 'whoever reads the key may check its holder')
  await own(`PUT /v1/session/destroy/${Session}`)
  t.match(
    (await own(`PUT ${path('b', true)}`, 'v')).body,
    'invalid session',
    'clients know an ended session by this',
  )
})
