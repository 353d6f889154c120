/* A project with local data never starts without them, and a move loses none. */

import { once } from 'node:events'
import { createServer } from 'node:http'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { safety } from '../../../safety.ts'
import { until } from '../../../until.ts'
import type { Server } from '../../cluster.ts'
import { configure, mend } from '../../operator.ts'
import { dockerOf } from '../../programs/docker/docker.ts'
import { app, type Project } from '../../project.ts'
import { withShop } from '../projects/shop.ts'

const STEPS = ['preparing', 'stopping', 'copying', 'starting']
const PATHS = ['/db/row', '/files/row', '/anonymous/row', '/absolute/row']
const volumes = ['db:/db', './files:/files', '/anonymous', '/srv/vault:/absolute']
/** It takes its time to start and to stop, so that a fault can meet each step of a move. */
const environment = { START_MS: 2000, STOP_MS: 2000 }
const COMPOSE = { services: { db: app(1, { volumes, environment }) }, volumes: { db: {} } }

async function store(shop: Project, row: string): Promise<void> {
  for (const path of PATHS) await shop.store('db', path, row)
}

/** Returns the host on which the project runs, and the different rows that it has. */
async function seen(shop: Project): Promise<string> {
  await shop.until(({ summary, move }) => summary.state === 'running' && !move && shop.running().length > 0)
  const rows = await Promise.all(PATHS.map((path) => shop.load('db', path)))
  return `${shop.instance('db').server.name}: ${[...new Set(rows)]}`
}

t.test('the agent of the target and of the source is killed at each step of a move', async (t) => {
  await withShop(3, async (shop, [n1, n2, n3]) => {
    shop.forbidTwoCopies()
    await shop.deploy(COMPOSE, '--on n2')
    // Each call of the engine takes a while, as a copy of many files does.
    for (const { host } of [n2, n3]) dockerOf(host).before(/^POST \/containers\/\w+\/start/, () => sleep(300))
    for (const to of [n3, n2]) {
      const killedIn = new Set<string>()
      await store(shop, `for ${to.name}`)
      await n1.must(`projects move shop ${to.name} --yes --detach`)
      for (
        let { move } = await shop.detail();
        move !== null;
        { move } = await sleep(100).then(() => shop.detail())
      ) {
        if (killedIn.has(move.step) || n3.agent.state !== 'active') continue
        killedIn.add(move.step)
        n3.agent.process?.kill('SIGKILL')
      }
      t.strictSame([...killedIn], STEPS)
      t.equal(await seen(shop), `${to.name}: for ${to.name}`, safety('the move ends with all data'))
    }
  })
})

t.test('neither a dead host, a removal nor an old snapshot starts a project without its data', async (t) => {
  await withShop(3, async (shop, servers) => {
    const [n1, n2, n3] = servers as [Server, Server, Server]
    let messages = ''
    const receiver = createServer(async (request, response) => {
      messages += await text(request)
      response.end()
    })
    await once(receiver.listen(9000), 'listening')
    const laptop = n1.host.world.hosts.find(({ isVisitor }) => isVisitor)
    n1.host.writeFile('/etc/constellation/hook.url', `http://${laptop?.address}:9000/`)
    const notify = { slack: { url_file: '/etc/constellation/hook.url' }, after: '5s', host_after: '10s' }
    await configure(n1, /$/, `\nnotify: ${JSON.stringify(notify)}\n`)
    await mend(servers)
    await until(() => shop.deploy(COMPOSE, '--on n2'))
    await store(shop, 'old')

    n2.host.powerOff()
    await until(() => messages.includes('shop'), { within: 180_000 })
    t.match(messages, /nothing starts elsewhere/)
    t.match(messages, /Bring n2 back.*constellation projects move shop n\d --empty/)
    t.strictSame(shop.running(), [], safety('nothing starts elsewhere'))
    await mend(servers)
    t.equal(await seen(shop), 'n2: old')

    await n1.must('projects remove shop --yes')
    await shop.deploy(COMPOSE)
    t.equal(await seen(shop), 'n2: old', 'a new deploy from another host finds the data')

    await n1.must('snapshot save /root/before.snap')
    await n1.must('projects move shop n3 --yes')
    await store(shop, 'new')
    const restored = await n1.must('snapshot restore /root/before.snap')
    if (!t.match(restored, /because of a move: "shop"/, 'a restore leaves a moved project alone')) return
    t.equal(await seen(shop), 'n3: new', safety('it runs on the newer data'))

    await n1.must('projects remove shop --yes')
    await n1.must('snapshot restore /root/before.snap')
    const { copies } = await shop.until(({ copies }) => copies.some(({ state }) => state === 'no-data'))
    t.strictSame(shop.running(), [], safety('after a removal, the snapshot starts nothing on the old data'))
    await n3.must(`${/(?<=constellation )projects move shop n3 --existing/.exec(copies[0].text)} --yes`)
    t.equal(await seen(shop), 'n3: new')
  })
})
