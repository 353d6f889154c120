import { pino } from 'pino'
import type { Test } from 'tap'
import { noLeader } from '../../../../../consensus/errors.ts'
import { StateMachine } from '../../../../../consensus/state/state-machine.ts'
import { until } from '../../../../until.ts'
import { t } from '../../../../world/tap.ts'
import { CONFIG, harness } from '../../harness.ts'

function store(t: Test, limits: object) {
  const warnings: string[] = []
  const log = pino({ level: 'warn' }, { write: (line) => warnings.push(JSON.parse(line).msg) })
  const made = harness({ log }, { config: { ...CONFIG, kv: { ...CONFIG.kv, ...limits } } })
  t.teardown(() => made.app.close())
  const send = (url: string, payload = '') => made.app.inject({ method: 'PUT', url, payload })
  const put = async (key: string, value = '') => (await send(`/v1/kv/${key}`, value)).statusCode
  const remove = (key: string) => made.app.inject({ method: 'DELETE', url: `/v1/kv/${key}` })
  const fill = async (count: number) => {
    for (let i = 0; i < count; i++) t.equal(await put(`k${i}`), 200)
  }
  return { ...made, warnings, send, put, remove, fill }
}

t.test('no route adds a key to a store that has all its keys', async (t) => {
  const { send, put, remove, fill, consensus } = store(t, { keysMax: 3 })
  await fill(3)
  t.match(await send('/v1/kv/more'), {
    statusCode: 507,
    body: 'The store has no room for this write: it holds 3 of at most 3 keys; delete keys, or raise kv.keys_max with `constellation settings set`',
  })
  t.equal((await send('/v1/txn', '[{"KV":{"Verb":"set","Key":"more"}}]')).statusCode, 507)
  t.equal((await send('/v1/catalog/register', '{"Node":"nas","Address":"192.0.2.1"}')).statusCode, 507)
  t.equal(consensus.state.size.keys, 3)
  t.equal(await put('k0', 'a longer value'), 200)
  await remove('k1')
  t.equal(await put('more'), 200)
})

t.test('a store beyond its bytes takes what adds none', async (t) => {
  const { send, put, remove, consensus } = store(t, { storeBytesMax: 1000 })
  await consensus.propose({ type: 'kv.set', key: 'a', value: new Uint8Array(2000), flags: 0n })
  t.match((await send('/v1/kv/a', 'x'.repeat(2001))).body, /2065 of at most 1000 bytes.*kv.store_bytes_max/)
  t.equal(await put('a', 'x'.repeat(2000)), 200)
  t.equal(await put('a', 'x'.repeat(1500)), 200)
  t.equal((await remove('a')).body, 'true')
  t.equal(await put('b', 'x'.repeat(936)), 507)
  t.equal(await put('b', 'x'.repeat(935)), 200)
})

t.test('sessions and locks have a tenth more', async (t) => {
  const { send, put } = store(t, { storeBytesMax: 10_000 })
  t.equal(await put('a', 'x'.repeat(9935)), 200)
  t.equal(await put('b'), 507)
  const { ID } = (await send('/v1/session/create', '{"Checks":[]}')).json()
  t.equal((await send(`/v1/kv/leader?acquire=${ID}`, 'n1')).body, 'true')
  t.equal(await put(`large?acquire=${ID}`, 'x'.repeat(1000)), 507)
  const large = JSON.stringify({ Checks: [], Name: 'x'.repeat(1000) })
  t.equal((await send('/v1/session/create', large)).statusCode, 507)
})

t.test('writes count while they are under way, and no longer when they have failed', async (t) => {
  const { put, consensus } = store(t, { keysMax: 2 })
  consensus.nextError = noLeader()
  t.equal(await put('failed'), 500)
  const committed = Promise.withResolvers<void>()
  const propose = consensus.propose.bind(consensus)
  consensus.propose = (command) => committed.promise.then(() => propose(command))
  const statuses: number[] = []
  const writes = ['a', 'b', 'c', 'd'].map(async (key) => statuses.push(await put(key)))
  await until(() => statuses.length === 2, { why: 'two writes are refused' })
  committed.resolve()
  await Promise.all(writes)
  t.strictSame(statuses, [507, 507, 200, 200])
})

t.test('a copy that is behind refuses nothing', async (t) => {
  const { put, remove, fill, consensus } = store(t, { keysMax: 1 })
  await fill(1)
  const behind = await StateMachine.restore(consensus.state.snapshot())
  await remove('k0')
  const read = consensus.read.bind(consensus)
  consensus.read = async (how) => ({ ...(await read(how)), ...(how === 'stale' ? { view: behind } : {}) })
  t.equal(await put('next'), 200)
})

t.test('metrics and one line of the log warn before it is full', async (t) => {
  const { put, fill, metrics, warnings } = store(t, { keysMax: 10 })
  await fill(8)
  t.strictSame(warnings, [])
  t.match(await metrics.metrics(), /_kv_keys 8\n.*_kv_bytes 528\n.*_kv_usage_ratio 0.8\n/s)
  for (const key of ['a', 'b', 'c']) await put(key)
  t.equal(warnings.length, 1)
  t.match(warnings[0], 'the store is filling up: it holds 8 of at most 10 keys')
  t.match(await metrics.metrics(), '_kv_refused_writes_total 1\n')
})
