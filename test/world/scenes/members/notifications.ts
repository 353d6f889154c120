/* What a webhook hears of a host that is cut off. */

import { once } from 'node:events'
import { createServer } from 'node:http'
import { json } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { foundCluster, whole } from '../../cluster.ts'
import { configure } from '../../operator.ts'
import { simulate } from '../../simulate.ts'

/** Long enough for the host that is cut off to write a message of its own, which it cannot send. */
const OUT_MS = 90_000
const WEBHOOK = { url_file: '/etc/constellation/hook.url', secret_file: '/etc/constellation/hook.secret' }

t.test('a webhook hears of a pulled cable and of its return, and gets no false alarm', async (t) => {
  await simulate(async (world) => {
    const heard: string[] = []
    const receiver = createServer(async (request, response) => {
      const { type, data } = (await json(request)) as { type: string; data: { findings: string[] } }
      heard.push(`${type} ${data.findings}`)
      response.end()
    })
    await once(receiver.listen(8000), 'listening')
    const laptop = world.hosts.find(({ isVisitor }) => isVisitor)
    const servers = await foundCluster(world)
    for (const server of servers) {
      server.host.writeFile(WEBHOOK.url_file, `http://${laptop?.address}:8000/`)
      server.host.writeFile(WEBHOOK.secret_file, `whsec_${btoa(world.hex(32))}`)
      await configure(server, /$/, `\nnotify: ${JSON.stringify({ end_after: '15s', webhook: WEBHOOK })}\n`)
      await whole(servers)
    }
    const [n1, n2, n3] = servers
    const reconnect = world.network.cut([n3.host], [n1.host, n2.host, laptop])
    await sleep(OUT_MS)
    t.match(heard.splice(0), [/host-failed:n3$/])
    reconnect()
    await sleep(OUT_MS)
    t.strictSame(heard, ['constellation.resolved host-failed:n3'], 'only the end is told')
  })
})
