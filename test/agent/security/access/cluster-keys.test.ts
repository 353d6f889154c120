import { CLUSTER_KEYS, clusterKeyOf } from '../../../../consensus/client.ts'
import { ask } from '../../../real/http.ts'
import { until } from '../../../until.ts'
import { t } from '../../../world/tap.ts'
import { listen } from '../../http/harness.ts'
import { openStream, StreamReader } from '../../http/stream-reader.ts'
import { closedServer, rules } from './fixtures.ts'

const OPERATOR = 'operator read'
const CATALOG = ['node * read', 'service * read']
/** A key of each sort that the agents keep, with the rules that its reader needs besides that for the key. */
const NEEDS = (
  [
    ['access/other', ['acl read']],
    ['autopilot', [OPERATOR]],
    ['catalog/other', CATALOG],
    ['claim/feature-state/x/1', [OPERATOR, ...CATALOG, 'event * read', 'keyring read']],
    ['feature-state/x/1', [OPERATOR, ...CATALOG, 'event * read', 'keyring read']],
    ['claim/history/1', [OPERATOR]],
    ['claim/invitation/1/charter', [OPERATOR, 'keyring read']],
    ['claim/notify/outbox/1', [OPERATOR, ...CATALOG, 'event * read']],
    ['claim/reboot/node/1', [OPERATOR, ...CATALOG]],
    ['claim/revoked/1', [OPERATOR, 'keyring read']],
    ['cluster-settings', [OPERATOR]],
    ['cordon/1', [OPERATOR]],
    ['lease/lb_leader', [OPERATOR]],
    ['public-dns/rfc2136/example.com', [OPERATOR]],
    ['restart/service/db', [OPERATOR, ...CATALOG]],
    ['tls-authority', [OPERATOR, 'keyring read']],
    ['traefik/service/db', [OPERATOR, 'traefik read']],
    ['traefik/service/db', [OPERATOR, 'service * read']],
  ] as const
).map(([name, needed]) => ({ key: `constellation/${name}`, needed }))

t.test('a key of the cluster shows only to whom may read what it tells', async (t) => {
  t.strictSame([...new Set(NEEDS.map(({ key }) => clusterKeyOf(key)))].sort(), CLUSTER_KEYS.toSorted())
  const { app, grant, consensus } = await closedServer(t)
  const port = await listen(app)
  for (const { key } of NEEDS)
    await consensus.propose({ type: 'kv.set', key, value: Buffer.from('{}'), flags: 0n })

  /** The ways on which a token with these rules learns of the key. */
  const waysTo = async (key: string, short: readonly string[]): Promise<readonly string[]> => {
    const user = await grant(rules(['key * read', ...short].join(', ')))
    const send = async (line: string, body?: unknown) => {
      const answer = await user(line, body)
      return answer.statusCode === 200 ? answer.body : ''
    }
    const txn = (Verb: string, Key: unknown) => send('PUT /v1/txn', [{ KV: { Verb, Key } }])
    const place = clusterKeyOf(key)
    const fast = await ask(port, `/v1/kv/${key}`, {
      headers: { 'x-consul-token': user.secret, connection: 'keep-alive' },
    })
    const stream = new StreamReader(
      await openStream(t, port, `/api/v1/kv/watch?prefix=${place}&token=${user.secret}`),
    )
    await until(() => stream.events.some(({ event }) => event === 'ready'))
    stream.response.destroy()
    const answers = {
      get: await send(`GET /v1/kv/${key}`),
      fast: fast.status === 200 ? fast.text : '',
      recurse: await send(`GET /v1/kv/${place}?recurse`),
      keys: await send(`GET /v1/kv/${place}?keys`),
      txn: await txn('get', key),
      tree: (await txn('get-tree', key)) + (await txn('get-tree', place)),
      watch: JSON.stringify(stream.events.map(({ data }) => data.Key)),
      all: (await send('GET /v1/kv/?recurse')) + (await txn('get-tree', '')),
      page: await send(`GET /api/v1/ui/keys?prefix=${key}`),
    }
    return Object.entries(answers).flatMap(([way, text]) => (text.includes(key) ? [way] : []))
  }

  for (const { key, needed } of NEEDS) {
    t.strictSame(await waysTo(key, needed), ['get', 'fast', 'recurse', 'keys', 'txn', 'tree', 'watch'], key)
    for (const rule of needed) {
      const denial = rule.replace('*', 'db').replace('read', 'deny')
      t.strictSame(await waysTo(key, [...needed, denial]), [], `${key} with ${denial}`)
    }
  }
})

t.test('a remembered route is forgotten only by whom may see it', async (t) => {
  const { grant } = await closedServer(t)
  const forget = async (short: string) =>
    (await grant(rules(short)))('DELETE /v1/kv/constellation/traefik/service/db')
  t.match(await forget('key * write, operator write'), { statusCode: 403, body: 'traefik:read' })
  t.match(await forget('key * write, operator read, traefik read'), {
    statusCode: 403,
    body: 'operator:write',
  })
  t.equal((await forget('key * write, operator write, service * read')).statusCode, 200)
})
