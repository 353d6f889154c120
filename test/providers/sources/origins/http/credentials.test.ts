import t from 'tap'
import {
  checkedLookup,
  isLoopback,
  isMetadataAddress,
} from '../../../../../providers/sources/origins/http/addresses.ts'
import { certificate } from '../../../../discovery/health/certificate.ts'
import { safety } from '../../../../safety.ts'
import { failed, fromHttp, fromS3, refused, resolving, serve } from './harness.ts'

const tls = certificate(t.testdir(), 'DNS:web.example,IP:127.0.0.1')

t.test('a secret is a token, or with a user a password, however it was saved', async (t) => {
  const { url } = await serve(t, (request, response) => response.end(request.headers.authorization))
  const sent = async (value: string | Buffer, user: string | null = null) =>
    (await fromHttp(`${url}/f`, { value, user }))?.files.f
  for (const value of ['abc', 'abc\n', '\ufeffabc \r\n', Buffer.from('\ufeffabc\r\n', 'utf16le')])
    t.equal(await sent(value), 'Bearer abc')
  t.equal(await sent('pä ss:\n', 'me'), `Basic ${Buffer.from('me:pä ss:').toString('base64')}`)
  await t.rejects(
    sent('abc\r\nx-more: 1'),
    refused(
      /^the secret "login" cannot be used: it has several lines; keep only the password, token or key in it$/,
    ),
  )
  await t.rejects(sent('pä ss'), refused(/is no token/))
  await t.rejects(sent('\n'), refused(/it is empty/))
})

t.test('a secret goes over plain HTTP only to loopback', async (t) => {
  const { port, requests } = await serve(t, (_, response) => response.end())
  await t.rejects(
    fromHttp(`http://web.example:${port}/f`, { value: 'abc' }),
    refused(/not sent over plain HTTP/),
  )
  t.equal(requests.length, 0, safety('nothing was sent'))
  t.ok(await fromHttp(`http://localhost:${port}/f`, { value: 'abc' }))
  t.ok(await fromHttp(`http://web.example:${port}/f`))
})

t.test('a secret follows redirects only within its origin', async (t) => {
  const other = await serve(t, (_, response) => response.writeHead(403).end())
  const { url, requests } = await serve(t, (request, response) =>
    response.writeHead(307, { location: request.url === '/f' ? 'g' : `${other.url}/h` }).end(),
  )
  await t.rejects(
    fromHttp(`${url}/f`, { value: 'abc' }),
    refused(/403 .* a redirect has led to another server/),
  )
  t.strictSame(
    requests.map(({ headers }) => headers.authorization),
    ['Bearer abc', 'Bearer abc'],
  )
  t.strictSame(
    other.requests.map(({ headers }) => headers.authorization),
    [undefined],
    safety('another port gets no secret'),
  )
})

t.test('redirects are bounded, and lead only to HTTP', async (t) => {
  let location = '/again'
  const { url, requests } = await serve(t, (_, response) => response.writeHead(301, { location }).end())
  await t.rejects(fromHttp(`${url}/f`), refused(/redirects more than 10 times/))
  t.equal(requests.length, 11)
  location = 'data:,abc'
  await t.rejects(fromHttp(`${url}/f`), refused(/the redirect of ".*" is no URL that begins with http/))
})

t.test(
  'HTTPS checks the certificate, and is never left',
  { skip: tls === null && 'openssl is not installed' },
  async (t) => {
    const plain = await serve(t, (_, response) => response.end())
    const { url, port } = await serve(
      t,
      (request, response) =>
        response
          .writeHead(request.url === '/away' ? 302 : 200, { location: plain.url })
          .end(request.headers.authorization),
      tls ?? undefined,
    )
    const ca = String(tls?.cert)
    t.strictSame((await fromHttp(`https://web.example:${port}/f`, { ca, value: 'abc' }))?.files, {
      f: 'Bearer abc',
    })
    await t.rejects(
      fromHttp(`${url}/f`),
      failed(/not trusted; name its authority with --ca/),
      safety('unknown authority'),
    )
    await t.rejects(
      fromHttp(`https://other.example:${port}/f`, { ca }),
      failed(/is for another name/),
      safety('another name'),
    )
    await t.rejects(fromHttp(`${url}/away`, { ca }), refused(/from HTTPS to plain HTTP/))
    t.equal(plain.requests.length, 0)
  },
)

// These three open no socket.
t.test('an address in a URL is checked before anything else', async (t) => {
  const cancelled = { signal: AbortSignal.abort() }
  await t.rejects(fromHttp('http://[fe80::1]/f', cancelled), refused(/is link-local or a metadata service/))
  await t.rejects(fromS3('http://169.254.0.1', 's3://bucket', cancelled), refused(/is link-local/))
})

t.test('addresses of metadata services are known in each spelling', async (t) => {
  const hostOf = (host: string) => new URL(`http://${host}/`).hostname
  for (const host of [
    '169.254.169.254',
    '2852039166',
    '0xa9.0xfe.0.1',
    '[::ffff:169.254.169.254]',
    '[fe80::1]',
    '[fd00:ec2::254]',
    '[64:ff9b::169.254.169.254]',
    '100.100.100.200',
  ])
    t.ok(isMetadataAddress(hostOf(host)), safety(host))
  t.ok(isMetadataAddress('fe80::1%eth0'))
  for (const host of ['169.253.0.1', '10.0.0.1', '100.100.100.100', '[fd00::1]', 'example.com'])
    t.notOk(isMetadataAddress(hostOf(host)), host)
  for (const host of ['127.1', '[::1]', 'LOCALHOST']) t.ok(isLoopback(hostOf(host)), host)
  for (const host of ['127.0.0.1.example.com', 'localhost.example.com', '10.0.0.1'])
    t.notOk(isLoopback(hostOf(host)), host)
})

t.test('a name is refused if any of its addresses is', async (t) => {
  const look = (host: string, all: boolean, ...addresses: string[]) =>
    new Promise((resolve) =>
      checkedLookup(resolving(...addresses))(host, { all }, (error, found) => resolve(error ?? found)),
    )
  t.match(
    await look('web.example', true, '192.0.2.1', '169.254.0.1'),
    refused(/"web.example" has the address 169.254.0.1/),
  )
  t.match(await look('web.example', false, 'fe80::1'), refused(/link-local/))
  t.match(await look('localhost', true, '192.0.2.1'), refused(/which is not this host/))
  t.equal(await look('web.example', false, '192.0.2.1'), '192.0.2.1')
})

t.test('the address is checked again after a redirect', async (t) => {
  // "localhost" must be loopback. 0.0.0.0 is not, yet would only reach the server of this test if the check failed.
  const { url, port, requests } = await serve(t, (_, response) =>
    response.writeHead(302, { location: `http://localhost:${port}/g` }).end(),
  )
  await t.rejects(
    fromHttp(`${url}/f`, { network: { lookup: resolving('0.0.0.0') } }),
    refused(/"localhost" has the address 0.0.0.0/),
  )
  t.equal(requests.length, 1)
})

t.test('a proxy is used if the environment says so, but never for loopback', async (t) => {
  const proxy = await serve(t, (_, response) => response.end('proxy'))
  const { url, port } = await serve(t, (_, response) => response.end('direct'))
  const { env } = process
  t.teardown(() => Object.assign(process, { env }))
  process.env = { http_proxy: proxy.url }
  const named = `http://web.example:${port}/f`
  t.strictSame((await fromHttp(named))?.files, { f: 'direct' })
  process.env.NODE_USE_ENV_PROXY = '1'
  t.strictSame((await fromHttp(named))?.files, { f: 'proxy' })
  t.strictSame(
    (await fromHttp(`${url}/f`, { value: 'abc' }))?.files,
    { f: 'direct' },
    safety('the proxy sees no secret'),
  )
})
