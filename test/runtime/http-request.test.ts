import { once } from 'node:events'
import { createServer, type RequestListener } from 'node:http'
import { type AddressInfo, createServer as createTcpServer } from 'node:net'
import { mock } from 'node:test'
import { inspect } from 'node:util'
import { gzipSync } from 'node:zlib'
import t, { type Test } from 'tap'
import { httpRequest } from '../../runtime/http-request.ts'

const MIB = 2 ** 20
const limits = { bytesMax: MIB }

async function serve(t: Test, listener: RequestListener): Promise<string> {
  const server = createServer(listener).listen(0, '127.0.0.1')
  await once(server, 'listening')
  t.teardown(() => server.close().closeAllConnections())
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

t.test('a request is sent once with its length, and a redirect is not followed', async (t) => {
  const seen: string[] = []
  const url = await serve(t, async (request, response) => {
    const { method, url, headers } = request
    seen.push(`${method} ${url} ${headers['x-key']} ${headers['content-length']} ${await request.toArray()}`)
    response.writeHead(307, { location: '/elsewhere' }).end('moved')
  })
  const response = await httpRequest(`${url}/a?b`, {
    ...limits,
    method: 'PUT',
    headers: { 'x-key': 'k' },
    body: 'ä',
  })
  t.match(response, { status: 307, headers: { location: '/elsewhere' }, text: 'moved' })
  t.strictSame(seen, ['PUT /a?b k 2 ä'])
})

t.test('the limit counts the bytes after decompression', async (t) => {
  const url = await serve(t, ({ url = '' }, response) => {
    const [, encoding, bytes] = url.split('/')
    const body = Buffer.alloc(Number(bytes), 'x')
    response
      .writeHead(200, { 'content-encoding': encoding })
      .end(encoding === 'gzip' && body.length > 0 ? gzipSync(body) : body)
  })
  t.equal((await httpRequest(`${url}/gzip/0`, limits)).text, '')
  for (const encoding of ['identity', 'gzip']) {
    t.equal((await httpRequest(`${url}/${encoding}/${MIB}`, limits)).text.length, MIB)
    await t.rejects(httpRequest(`${url}/${encoding}/${MIB + 1}`, limits), {
      code: 'HTTP_TOO_LARGE',
      message: 'it is larger than 1 MiB',
      partial: { status: 200 },
    })
  }
})

t.test('a response that hangs or breaks off never counts as whole', async (t) => {
  const abort = new AbortController()
  const url = await serve(t, ({ url, socket }, response) => {
    if (url === '/abort') abort.abort()
    if (url === '/no-length') socket.write('HTTP/1.0 200 OK\r\n\r\nhalf')
    if (url === '/gzip')
      response.writeHead(200, { 'content-encoding': 'gzip' }).write(gzipSync('x').subarray(0, 12))
    if (url === '/no-gzip') response.writeHead(200, { 'content-encoding': 'gzip' }).end('plain text')
    if (url === '/broken') response.write('half', () => socket.end())
    if (url === '/upgrade') socket.write('HTTP/1.1 101 Go\r\nConnection: upgrade\r\nUpgrade: x\r\n\r\n')
  })
  for (const path of ['/silent', '/no-length', '/gzip'])
    await t.rejects(httpRequest(url + path, { ...limits, timeoutMs: 200 }), {
      code: 'HTTP_TIMEOUT',
      message: 'it took over 200 ms',
    })
  await t.rejects(httpRequest(`${url}/broken`, limits), { code: 'ECONNRESET', partial: { status: 200 } })
  await t.rejects(httpRequest(`${url}/no-gzip`, limits), { code: 'Z_DATA_ERROR' })
  await t.rejects(httpRequest(`${url}/upgrade`, limits), { code: 'ECONNRESET' })
  for (const path of ['/abort', '/aborted-before'])
    await t.rejects(httpRequest(url + path, { ...limits, signal: abort.signal }), { code: 'HTTP_ABORTED' })
})

t.test('a handshake that hangs has its own code, because the request surely did not leave', async (t) => {
  const server = createTcpServer((socket) => socket.resume()).listen(0, '127.0.0.1')
  await once(server, 'listening')
  t.teardown(() => void server.close())
  const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}`
  mock.timers.enable({ apis: ['setTimeout'] })
  const request = httpRequest(url, limits)
  await once(server, 'connection')
  mock.timers.tick(10_000)
  mock.timers.reset()
  await t.rejects(request, { code: 'HTTP_CONNECT_TIMEOUT' })
})

t.test('no error repeats a secret', async (t) => {
  const url = await serve(t, ({ socket }) => socket.destroy())
  for (const [address, key, code] of [
    [`${url}/s3cret?s3cret`, 's3cret', 'ECONNRESET'],
    [url.replace('//', '//user:s3cret@'), '', 'HTTP_INVALID'],
    [url.replace('http', 's3cret'), '', 'HTTP_INVALID'],
    ['s3cret', '', 'HTTP_INVALID'],
    [url, 's3cret\n', 'HTTP_INVALID'],
  ]) {
    const error = await httpRequest(address, { ...limits, headers: { key } }).catch((error) => error)
    t.equal(error.code, code)
    t.notMatch(inspect(error), /s3cret/)
  }
})
