import { once } from 'node:events'
import { createServer, request, type ServerResponse } from 'node:http'
import { connect, createServer as createH2cServer } from 'node:http2'
import { createServer as createTlsServer } from 'node:https'
import { Readable } from 'node:stream'
import t from 'tap'
import { RETRIES } from '../../../providers/traefik/document/retries.ts'
import { isOlder } from '../../../providers/traefik/syntax/schema-node.ts'
import { certificate } from '../../discovery/health/certificate.ts'
import { safety } from '../../safety.ts'
import { until } from '../../until.ts'
import { RELEASE } from '../traefik-release.ts'
import { type Counting, counting, documentOf, dropping, listening, refusing } from './copies.ts'
import { drop, slowLink } from './network.ts'
import { ENTRANCE, failures, traefikWithDocuments, type Visit, visit, visits } from './traefik.ts'

const BALANCER = 'traefik.http.services.web.loadbalancer'
const needs = (release: string) => ({ skip: isOlder(RELEASE, release) && `needs Traefik ${release}` })
const times = (count: number) => (at: number) => at < count
/** Every second body has no announced length, so that a server would accept an empty one. */
const post = (at: number): Visit => ({
  method: 'POST',
  path: `/${at}`,
  body: at % 2 === 0 ? 'order' : Readable.from(['or', 'der']),
})
const seenBy = (...copies: readonly Counting[]) => copies.flatMap(({ seen }) => seen).sort()
const posted = (count: number) => Array.from({ length: count }, (_, at) => `POST /${at} 5`).sort()

t.setTimeout(180_000)
t.comment(`Traefik ${RELEASE}`)
const serve = await traefikWithDocuments(t, '--serversTransport.insecureSkipVerify=true')

/** Asks one after the other. The round robin then leads each attempt to the next server. */
async function inTurn(count: number, each: (at: number) => Visit = () => ({})) {
  const answers = []
  for (let at = 0; at < count; at++) answers.push(await visit(each(at)))
  return answers
}

await t.test('a POST passes servers that refuse or drop packets, and arrives once and whole', async (t) => {
  const good = await counting(t)
  await serve(documentOf([refusing(), dropping(t), good]))
  t.same(failures(await inTurn(4, post)), [])
  t.same(seenBy(good), posted(4))
})

await t.test('a POST that a server has read goes to no other', async (t) => {
  const copies = await Promise.all([
    counting(t, ({ socket }) => socket.resetAndDestroy()),
    counting(t, ({ socket }) => socket.end()),
    counting(t, (_, response) => response.writeHead(502).end()),
    counting(t, (_, response) => response.writeHead(503).end()),
  ])
  await serve(documentOf(copies))
  t.equal(failures(await inTurn(12, post)).length, 12)
  t.same(seenBy(...copies), posted(12), safety('each POST reaches one server, once'))
})

await t.test('a server that closes kept connections gets no POST twice', async (t) => {
  const used = new WeakSet()
  const copies = await Promise.all([
    // It closes just as the next request comes.
    counting(t, ({ socket }, response) =>
      used.has(socket) ? socket.end() : used.add(socket) && response.end(),
    ),
    // It closes at about the time of the next request, without having said so.
    counting(t, ({ socket }, response) =>
      response.end(() => setTimeout(() => socket.end(), Math.random() * 6)),
    ),
  ])
  await serve(documentOf(copies))
  const answers = await inTurn(100, post)
  const seen = seenBy(...copies)
  t.ok(failures(answers).length > 0, 'some requests met a closed connection')
  t.same(seen, [...new Set(seen)], safety('no POST arrives twice'))
  t.same(
    seen.filter((line) => !line.endsWith(' 5')),
    [],
    safety('no POST arrives without its body'),
  )
})

await t.test('a large upload passes dead servers, and is not held in Traefik', async (t) => {
  let bytes = 0
  const good = createServer((request, response) =>
    request.on('data', (chunk) => (bytes += chunk.length)).on('end', () => response.end()),
  )
  await serve(documentOf([refusing(), dropping(t), await listening(t, good)]))
  const mebibyte = Buffer.alloc(2 ** 20)
  async function* upload() {
    yield mebibyte
    await until(() => bytes > 0, { why: 'the server gets the beginning before the end is sent' })
    for (let at = 1; at < 64; at++) yield mebibyte
  }
  for (const headers of [{}, { expect: '100-continue', 'content-length': 2 ** 26 }]) {
    bytes = 0
    t.equal((await visit({ method: 'PUT', headers, body: Readable.from(upload()) })).status, 200)
    t.equal(bytes, 2 ** 26)
  }
})

await t.test('the status and headers of an answer survive an interim answer', async (t) => {
  const hinting = await counting(t, (_, response) => {
    response.writeEarlyHints({ link: '</a.css>; rel=preload' })
    response.writeHead(201, { 'set-cookie': 'a=1' }).end('made')
  })
  await serve(documentOf([refusing(), hinting]))
  for (const headers of [{}, { expect: '100-continue' }])
    t.same(await visit({ ...post(0), headers }), { status: 201, text: 'made', cookies: ['a=1'] })
})

await t.test('one failing URL', async (t) => {
  const failing = () =>
    counting(t, ({ url }, response) => response.writeHead(url === '/bug' ? 500 : 200).end())
  const statuses = async () =>
    (await inTurn(5, (at) => ({ path: at < 4 ? '/bug' : '/' }))).map(({ status }) => status)
  const copies = [await failing(), await failing()]
  await serve(documentOf(copies))
  t.same(await statuses(), [500, 500, 500, 500, 200], 'costs only itself')
  t.equal(seenBy(...copies).length, 5, 'and is not repeated')

  // These two are the reasons of ADR 15. If a release of Traefik fails them, think about passive checks again.
  const passive = {
    [`${BALANCER}.passivehealthcheck.maxfailedattempts`]: '1',
    [`${BALANCER}.passivehealthcheck.failurewindow`]: '1m',
  }
  await t.test('would take the whole site away with a passive health check', needs('3.6'), async (t) => {
    await serve(documentOf(copies, passive))
    t.same(await statuses(), [500, 500, 503, 503, 503])
  })
  await t.test('and no fallback can stand behind such a check', needs('3.6'), async (t) => {
    const { http } = JSON.parse(documentOf(copies, passive))
    const { passiveHealthCheck: _, ...loadBalancer } = http.services.web.loadBalancer
    const failover = { service: 'checked', fallback: 'unchecked' }
    const services = { web: { failover }, checked: http.services.web, unchecked: { loadBalancer } }
    await serve(JSON.stringify({ http: { ...http, services } }))
    t.equal((await visit()).status, 404, 'Traefik disables the router')
  })
})

await t.test('hosts that are 150 ms apart in each direction are reached', async (t) => {
  const { near, far } = await slowLink(t, 150)
  const copies = [await counting(t, undefined, near), await counting(t, undefined, near)]
  const document = documentOf(copies.map((copy) => ({ ...copy, address: far })))
  t.match(document, `"serversTransport":"${RETRIES}"`)
  await serve(document)
  const start = performance.now()
  t.equal((await visit()).status, 200)
  t.ok(performance.now() - start >= 600, 'in two round trips')
  t.same(failures(await visits(times(20))), [])
})

for (const count of [1, 3]) {
  await t.test(`packet loss costs no request with ${count} copies`, async (t) => {
    const closing = () => counting(t, (_, response) => response.setHeader('connection', 'close').end())
    const copies = await Promise.all(Array.from({ length: count }, closing))
    const ports = `{ ${copies.map(({ port }) => port).join(', ')} }`
    await serve(documentOf(copies))
    const restore = drop(t, `tcp dport ${ports} tcp flags syn numgen inc mod 2 == 0`)
    t.equal((await visit()).status, 200, 'a lost SYN')
    restore()
    for (const side of ['dport', 'sport']) drop(t, `tcp ${side} ${ports} numgen random mod 100 < 5`)
    t.same(failures(await visits(times(50), post)), [], '5 % in each direction')
    t.same(seenBy(...copies), ['GET / 0', ...posted(50)])
  })
}

await t.test('a pulled cable costs the connections that were just in use', async (t) => {
  const held: ServerResponse[] = []
  const sockets = new Set<{ destroyed: boolean }>()
  const copy = () =>
    counting(t, ({ url, socket }, response) => {
      sockets.add(socket)
      if (url !== '/burst') response.end()
      else if (held.push(response) % 60 === 0) for (const each of held.splice(0)) each.end()
    })
  const copies = [await copy(), await copy(), await copy()] as const
  const burst = () => Promise.all(Array.from({ length: 60 }, () => visit({ path: '/burst' })))
  await serve(documentOf(copies))
  await burst()
  await burst()
  t.ok(sockets.size < 100, `a busy site uses its connections again: ${sockets.size} for two bursts of 60`)
  const open = () => [...sockets].filter(({ destroyed }) => !destroyed).length
  await visits((at) => at < 200 && open() > 3)
  t.ok(open() <= 3, 'those of a burst are not kept')
  drop(t, `tcp dport ${copies[0].port}`)
  // The agent takes a silent host out after about this time.
  const patient = await visits(times(60), () => ({ timeoutMs: 4_000 }))
  t.ok(failures(patient).length <= 3, `failed of 60: ${failures(patient).length}`)
})

await t.test('an HTTPS server keeps the TLS settings of the static configuration', async (t) => {
  const good = createTlsServer({ ...certificate(t.testdir()) }, (_, response) => response.end())
  const document = documentOf([refusing(), await listening(t, good)], {
    [`${BALANCER}.server.scheme`]: 'https',
  })
  await serve(document)
  t.same(failures(await inTurn(2)), [])
  const { http } = JSON.parse(document)
  http.services.web.loadBalancer.serversTransport = RETRIES
  await serve(JSON.stringify({ http }))
  t.equal(failures(await inTurn(2)).length, 2, 'which our transport would lose')
})

await t.test('a WebSocket and a stream pass a dead server, and outlast the idle timeout', async (t) => {
  const streams: ServerResponse[] = []
  let isIdleClosed = false
  const good = createServer({ keepAliveTimeout: 0 }, ({ url, socket }, response) => {
    if (url === '/events') streams.push(response.setHeader('content-type', 'text/event-stream'))
    if (url === '/events') response.write('first')
    else response.end(() => socket.on('close', () => (isIdleClosed = true)))
  }).on('upgrade', (_, socket) => {
    socket.write('HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n')
    socket.on('error', () => {}).pipe(socket)
  })
  await serve(documentOf([dropping(t), await listening(t, good)]))
  const open = (path: string, headers = {}) =>
    request({ ...ENTRANCE, path, agent: false, headers: { host: 'web', ...headers } }).end()
  const [, socket] = await once(open('/', { connection: 'Upgrade', upgrade: 'websocket' }), 'upgrade')
  const [events] = await once(open('/events'), 'response')
  t.equal(String(await once(events, 'data')), 'first')
  await visit()
  await until(() => isIdleClosed)
  streams[0]?.end('second')
  t.equal(String(await once(events, 'data')), 'second')
  socket.write('echo')
  t.equal(String(await once(socket, 'data')), 'echo')
  socket.destroy()
})

await t.test('a gRPC call streams both ways past a dead server, and gets its trailers', async (t) => {
  const good = createH2cServer().on('stream', (stream) => {
    stream.respond({ 'content-type': 'application/grpc' }, { waitForTrailers: true })
    stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '5' })).pipe(stream)
  })
  await serve(documentOf([refusing(), await listening(t, good)], { [`${BALANCER}.server.scheme`]: 'h2c' }))
  const session = connect(`http://${ENTRANCE.host}:${ENTRANCE.port}`)
  t.teardown(() => session.destroy())
  const headers = {
    ':method': 'POST',
    ':authority': 'web',
    'content-type': 'application/grpc',
    te: 'trailers',
  }
  for (let call = 0; call < 2; call++) {
    const stream = session.request(headers)
    for (const message of ['one', 'two']) {
      stream.write(message)
      t.equal(String(await once(stream, 'data')), message)
    }
    const [trailers] = await once(stream.end(), 'trailers')
    t.equal(trailers['grpc-status'], '5')
  }
})

await t.test('a new visitor sticks to the server that answered', async (t) => {
  await serve(
    documentOf([refusing(), await counting(t), await counting(t)], { [`${BALANCER}.sticky.cookie`]: 'true' }),
  )
  for (const { status, text, cookies } of await inTurn(3)) {
    t.same([status, cookies.length], [200, 1])
    const again = await inTurn(2, () => ({ headers: { cookie: cookies[0]?.split(';')[0] } }))
    t.same(
      again.map((each) => each.text),
      [text, text],
    )
  }
})

await t.test('a dead canary costs nothing, and a standby gets nothing', async (t) => {
  const [stable, standby] = [await counting(t), await counting(t)]
  const canary = { ...refusing(), labels: { 'constellation.canary': '50' } }
  const heavy = { ...refusing(), labels: { 'constellation.weight': '1' } }
  await serve(documentOf([stable, heavy, canary, { ...standby, labels: { 'constellation.tier': '1' } }]))
  t.same(failures(await inTurn(6, post)), [])
  t.same([seenBy(stable), standby.seen], [posted(6), []])
})

await t.test('a mirror gets each POST at most once, and no server gets one without its body', async (t) => {
  const [good, mirror] = [await counting(t), await counting(t)]
  await serve(documentOf([refusing(), good, { ...mirror, labels: { 'constellation.mirror': '100' } }]))
  const failed = failures(await inTurn(8, post)).length
  t.equal(failed, isOlder(RELEASE, '3.7') ? 4 : 0)
  t.equal(good.seen.filter((line) => line.endsWith(' 5')).length, 8 - failed)
  t.equal(good.seen.length, 8 - failed)
  t.same(mirror.seen, [...new Set(mirror.seen)], safety('no POST is mirrored twice'))
})

await t.test(
  'a child router retries, and the limit of its parent counts a request once',
  needs('3.6'),
  async (t) => {
    const labels = {
      'traefik.http.middlewares.few.ratelimit.average': '1',
      'traefik.http.middlewares.few.ratelimit.period': '1h',
      'traefik.http.middlewares.few.ratelimit.burst': '4',
      'traefik.http.routers.outer.rule': 'Host(`web`)',
      'traefik.http.routers.outer.middlewares': 'few',
      'traefik.http.routers.inner.rule': 'PathPrefix(`/`)',
      'traefik.http.routers.inner.parentrefs': 'outer',
    }
    await serve(documentOf([refusing(), await counting(t)], labels))
    t.same(failures(await inTurn(5)), [429])
  },
)
