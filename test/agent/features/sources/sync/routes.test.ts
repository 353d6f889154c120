import { once } from 'node:events'
import { request } from 'node:http'
import t from 'tap'
import { hashOf } from '../../../../../providers/sources/manifest.ts'
import { encodeHashes } from '../../../../../providers/sources/transfer/frames.ts'
import { safety } from '../../../../safety.ts'
import { until } from '../../../../until.ts'
import { serving } from './server.ts'

const REPORT = { folder: '/srv/site', revision: null, error: null, drift: null }
const hashes = (text: string) => encodeHashes([hashOf(Buffer.from(text))])

t.test('each route needs the right to read that source', async (t) => {
  const { reader, push } = await serving(t)
  for (const [name, status] of [
    ['site', 200],
    ['other', 403],
  ] as const) {
    await push(name, { a: '1' })
    const answers = [
      await reader(`GET /api/v1/files/${name}/copy`),
      await reader(`POST /api/v1/files/${name}/blobs`, hashes('1')),
      await reader(`PUT /api/v1/files/${name}/targets`, REPORT),
      await reader(`DELETE /api/v1/files/${name}/targets?folder=/srv/site`),
    ]
    t.strictSame(
      answers.map(({ statusCode }) => statusCode),
      Array(4).fill(status),
      safety(`the rights on "${name}" hold`),
    )
  }
})

t.test('bad requests are refused', async (t) => {
  const { reader, push } = await serving(t)
  const report = async (more: object) =>
    (await reader('PUT /api/v1/files/site/targets', { ...REPORT, ...more })).statusCode
  t.equal(await report({}), 404)
  await push('site', {})
  for (const more of [{ folder: 'here' }, { revision: '../x' }, { error: 'x'.repeat(1001) }, { more: 1 }])
    t.equal(await report(more), 400)
  t.equal((await reader('POST /api/v1/files/site/blobs', 'text')).statusCode, 422)
})

t.test('a waiting request ends with a change, and tells a revoked token nothing', async (t) => {
  const { reader, push, record, port, metrics } = await serving(t)
  await push('site', { a: '1' })
  const waiting = async () => {
    const { tag } = (await reader('GET /api/v1/files/site/copy')).json()
    const answer = fetch(`http://127.0.0.1:${port}/api/v1/files/site/copy?tag=${tag}&waitMs=60000`, {
      headers: { 'x-consul-token': reader.secret },
    }).then((response) => response.text(), String)
    await until(async () => /^constellation_http_blocking\w* 1$/m.test(await metrics.metrics()))
    return { answer }
  }
  const arrive = await record('site', { a: '2' })
  const first = await waiting()
  const id = arrive()
  t.equal(JSON.parse(await first.answer).revision.id, id)
  const second = await waiting()
  await reader.revoke()
  await push('site', { a: '3' })
  t.notMatch(await second.answer, /revision/, safety('a revoked token learns nothing'))
})

t.test('only `consistent=true` asks the leader', async (t) => {
  const { reader, context } = await serving(t)
  t.capture(context.records, 'refresh', () => Promise.reject(new Error('no leader')))
  for (const consistent of [false, true])
    t.equal(
      (await reader(`GET /api/v1/files/site/copy?consistent=${consistent}`)).json().mayBeStale,
      consistent,
    )
})

t.test('a client that does not read its blobs does not keep the server from stopping', async (t) => {
  const { reader, push, port, app } = await serving(t)
  const warnings = t.capture(process, 'emitWarning')
  const text = 'x'.repeat(2 ** 20)
  await push('site', { a: text })
  const outgoing = request({
    host: '127.0.0.1',
    port,
    method: 'POST',
    path: '/api/v1/files/site/blobs',
    headers: { 'x-consul-token': reader.secret },
  })
  const [response] = await once(
    outgoing.end(encodeHashes(Array(1000).fill(hashOf(Buffer.from(text))))),
    'response',
  )
  await app.close()
  await t.rejects(once(response.resume(), 'end'), { code: 'ECONNRESET' })
  t.strictSame(warnings.args(), [])
})
