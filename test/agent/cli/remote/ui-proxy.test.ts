import t from 'tap'
import { ApiClient } from '../../../../agent/cli/api-client.ts'
import { startUiProxy } from '../../../../agent/cli/remote/ui-proxy.ts'
import { stubAgent } from '../run.ts'

t.test('only requests with the secret, from the page itself, reach the agent', async (t) => {
  const agent = await stubAgent({ 'PUT /v1/kv/a?cas=0': { body: 'true' } })
  t.teardown(() => agent.close())
  using proxy = await startUiProxy(new ApiClient(agent.address, 'test'), 0)
  const { origin, pathname, port } = new URL(proxy.url)
  const secret = pathname.slice(0, -'/ui'.length)
  const put = async (prefix: string, headers = {}): Promise<number> =>
    (await new ApiClient(origin, 'test').send(`${prefix}/v1/kv/a?cas=0`, { method: 'PUT', json: 1, headers }))
      .status
  t.equal(await put(''), 403)
  t.equal(await put(`${secret.slice(0, -1)}.`), 403)
  t.equal(await put(secret, { origin: 'http://127.0.0.1:1' }), 403)
  t.equal(await put(secret, { host: `example.com:${port}` }), 403)
  t.equal(await put(secret, { origin }), 200)
  t.same(agent.seen, [{ method: 'PUT', url: '/v1/kv/a?cas=0', body: '1' }])
  await t.rejects(startUiProxy(new ApiClient(agent.address, 'test'), Number(port)), {
    message: /another --port/,
  })
  await agent.close()
  t.equal(await put(secret), 502)
})
