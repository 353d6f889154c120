import { setInterval } from 'node:timers/promises'
import { gzipSync } from 'node:zlib'
import t from 'tap'
import { ARCHIVE_BYTES_MAX, readArchive } from '../../../../../agent/cluster/snapshot/archive.ts'
import { KeyBackup } from '../../../../../consensus/forwarding/key-backup.ts'
import { set, TestCluster } from '../../../../consensus/cluster.ts'
import { until } from '../../../../until.ts'
import { archiveOf, recordsOf } from '../../../cluster/snapshot/fixtures.ts'
import { allowing } from '../../../security/access/fixtures.ts'
import { FakeConsensus } from '../../fake-consensus.ts'
import { dial, harness, listen } from '../../harness.ts'

/** A server over one real consensus node. */
async function server(t: { teardown(fn: () => Promise<unknown>): void }) {
  const cluster = new TestCluster()
  await cluster.add('a', { expect: 1 })
  await cluster.leader()
  const client = cluster.client('a')
  const { app } = harness({ consensus: client })
  t.teardown(async () => {
    await app.close()
    await cluster.close()
  })
  const keys = async () => (await client.read('consistent')).view.kvList('').map(({ key }) => key)
  return { app, client, cluster, keys }
}

t.test('save, change, restore', async (t) => {
  const { app, client, keys } = await server(t)
  await client.propose(set('a', '1'))
  await client.propose(set('b', '2'))
  for (const query of ['', '?stale', '?consistent']) {
    const answer = await app.inject({ method: 'GET', url: `/v1/snapshot${query}` })
    t.equal(answer.statusCode, 200)
    t.match(answer.headers, {
      'content-type': 'application/gzip',
      'x-consul-index': String(client.status().appliedIndex),
      'x-consul-knownleader': 'true',
      'x-consul-lastcontact': '0',
      'x-consul-effective-consistency': query === '' ? 'leader' : query.slice(1),
    })
    t.equal(answer.headers['content-encoding'], undefined)
    const { meta } = await readArchive(answer.rawPayload)
    t.match(meta, { keys: 2, cluster: 'home', node: 'n1', clusterId: client.status().clusterId })
  }
  const saved = (await app.inject('/v1/snapshot')).rawPayload
  await client.propose(set('c', '3'))
  const answer = await app.inject({ method: 'PUT', url: '/v1/snapshot', payload: saved })
  t.equal(answer.statusCode, 200)
  t.equal(answer.body, '')
  t.same(await keys(), ['a', 'b'])
})

t.test('a key with a TTL comes back in another cluster, and expires there', async (t) => {
  const [from, to] = await Promise.all([server(t), server(t)])
  for (const url of ['/v1/kv/year?ttl=8760h', '/v1/kv/second?ttl=1s'])
    await from.app.inject({ method: 'PUT', url })
  const payload = (await from.app.inject('/v1/snapshot')).rawPayload
  await to.app.inject({ method: 'PUT', url: '/v1/snapshot', payload })
  t.same(await to.keys(), ['second', 'year'])
  await until(async () => !(await to.keys()).includes('second'))
  t.same(await to.keys(), ['year'])
})

t.test('a store beyond 256 MiB is saved', async (t) => {
  const consensus = new FakeConsensus()
  const value = new Uint8Array(512 << 10)
  for (let i = 0; i < 520; i++) await consensus.propose({ type: 'kv.set', key: `k${i}`, value, flags: 0n })
  t.equal((await new KeyBackup(consensus).read('default')).records.length, 520)
})

t.test('many keys are gathered between other work, as they were at one moment', async (t) => {
  const consensus = new FakeConsensus()
  for (let i = 0; i < 12_000; i++) await consensus.propose(set(`k${i}`, ''))
  setImmediate(() => consensus.propose({ type: 'kv.deleteTree', prefix: '' }))
  const { appliedIndex } = consensus.state
  const { records, index } = await new KeyBackup(consensus).read('default')
  t.same([records.length, index, consensus.state.size.keys], [12_000, appliedIndex, 0])
})

t.test('a restore that would fill etcd does not begin', async (t) => {
  const { app, consensus } = harness()
  t.teardown(() => app.close())
  const status = consensus.status()
  const payload = await archiveOf(recordsOf('x'))
  const restore = async (bytes: number, bytesMax: number) => {
    const endpoint = {
      url: 'e1',
      problem: null,
      version: '',
      isOld: false,
      isQuotaAssumed: true,
      isFull: false,
    }
    consensus.status = () => ({
      ...status,
      etcd: { problem: null, endpoints: [{ ...endpoint, bytes, bytesMax }] },
    })
    return app.inject({ method: 'PUT', url: '/v1/snapshot', payload })
  }
  t.match(await restore(900, 1000), { statusCode: 409, body: /--quota-backend-bytes/ })
  for (const bytesMax of [2000, 0, 800]) t.equal((await restore(900, bytesMax)).statusCode, 200)
})

t.test('an upload may outlast the time for a request while it makes progress', async (t) => {
  // The client is in this process, so the limit must outlast each stall of the process on a busy machine.
  const { app } = harness(
    {},
    { limits: { headersTimeoutMs: 2500, requestTimeoutMs: 2500, checkIntervalMs: 20 } },
  )
  t.teardown(() => app.close())
  const port = await listen(app)
  const archive = await archiveOf(recordsOf('x'))
  let isLate = false
  app.server.once('clientError', () => {
    isLate = true
  })
  async function* slowly(): AsyncGenerator<Buffer> {
    yield archive
    for await (const padding of setInterval(200, Buffer.alloc(1 << 20))) {
      yield padding
      if (isLate) return
    }
  }
  const answer = await fetch(`http://127.0.0.1:${port}/v1/snapshot`, {
    method: 'PUT',
    body: slowly(),
    duplex: 'half',
  })
  t.equal(answer.status, 200)
  const stalled = await dial(port, 'PUT /v1/snapshot HTTP/1.1\r\nHost: x\r\nContent-Length: 9\r\n\r\nx')
  await until(() => stalled.resume().destroyed, { why: 'an upload without progress is ended' })
})

t.test('what is no archive is refused before anything changes', async (t) => {
  const { app, client, keys } = await server(t)
  await client.propose(set('k', 'v'))
  const { appliedIndex } = client.status()
  const archive = await archiveOf(recordsOf('x'))
  for (const [payload, text] of [
    ['', /^this is not a snapshot of Constellation/],
    ['text', /^this is not a snapshot of Constellation/],
    [archive.subarray(0, -9), /^the snapshot is damaged: it is cut short$/],
  ] as const) {
    const answer = await app.inject({ method: 'PUT', url: '/v1/snapshot', payload: Buffer.from(payload) })
    t.equal(answer.statusCode, 500)
    t.match(answer.body, text)
  }
  const headers = { 'content-length': String(ARCHIVE_BYTES_MAX * 2) }
  const large = await app.inject({ method: 'PUT', url: '/v1/snapshot', headers, payload: 'x' })
  t.equal(large.statusCode, 413)
  t.same(await keys(), ['k'])
  t.equal(client.status().appliedIndex, appliedIndex)
})

t.test('archives that arrive together are restored one after the other', async (t) => {
  const { app, keys } = await server(t)
  const url = `http://127.0.0.1:${await listen(app)}/v1/snapshot`
  const archive = await archiveOf(recordsOf('x'))
  const padded = Buffer.concat([archive, Buffer.alloc(300_000)])
  const put = async (body: Buffer) => (await fetch(url, { method: 'PUT', body })).status
  t.same(
    await Promise.all([archive, Buffer.alloc(3_000_000), padded, archive].map(put)),
    [200, 500, 200, 200],
  )
  t.same(await keys(), ['x'])
})

t.test('another kind of file is refused at its beginning', async (t) => {
  async function* stalled(beginning: Buffer): AsyncGenerator<Buffer> {
    for (const byte of beginning) yield Buffer.of(byte)
    await new Promise(() => {})
  }
  await t.rejects(readArchive(stalled(Buffer.from('text'))), /not compressed with gzip/)
  await t.rejects(readArchive(stalled(gzipSync('text'.repeat(200)))), /no tar/)
})

t.test('a client that loses its connection while it sends leaves the store as it was', async (t) => {
  const { app, client, keys } = await server(t)
  await client.propose(set('k', 'v'))
  const { appliedIndex } = client.status()
  const port = await listen(app)
  const archive = await archiveOf(recordsOf('x', 'y'))
  const head = `PUT /v1/snapshot HTTP/1.1\r\nHost: x\r\nContent-Length: ${archive.length}\r\n\r\n`
  const socket = await dial(port, Buffer.concat([Buffer.from(head), archive.subarray(0, 100)]))
  let open = 0
  await until(
    () => {
      app.server.getConnections((_, count) => {
        open = count
      })
      return open === 1
    },
    { why: 'the request is there' },
  )
  socket.destroy()
  await until(
    () => {
      app.server.getConnections((_, count) => {
        open = count
      })
      return open === 0
    },
    { why: 'the server noticed' },
  )
  t.same(await keys(), ['k'])
  t.equal(client.status().appliedIndex, appliedIndex)
})

t.test('permissions, methods, and a store without a leader', async (t) => {
  const { app, consensus } = harness({ access: allowing((right) => !right.startsWith('acl:')) })
  t.teardown(() => app.close())
  t.equal((await app.inject('/v1/snapshot')).statusCode, 403)
  t.equal((await app.inject({ method: 'PUT', url: '/v1/snapshot' })).statusCode, 403)
  t.match(await app.inject({ method: 'DELETE', url: '/v1/snapshot' }), {
    statusCode: 405,
    headers: { allow: 'OPTIONS,GET,PUT' },
  })

  const open = harness({ consensus })
  t.teardown(() => open.app.close())
  consensus.leader = null
  t.match(await open.app.inject('/v1/snapshot'), { statusCode: 500, body: 'No cluster leader' })
  t.match(await open.app.inject('/v1/snapshot?stale'), {
    statusCode: 200,
    headers: { 'x-consul-knownleader': 'false' },
  })
  const payload = await archiveOf(recordsOf('x'))
  const restore = await open.app.inject({ method: 'PUT', url: '/v1/snapshot', payload })
  t.match(restore, { statusCode: 500, body: 'No cluster leader' })
})
