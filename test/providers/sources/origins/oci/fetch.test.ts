/* What a sound registry does not do. test/real/files-oci.test.ts has the real one. */

import { hash } from 'node:crypto'
import t from 'tap'
import { artifactNameOf } from '../../../../../providers/sources/origins/oci/name.ts'
import { failed, fromOci, refused, serve } from '../http/harness.ts'

const digestOf = (text) => `sha256:${hash('sha256', text)}`
const layer = (title, text) => ({
  digest: digestOf(text),
  annotations: { 'org.opencontainers.image.title': title },
})
const LOGIN = { user: 'ada', value: 'sesame' }

/** A registry with one manifest, whose blobs all have the content `blob`. `before` may answer first. */
async function registry(t, manifest, blob = 'a', before = (_request, _response) => false) {
  const server = await serve(t, (request, response) => {
    if (!before(request, response))
      response.end(request.url.includes('/blobs/') ? blob : JSON.stringify(manifest))
  })
  return { ...server, name: `oci://127.0.0.1:${server.port}/me/site` }
}

t.test('a URL names a registry, a repository, and a tag or a digest', async (t) => {
  t.match(artifactNameOf('oci://ghcr.io/me/site'), { registry: 'ghcr.io', path: 'me/site', tag: 'latest' })
  t.match(artifactNameOf('oci://localhost/site:v1'), { registry: 'localhost', tag: 'v1' })
  for (const name of [
    'ghcr.io',
    'me/site',
    'ghcr.io/Me',
    'ghcr.io/../x',
    'ghcr.io/x@sha256:1',
    'a.b:99999/x',
    'a.b/x?y',
  ])
    t.throws(() => artifactNameOf(`oci://${name}`), refused(/is like oci:/), name)
})

t.test('what would give no files, or the wrong ones, is refused', async (t) => {
  const tar = { digest: digestOf('a'), mediaType: 'application/vnd.oci.image.layer.v1.tar' }
  for (const [manifest, error, path = null] of [
    ['<html>', refused(/is no OCI manifest/)],
    [{ manifests: [] }, refused(/is an index/)],
    [{ layers: [] }, refused(/has no file/)],
    [
      { layers: [{ digest: digestOf('a'), mediaType: 'application/vnd.oci.empty.v1+json' }] },
      refused(/has no file/),
    ],
    [{ layers: [layer('public-old/a', 'a')] }, refused(/has no file in a folder "public"/), 'public'],
    [
      { config: { mediaType: 'application/vnd.oci.image.config.v1+json' }, layers: [tar] },
      refused(/is an image/),
    ],
    [{ layers: [{ ...layer('a', 'a'), digest: '../../other/blobs/x' }] }, refused(/without a SHA-256/)],
    [{ layers: [layer('../a', 'a')] }, refused(/"\.\.\/a"/)],
    [{ layers: [layer('/etc/a', 'a')] }, refused(/"\/etc\/a"/)],
    [{ layers: [layer('a', 'a'), layer('./a', 'a')] }, refused(/occurs twice/)],
    [{ layers: [layer('a', 'other')] }, failed(/"a" is damaged: it does not match its digest/)],
  ])
    await t.rejects(fromOci((await registry(t, manifest)).name, { path }), error)
  const { name } = await registry(t, { layers: [layer('a', 'a')] })
  await t.rejects(fromOci(`${name}@${digestOf('another manifest')}`), failed(/does not match its digest/))
})

t.test('an expired token is renewed, and a store of blobs gets neither it nor the login', async (t) => {
  const store = await serve(t, (_, response) => response.end('a'))
  let [issued, valid] = [0, 1]
  const { name } = await registry(t, { layers: [layer('a', 'a')] }, '', ({ url, headers }, response) => {
    if (url.startsWith('/token')) return response.end(JSON.stringify({ token: `t${++issued}` }))
    if (headers.authorization !== `Bearer t${valid}`)
      return response
        .writeHead(401, { 'www-authenticate': `Bearer realm="http://${headers.host}/token"` })
        .end()
    valid++
    return url.includes('/blobs/') && response.writeHead(307, { location: store.url }).end()
  })
  t.strictSame((await fromOci(name, LOGIN)).files, { a: 'a' })
  t.equal(issued, 2)
  t.strictSame(
    store.requests.map(({ headers }) => headers.authorization),
    [undefined],
  )
})

t.test('the login goes to no token service without TLS on another host', async (t) => {
  const service = await serve(t, (_, response) => response.end('{"token":"t"}'))
  const challenge = { 'www-authenticate': `Bearer realm="http://tokens.test:${service.port}/"` }
  const { name } = await registry(t, {}, '', (_, response) => response.writeHead(401, challenge).end())
  await t.rejects(fromOci(name, LOGIN), refused(/names no token service with HTTPS/))
  t.equal(service.requests.length, 0)
})

t.test('an unchanged artifact costs one HEAD, or nothing at a digest', async (t) => {
  const manifest = { layers: [layer('a', 'a')] }
  const stamp = digestOf(JSON.stringify(manifest))
  const { name, requests } = await registry(t, manifest, 'a', (_, response) => {
    response.setHeader('docker-content-digest', stamp)
  })
  t.equal(await fromOci(name, { stamp }), null)
  t.equal(await fromOci(`${name}@${stamp}`, { stamp }), null)
  t.strictSame(
    requests.map(({ method }) => method),
    ['HEAD'],
  )
})
