import { once } from 'node:events'
import { createServer } from 'node:http'
import t from 'tap'
import { parseName } from '../../../../providers/projects/model/image-names.ts'
import { checkAfter, NEVER_CHECKED } from '../../../../providers/projects/updates/checks.ts'
import { askDockerHub } from '../../../../providers/projects/updates/docker-hub.ts'

t.test('a tag is asked with HEAD and a token, and Retry-After is honoured', async (t) => {
  const digest = `sha256:${'a'.repeat(64)}`
  const seen: string[] = []
  let status = 200
  const server = createServer(({ method, url, headers }, response) => {
    seen.push(`${method} ${url} ${headers.authorization}`)
    if (url.startsWith('/token')) response.end('{"token":"t"}')
    else response.writeHead(status, { 'docker-content-digest': digest, 'retry-after': '7200' }).end()
  }).listen(0, '127.0.0.1')
  t.teardown(() => server.close())
  await once(server, 'listening')
  const url = `http://127.0.0.1:${server.address().port}`
  const login = { registry: 'docker.io', username: 'a', password: 'b' }
  const ask = () =>
    askDockerHub(parseName('nginx:1'), login, new AbortController().signal, { auth: url, registry: url })
  t.has(await ask(), { kind: 'found', digest })
  t.same(seen, [
    'GET /token?service=registry.docker.io&scope=repository:library/nginx:pull Basic YTpi',
    'HEAD /v2/library/nginx/manifests/1 Bearer t',
  ])
  status = 429
  t.equal(checkAfter(NEVER_CHECKED, await ask(), 0).limitedUntilMs, 7_200_000)
  status = 503
  t.equal(await ask(), null)
})
