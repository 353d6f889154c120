import { once } from 'node:events'
import { createServer, get } from 'node:http'
import { type AddressInfo, connect, type Socket } from 'node:net'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { withRelay } from '../../../providers/restic/relay.ts'

t.test('the relay passes on only requests with its password, and only during the call', async (t) => {
  const store = createServer((request, response) => {
    response.flushHeaders()
    request.resume().once('end', () => response.end(request.url))
  })
  t.teardown(() => store.close())
  await once(store.listen(0, '127.0.0.1'), 'listening')
  const dial = async (): Promise<Socket> => connect((store.address() as AddressInfo).port, '127.0.0.1')
  const ask = async (url: string): Promise<string> =>
    text((await once(get(url, { agent: false }), 'response'))[0])
  const used = await withRelay(
    dial,
    { name: 'shop', path: null },
    new AbortController().signal,
    async (relay) => {
      const url = `${relay.url.replace('rest:', '')}config`
      t.equal(await ask(url), '/config')
      await t.rejects(ask(url.replace('@', 'x@')), { code: 'ECONNRESET' })
      await t.rejects(ask(url.replace(/restic:.*@/, '')), { code: 'ECONNRESET' })
      return url
    },
  )
  await t.rejects(ask(used), { code: 'ECONNREFUSED' })
})

t.test('a store gets more time while its host says that it starts', async (t) => {
  const store = createServer(async (request, response) => {
    for (let turn = 0; turn < 12; turn++, await sleep(100))
      if (request.url?.endsWith('slow')) response.writeProcessing()
    response.flushHeaders()
    request.resume().once('end', () => response.end())
  })
  t.teardown(() => store.close())
  await once(store.listen(0, '127.0.0.1'), 'listening')
  const dial = async (): Promise<Socket> => connect((store.address() as AddressInfo).port, '127.0.0.1')
  const open = (name: string) =>
    withRelay(dial, { name, path: null }, new AbortController().signal, async () => {}, 1000)
  await Promise.all([t.resolves(open('slow')), t.rejects(open('silent'), /no answer within 1 s/)])
})
