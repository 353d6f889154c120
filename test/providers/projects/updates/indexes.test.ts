import { hash } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:http'
import t from 'tap'
import { parseName } from '../../../../providers/projects/model/image-names.ts'
import { readIndex } from '../../../../providers/projects/updates/indexes.ts'

const INDEX = JSON.stringify({
  manifests: [{ digest: 'a', platform: { os: 'linux', architecture: 'arm', variant: 'v7' } }],
})

t.test('an index is read with either kind of login, and only if it has its digest', async (t) => {
  let [challenge, wanted] = ['Basic realm="r"', `Basic ${btoa('me:right')}`]
  const server = createServer(({ url, headers: { authorization } }, response) => {
    if (
      url === '/token?service=s&scope=repository%3Aweb%3Apull' &&
      authorization === `Basic ${btoa('me:right')}`
    )
      response.end('{"token":"t"}')
    else if (authorization === wanted) response.end(INDEX)
    else response.writeHead(401, { 'www-authenticate': challenge }).end()
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  t.teardown(() => server.close().closeAllConnections())
  const registry = `127.0.0.1:${server.address().port}`
  const read = (password: string, content = INDEX) =>
    readIndex(
      parseName(`${registry}/web`),
      `sha256:${hash('sha256', content)}`,
      { registry, username: 'me', password },
      new AbortController().signal,
    )
  const entries = [{ platform: 'linux/arm', digest: 'a' }]
  t.same(await read('right'), entries)
  challenge = `Bearer realm="http://${registry}/token",service="s"`
  wanted = 'Bearer t'
  t.same(await read('right'), entries)
  t.equal(await read('wrong'), null)
  t.equal(await read('right', 'another index'), null)
})
