import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { createServer, type RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import { networkInterfaces, tmpdir } from 'node:os'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { dockerFindings } from '../../../../agent/features/docker/findings.ts'
import { agree, DockerEngine } from '../../../../providers/docker/engine/docker-engine.ts'
import type { EngineEvent } from '../../../../providers/docker/engine/events.ts'
import { until } from '../../../until.ts'
import { inspection } from '../fixtures.ts'
import { DIALECTS, type Dialect, EngineServer } from './engine-server.ts'

const never = new AbortController().signal

async function pair(t: Test, dialect: Dialect) {
  const server = new EngineServer(dialect)
  // The path of a socket is short.
  const folder = await mkdtemp(join(tmpdir(), 'engine-'))
  const path = join(folder, 'engine.sock')
  await server.listen(path)
  t.teardown(async () => {
    await server.close()
    await rm(folder, { recursive: true })
  })
  return { server, path, engine: new DockerEngine({ address: { kind: 'unix', path } }) }
}

/** An engine on a port of loopback. `answer` gets each request but the one for the version. */
async function overTcp(t: Test, answer: RequestListener, { host = '127.0.0.1', timeoutMs = 10_000 } = {}) {
  const server = createServer((request, response) => {
    if (request.url === '/version') response.end('{"ApiVersion":"1.44"}')
    else answer(request, response)
  })
  await once(server.listen(0, host), 'listening')
  t.teardown(() => {
    server.closeAllConnections()
    server.close()
  })
  const { port } = server.address() as AddressInfo
  return { port, engine: new DockerEngine({ address: { kind: 'tcp', host, port }, timeoutMs }) }
}

for (const [dialect, { api: newest, version, product }] of Object.entries(DIALECTS)) {
  const api = dialect === 'docker 29.5' ? '1.53' : newest
  t.test(`${dialect}: works behind a proxy that allows only paths with a version`, async (t) => {
    const { server, engine } = await pair(t, dialect as Dialect)
    server.allowed = /^\/v1\.\d\d\/(version|events|containers\/.*)$/
    server.containers.set('c1', inspection({}))
    t.has(await engine.connect(never), { version, apiVersion: api })
    t.strictSame(await engine.list(never), ['c1'])
  })

  t.test(`${dialect}: agrees on a version, lists, inspects, restarts`, async (t) => {
    const { server, engine } = await pair(t, dialect as Dialect)
    server.containers.set('c1', inspection({ health: 'healthy' }))
    const name = product === 'Engine' ? 'docker' : 'podman'
    t.same(await engine.connect(never), { product: name, version, apiVersion: api })
    t.same(await engine.list(never), ['c1'])
    t.match(await engine.inspect('c1', never), { id: 'c1', name: 'web', health: { status: 'healthy' } })
    t.equal(await engine.inspect('gone', never), null)
    await engine.restart('c1', never)
    await engine.start('c1', never)
    await engine.stop('c1', 7, never)
    await engine.stop('c1', null, never)
    t.same(server.requests.slice(-3), [
      `POST /v${api}/containers/c1/start`,
      `POST /v${api}/containers/c1/stop?t=7`,
      `POST /v${api}/containers/c1/stop`,
    ])
    server.refused.set('/containers/c1/stop', 304)
    await engine.stop('c1', null, never)
    server.refused.set('/containers/c1/start', 500)
    await t.rejects(engine.start('c1', never), { code: 'DKR_REFUSED' })
    t.ok(
      server.requests.slice(1).every((request) => request.includes(` /v${api}/`)),
      'with the version',
    )
  })
}

t.test('a version both sides speak, or a sentence about why there is none', async (t) => {
  t.equal(agree({ ApiVersion: '1.99', MinAPIVersion: '1.44' }).apiVersion, '1.53')
  t.equal(agree({ ApiVersion: '1.40' }).apiVersion, '1.40')
  t.throws(() => agree({ ApiVersion: '1.99', MinAPIVersion: '1.60' }), { code: 'DKR_VERSION' })
  t.throws(() => agree({ ApiVersion: '1.20', MinAPIVersion: '1.12' }), { code: 'DKR_VERSION' })
  t.throws(() => agree({}), { code: 'DKR_GARBLED' })
  t.throws(() => agree('x'), { code: 'DKR_GARBLED' })
})

t.test('a proxy that keeps the version for itself is asked without one', async (t) => {
  const { server, engine } = await pair(t, 'docker 29')
  server.refused.set('/version', 403)
  t.match(await engine.connect(never), { apiVersion: '' })
  t.same(await engine.list(never), [])
  t.match(server.requests.at(-1), /^GET \/containers\/json/)
})

t.test('a proxy that refuses a request is not blamed on the group docker', async (t) => {
  const { server, engine } = await pair(t, 'docker 29')
  server.allowed = /version$/
  const error = await engine.list(never).catch((error) => error)
  t.match(dockerFindings('n1', { error, containers: [] })[0], {
    code: 'docker-forbidden',
    seen: 'GET /v1.52/containers/json: Forbidden',
    remedy: /^Allow this request in the proxy/,
  })
})

t.test('the environment of the docker command changes nothing', async (t) => {
  const before = { ...process.env }
  t.teardown(() => {
    process.env = before
  })
  for (const env of [
    { DOCKER_HOST: 'tcp://127.0.0.1:1' },
    { DOCKER_HOST: 'tcp://127.0.0.1:2376', DOCKER_TLS_VERIFY: '1', DOCKER_CERT_PATH: '/nonexistent' },
    { DOCKER_HOST: 'ssh://127.0.0.1', DOCKER_CLIENT_TIMEOUT: '1' },
    { DOCKER_HOST: 'no address:x' },
  ]) {
    process.env = { ...before, ...env }
    const { engine } = await pair(t, 'docker 29')
    t.match(await engine.connect(never), { apiVersion: '1.52' }, env.DOCKER_HOST)
  }
})

t.test('events come whole, and the end of the stream is told', async (t) => {
  const { server, engine } = await pair(t, 'podman 4.3')
  const events: EngineEvent[] = []
  const stream = await engine.events((event) => {
    events.push(event)
  }, never)
  t.equal(server.listeners, 1, 'it is open when the promise resolves')
  const line = (id: string, Action: string) =>
    `${JSON.stringify({ Type: 'container', Action, Actor: { ID: id, Attributes: { name: 'ü' } } })}\n`
  const bytes = Buffer.from(line('a', 'start') + line('b', 'died'))
  const cut = bytes.indexOf('ü') + 1
  server.send(bytes.subarray(0, cut))
  server.send(bytes.subarray(cut))
  await until(() => events.length >= 2)
  t.match(events, [
    { container: 'a', action: 'start' },
    { container: 'b', action: 'die' },
  ])
  server.endStreams()
  t.match(await stream.ended, { code: 'DKR_STREAM_ENDED' })
  t.ok(
    server.requests.some((request) =>
      request.includes(encodeURIComponent('{"type":["container","network"]}')),
    ),
  )
})

t.test('closing the stream ends it', async (t) => {
  const { engine } = await pair(t, 'docker 20.10')
  const stream = await engine.events(() => {}, never)
  stream.close()
  t.match(await stream.ended, { code: 'DKR_STREAM_ENDED' })
})

t.test('failures say what to do', async (t) => {
  const { server, path, engine } = await pair(t, 'docker 29')
  const impatient = new DockerEngine({ address: { kind: 'unix', path }, timeoutMs: 200 })
  server.refused.set('/containers/json', 403)
  await t.rejects(engine.list(never), {
    code: 'DKR_FILTERED',
    message: 'does not allow GET /v1.52/containers/json: not for you',
  })
  server.refused.set('/containers/json', 500)
  await t.rejects(engine.list(never), { code: 'DKR_REFUSED', message: /not for you/ })
  server.refused.clear()
  server.silent.add('/containers/json')
  await t.rejects(impatient.list(never), { code: 'DKR_TIMEOUT' })
  server.silent.add('/events')
  await t.rejects(
    impatient.events(() => {}, never),
    { code: 'DKR_TIMEOUT' },
  )
  const aborted = AbortSignal.abort(new Error('stop'))
  await t.rejects(engine.list(aborted), { message: 'stop' })
  const nobody = new DockerEngine({ address: { kind: 'unix', path: `${path}.no` } })
  await t.rejects(nobody.connect(aborted), { message: 'stop' })
  await t.rejects(nobody.connect(never), {
    code: 'DKR_UNREACHABLE',
    message: /engine\.sock\.no does not answer/,
  })
})

t.test('a stop and a restart wait for the time of their container', async (t) => {
  const { server, path } = await pair(t, 'docker 29')
  const engine = new DockerEngine({ address: { kind: 'unix', path }, timeoutMs: 25 })
  await until(() => engine.connect(never), { why: 'it connects' })
  server.silent.add('/containers/c1/stop').add('/containers/c1/restart')
  const abort = new AbortController()
  const patient = Promise.allSettled([
    engine.stop('c1', null, abort.signal, 60_000),
    engine.restart('c1', abort.signal, 60_000),
  ])
  await t.rejects(engine.stop('c1', null, never), { code: 'DKR_TIMEOUT' })
  abort.abort('still waiting')
  t.same(await patient, Array(2).fill({ status: 'rejected', reason: 'still waiting' }))
})

const hasIpv6 = Object.values(networkInterfaces()).some((all) =>
  all?.some(({ address }) => address === '::1'),
)

for (const [host, name, skip] of [
  ['127.0.0.1', '127.0.0.1', false],
  ['::1', '[::1]', !hasIpv6 && 'needs IPv6 on loopback'],
] as const) {
  t.test(`a proxy at ${name} gets each request on a connection of its own`, { skip }, async (t) => {
    const seen: string[] = []
    const answer: RequestListener = ({ url, headers }, response) => {
      seen.push(`${headers.host} ${headers.connection} ${url}`)
      response.writeHead(204).end()
    }
    const { port, engine } = await overTcp(t, answer, { host })
    await engine.stop('a/b?c', 0, never)
    t.strictSame(seen, [`${name}:${port} close /v1.44/containers/a%2Fb%3Fc/stop?t=0`])
  })
}

t.test('a redirect is a refusal, and is not followed', async (t) => {
  const seen: unknown[] = []
  const { engine } = await overTcp(t, ({ url, headers }, response) => {
    seen.push(url)
    response.writeHead(301, { location: `http://${headers.host}/elsewhere` }).end()
  })
  const refused = { code: 'DKR_REFUSED', message: /refused a request: status 301$/ }
  await t.rejects(engine.inspect('a', never), refused)
  await t.rejects(engine.start('a', never), refused)
  t.strictSame(seen, ['/v1.44/containers/a/json', '/v1.44/containers/a/start'])
})

t.test('an answer without an end is given up at its bound, whatever its status', async (t) => {
  const megabyte = Buffer.alloc(1024 * 1024, ' ')
  const { engine } = await overTcp(t, ({ url }, response) => {
    response.writeHead(url?.includes('/events') ? 500 : 200)
    response.on('drain', () => response.write(megabyte)).write(megabyte)
  })
  const tooLong = { code: 'DKR_UNREACHABLE', message: /its answer has more than 67108864 bytes$/ }
  await t.rejects(engine.list(never), tooLong)
  await t.rejects(
    engine.events(() => {}, never),
    tooLong,
  )
})

t.test('an answer that stalls runs into the time limit, and one that breaks off fails', async (t) => {
  const stalls = await overTcp(t, (_, response) => response.write('['), { timeoutMs: 200 })
  await t.rejects(stalls.engine.list(never), { code: 'DKR_TIMEOUT' })
  const breaks = await overTcp(t, ({ socket }, response) => response.write('[', () => socket.destroy()))
  await t.rejects(breaks.engine.list(never), { code: 'DKR_UNREACHABLE' })
})

t.test('the time limit also holds for the question about the version', async (t) => {
  const { server, path } = await pair(t, 'docker 29')
  server.silent.add('/version')
  const engine = new DockerEngine({ address: { kind: 'unix', path }, timeoutMs: 200 })
  await t.rejects(engine.connect(never), { code: 'DKR_TIMEOUT' })
})
