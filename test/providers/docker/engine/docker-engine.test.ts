import { once } from 'node:events'
import { createServer, type RequestListener, request } from 'node:http'
import type { AddressInfo } from 'node:net'
import { networkInterfaces } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import real, { type Test } from 'tap'
import { dockerFindings } from '../../../../agent/features/docker/findings.ts'
import { agree, DockerEngine } from '../../../../providers/docker/engine/docker-engine.ts'
import type { EngineEvent } from '../../../../providers/docker/engine/events.ts'
import { LocalEngine } from '../../../world/local-engine.ts'
import { SOCKET } from '../../../world/programs/docker/daemon.ts'
import { t } from '../../../world/tap.ts'

const never = new AbortController().signal
const FOREVER = new Promise(() => {})
/** The product, its release, the range of its API, and the version that the client must choose. */
const RELEASES = [
  ['docker', '29.5.0', '1.40', '1.54', '1.53'],
  ['docker', '29.0.1', '1.44', '1.52', '1.52'],
  ['docker', '28.0.0', '1.24', '1.48', '1.48'],
  ['docker', '20.10.24', '1.12', '1.41', '1.41'],
  ['podman', '4.3.1', '1.24', '1.41', '1.41'],
]

/** A proxy in front of the engine that lets only these paths through. With `version` it answers the question for that itself. */
function behindProxy(allowed: RegExp, version?: { MinAPIVersion: string; ApiVersion: string }) {
  const requests: string[] = []
  createServer((asked, answer) => {
    const { method, url: path } = asked
    const spoken = /^\/v([\d.]+)/.exec(path)?.[1]
    requests.push(`${method} ${path}`)
    if (!allowed.test(path)) answer.writeHead(403).end('Forbidden\n')
    else if (spoken < version?.MinAPIVersion || spoken > version?.ApiVersion) answer.writeHead(400).end()
    else if (version && path.endsWith('/version')) answer.end(JSON.stringify(version))
    else
      asked.pipe(
        request({ socketPath: SOCKET, method, path }, (got) => got.pipe(answer.writeHead(got.statusCode))),
      )
  }).listen('/run/proxy.sock')
  return { requests, engine: new DockerEngine({ address: { kind: 'unix', path: '/run/proxy.sock' } }) }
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

for (const [product, Version, MinAPIVersion, ApiVersion, apiVersion] of RELEASES)
  for (const [where, allowed] of [
    ['directly', /^/],
    ['behind a proxy that allows only paths with a version', /^\/v1\./],
  ])
    t.test(`${product} ${Version}: agrees on a version ${where}`, async (t) => {
      const { id } = await (await LocalEngine.start()).run('web')
      const Components = [{ Name: product === 'podman' ? 'Podman Engine' : 'Engine' }]
      const { engine, requests } = behindProxy(allowed, { Version, MinAPIVersion, ApiVersion, Components })
      t.same(await engine.connect(never), { product, version: Version, apiVersion })
      t.strictSame(await engine.list(never), [id])
      t.match(requests.at(-1), `GET /v${apiVersion}/containers/json`)
    })

t.test('it lists, inspects, restarts, starts and stops', async (t) => {
  const local = await LocalEngine.start()
  const { id } = await local.run('web')
  const { engine, requests } = behindProxy(/^/)
  t.match(await engine.inspect(id, never), { id, name: 'web', state: 'running' })
  t.equal(await engine.inspect('gone', never), null)
  await engine.restart('web', never)
  await engine.start('web', never)
  await engine.stop('web', 7, never)
  await engine.stop('web', null, never)
  t.same(
    requests.slice(-4),
    ['restart', 'start', 'stop?t=7', 'stop'].map((verb) => `POST /v1.41/containers/web/${verb}`),
  )
  t.same(await engine.list(never), [id], 'also what is stopped')
  local.docker.fail(/start$/)
  await t.rejects(engine.start('web', never), { code: 'DKR_REFUSED' })
})

t.test('a version both sides speak, or a sentence about why there is none', async (t) => {
  t.equal(agree({ ApiVersion: '1.99', MinAPIVersion: '1.44' }).apiVersion, '1.53')
  t.equal(agree({ ApiVersion: '1.40' }).apiVersion, '1.40')
  t.throws(() => agree({ ApiVersion: '1.99', MinAPIVersion: '1.60' }), { code: 'DKR_VERSION' })
  t.throws(() => agree({ ApiVersion: '1.20', MinAPIVersion: '1.12' }), { code: 'DKR_VERSION' })
  t.throws(() => agree({}), { code: 'DKR_GARBLED' })
  t.throws(() => agree('x'), { code: 'DKR_GARBLED' })
})

t.test('a proxy that keeps the version for itself is asked without one', async (t) => {
  await LocalEngine.start()
  const { engine, requests } = behindProxy(/containers/)
  t.match(await engine.connect(never), { apiVersion: '' })
  t.same(await engine.list(never), [])
  t.match(requests.at(-1), /^GET \/containers\/json/)
})

t.test('a proxy that refuses a request is not blamed on the group docker', async (t) => {
  await LocalEngine.start()
  const { engine } = behindProxy(/version$/)
  const error = await engine.list(never).catch((error) => error)
  t.match(error, { code: 'DKR_FILTERED', message: 'does not allow GET /v1.41/containers/json: Forbidden' })
  t.match(dockerFindings('n1', { error, containers: [] })[0], {
    code: 'docker-forbidden',
    seen: 'GET /v1.41/containers/json: Forbidden',
    remedy: /^Allow this request in the proxy/,
  })
})

t.test('the environment of the docker command changes nothing', async (t) => {
  await LocalEngine.start()
  for (const env of [
    { DOCKER_HOST: 'tcp://127.0.0.1:1' },
    { DOCKER_HOST: 'tcp://127.0.0.1:2376', DOCKER_TLS_VERIFY: '1', DOCKER_CERT_PATH: '/nonexistent' },
    { DOCKER_HOST: 'ssh://127.0.0.1', DOCKER_CLIENT_TIMEOUT: '1' },
    { DOCKER_HOST: 'no address:x' },
  ]) {
    Object.assign(process.env, env)
    const engine = new DockerEngine({ address: { kind: 'unix', path: SOCKET } })
    t.match(await engine.connect(never), { apiVersion: '1.41' }, env.DOCKER_HOST)
  }
})

t.test('events come whole, and the end of the stream is told', async (t) => {
  const line = (ID: string, Action: string) =>
    `${JSON.stringify({ Type: 'container', Action, Actor: { ID, Attributes: { name: 'ü' } } })}\n`
  const bytes = Buffer.from(line('a', 'start') + line('b', 'died'))
  const cut = bytes.indexOf('ü') + 1
  const { engine } = await overTcp(t, async ({ url }, response) => {
    t.match(url, encodeURIComponent('{"type":["container","network"]}'))
    response.write(bytes.subarray(0, cut))
    response.end(await sleep(10, bytes.subarray(cut)))
  })
  const events: EngineEvent[] = []
  const stream = await engine.events((event) => events.push(event), never)
  t.match(await stream.ended, { code: 'DKR_STREAM_ENDED' })
  t.match(events, [
    { container: 'a', action: 'start' },
    { container: 'b', action: 'die' },
  ])
})

t.test('the stream is open when its promise resolves, and closing ends it', async (t) => {
  const local = await LocalEngine.start()
  local.docker.before(/events/, () => sleep(1000))
  const actions: string[] = []
  const stream = await local.engine.events(({ action }) => actions.push(action), never)
  await local.run('web')
  await sleep(10)
  t.ok(actions.includes('start'))
  stream.close()
  t.match(await stream.ended, { code: 'DKR_STREAM_ENDED' })
})

t.test('failures say what to do', async (t) => {
  const { docker, engine } = await LocalEngine.start()
  docker.fail(/json$/, 'not for you')
  await t.rejects(engine.list(never), { code: 'DKR_REFUSED', message: /not for you/ })
  docker.hang()
  const timeout = { code: 'DKR_TIMEOUT' }
  await t.rejects(engine.list(never), timeout)
  await t.rejects(engine.events(Boolean, never), timeout)
  await t.rejects(engine.connect(never), timeout)
  const aborted = AbortSignal.abort(new Error('stop'))
  await t.rejects(engine.list(aborted), { message: 'stop' })
  const nobody = new DockerEngine({ address: { kind: 'unix', path: `${SOCKET}.no` } })
  await t.rejects(nobody.connect(aborted), { message: 'stop' })
  await t.rejects(nobody.connect(never), {
    code: 'DKR_UNREACHABLE',
    message: /docker\.sock\.no does not answer/,
  })
})

t.test('a stop and a restart wait for the time of their container', async (t) => {
  const { docker, engine } = await LocalEngine.start()
  docker.before(/^POST/, () => FOREVER)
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
  real.test(`a proxy at ${name} gets each request on a connection of its own`, { skip }, async (t) => {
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
