import { once } from 'node:events'
import { createServer } from 'node:http'
import t from 'tap'
import { Api } from '../../../agent/ui/page/data/api.ts'

t.test('the error pages of a proxy become sentences', async (t) => {
  const proxy = createServer(({ url }, reply) => reply.writeHead(Number(url.slice(1))).end('<html>Oops'))
  await once(proxy.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => proxy.close())
  const api = new Api(`http://127.0.0.1:${proxy.address().port}/`, null)
  await t.rejects(api.get('502'), { status: 0, message: /^The agent does not answer.$/ })
  await t.rejects(api.put('504'), /may have made the change/)
  await t.rejects(api.get('401'), /^HTTP status 401$/)
})
