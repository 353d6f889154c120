// @long
/* The Traefik of a host reaches the containers of that host without the agent, and never another container in their place. */

import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { httpRequest } from '../../../../runtime/http-request.ts'
import { until } from '../../../until.ts'
import type { Server } from '../../cluster.ts'
import { registryOf } from '../../programs/docker/registry.ts'
import { app } from '../../project.ts'
import { visit, whileVisiting } from '../../visitor.ts'
import { DOOR, labelled, withSite } from './site.ts'

const NONE_LOST = 'no request is lost'

/** Returns the document as the Traefik of a host gets it, or as another program does. */
async function documentOf({ host }: Server, userAgent = 'Go-http-client/1.1'): Promise<string> {
  const request = { method: 'GET', headers: { 'user-agent': userAgent }, bytesMax: 1 << 20 }
  return (await host.call(() => httpRequest('http://127.0.0.1:8500/api/v1/traefik', request))).text
}

async function untilDirect(server: Server): Promise<void> {
  await until(async () => !/:851[34]/.test(await documentOf(server)), { why: () => documentOf(server) })
  await sleep(3000)
}

t.test('a site and its login outlast the agent of one server', async (t) => {
  await withSite(1, async (site, world) => {
    const { server } = site
    registryOf(world).push('door:1', DOOR)
    const web = labelled('one', [
      'routers.web.rule=Host(`shop.test`)',
      'routers.web.middlewares=door',
      'middlewares.door.forwardauth.address=http://door:3000/',
    ])
    await site.deploy({ services: { web, door: { image: 'door:1', expose: [3000] } } })
    await site.untilAnswers({ 'ann:door3000@shop.test/': '200 one', 'shop.test/': '401' })
    await untilDirect(server)
    t.match(await documentOf(server, 'curl/8'), /:8514/, 'other programs get the same document on each node')
    const faults = [
      () => server.host.run(['systemctl', 'restart', 'constellation']),
      () => server.agent.process.kill('SIGKILL'),
      async () => {
        server.agent.process.kill('SIGSTOP')
        await sleep(20_000)
        server.agent.process.kill('SIGCONT')
      },
      () => server.host.run(['systemctl', 'stop', 'constellation']),
    ]
    const visits = { everyMs: 100, method: 'POST' }
    const { answers } = await whileVisiting(
      [server],
      ['ann:door3000@shop.test/'],
      async () => {
        for (const fault of faults) {
          await fault()
          await sleep(30_000)
        }
      },
      visits,
    )
    t.strictSame(answers, ['200 one'], NONE_LOST)
    t.equal(await visit(server, 'shop.test/'), '401')
  })
})

t.test('an agent that has just started does not lead Traefik back to the tunnel', async (t) => {
  await withSite(1, async (site) => {
    const { server } = site
    await site.deploy({ services: { web: app('one') } }, '--domain shop.test=web:80')
    await untilDirect(server)
    for (const signal of ['SIGKILL', 'SIGTERM', 'SIGKILL'] as const) {
      if (signal === 'SIGKILL') server.agent.process.kill(signal)
      else await server.host.run(['systemctl', 'stop', 'constellation'])
      const started = signal === 'SIGTERM' && server.host.run(['systemctl', 'start', 'constellation'])
      // Traefik asks at any moment, and keeps what it gets for seconds.
      let first = ''
      for (let asked = 0; asked < 10_000 && !first.includes('shop.test'); asked++)
        first = await sleep(5).then(() => documentOf(server).catch(() => ''))
      t.match(first, /shop\.test/)
      t.notMatch(first, /:851[34]/, `the first document after ${signal} has no tunnel`)
      await started
      await sleep(10_000)
    }
  })
})

t.test('a container that inherits an address gets none of its visitors', async (t) => {
  await withSite(1, async (site) => {
    const { server } = site
    await site.deploy({ services: { web: app('one') } }, '--domain shop.test=web:80')
    await untilDirect(server)
    const [{ container }, address] = [site.instance('web'), await site.addressOf('web')]
    await server.host.run(['systemctl', 'stop', 'constellation'])
    await server.host.run(['docker', 'stop', container.id])
    const run = [
      'docker',
      'run',
      '-d',
      '--network',
      'shop_default',
      '--env',
      'MARK=stranger',
      container.image.id,
    ]
    await server.host.run(run)
    const ask = () => httpRequest(`http://${address}/`, { bytesMax: 1 << 20 })
    t.match((await until(() => server.host.call(ask))).text, /stranger/, 'the stranger has the address')
    t.match(await visit(server, 'shop.test/'), /^50[24]$/, 'the stranger gets no visitor')
  })
})

t.test('a container that restarts gets a new direct route', async (t) => {
  await withSite(1, async (site) => {
    const { server } = site
    await site.deploy({ services: { web: app('one') } }, '--domain shop.test=web:80')
    await untilDirect(server)
    await server.must('projects restart shop')
    await site.untilAnswers({ 'shop.test/': '200 one' })
    await untilDirect(server)
    await server.host.run(['systemctl', 'stop', 'constellation'])
    t.equal(await visit(server, 'shop.test/'), '200 one')
  })
})

t.test('an update waits for the requests on direct connections', async (t) => {
  await withSite(1, async (site) => {
    const fileOf = (mark: string) => ({ services: { web: app(mark, { environment: { PAGE_MS: '1500' } }) } })
    await site.deploy(fileOf('one'), '--domain shop.test=web:80')
    await untilDirect(site.server)
    // Traefik closes its idle connections to the tunnel, for which the update would wait in any case.
    await sleep(100_000)
    const update = () => site.deploy(fileOf('two'))
    const { failures } = await whileVisiting(site.servers, ['shop.test/'], update, { method: 'POST' })
    t.strictSame(failures, [], NONE_LOST)
  })
})

t.test('confirmed writes and the limits of a service keep their tunnels', async (t) => {
  await withSite(3, async (site) => {
    const { server } = site
    const file = {
      services: { web: app('one', { volumes: ['data:/data'], ports: ['127.0.0.1:8080:80'] }) },
      volumes: { data: {} },
    }
    await site.deploy(file, '--on n1 --standby --domain shop.test=web:80 --no-unpublish')
    await untilDirect(server)
    await site.deploy(file, '--confirm-writes')
    await site.until(({ standby }) => standby?.writes?.state === 'confirming')
    await sleep(10_000)
    t.match(await documentOf(server), /:8514/, 'the gate has no way round')
    const limited = app('two', { labels: ['constellation.reach.connections=5'] })
    await server.must('projects remove shop --volumes --yes')
    await site.deploy({ services: { web: limited } }, '--on n1 --domain shop.test=web:80')
    await sleep(10_000)
    t.match(await documentOf(server), /:8514/, 'a limit has no way round')
  })
})
