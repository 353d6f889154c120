import t from 'tap'
import { fromHttp, fromS3, refused, serve } from '../../../providers/sources/origins/http/harness.ts'
import { safety } from '../../../safety.ts'
import { harness, listen } from '../harness.ts'

t.test('a source cannot read the API of an agent', async (t) => {
  const { app } = harness()
  t.teardown(() => app.close())
  const agent = `http://127.0.0.1:${await listen(app)}`
  await app.inject({ method: 'PUT', url: '/v1/kv/private', payload: 'value' })
  const key = `${agent}/v1/kv/private?raw`
  t.equal(await (await fetch(key)).text(), 'value')
  const redirect = await serve(t, (_, response) => response.writeHead(302, { location: key }).end())
  for (const url of [key, `${agent}/v1/agent/self`, `${redirect.url}/f`])
    await t.rejects(fromHttp(url), refused(/is the API of an agent/), safety(url))
  await t.rejects(fromS3(`${agent}/v1/kv`, 's3://private'), refused(/is the API of an agent/))
})
