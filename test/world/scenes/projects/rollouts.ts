import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { until } from '../../../until.ts'
import type { Server } from '../../cluster.ts'
import { app } from '../../project.ts'
import { ending, ROUTED, type Shop, withShop } from './shop.ts'

const web = (mark: number, more: object = {}) => ({ services: { web: app(mark, { ...ROUTED, ...more }) } })
const on = (version: number, ...names: string[]) => names.map((name) => `${name} web ${version}`)

async function lastOutcome(shop: Shop, version: number) {
  const { outcomes } = await shop.until(
    ({ outcomes, rollout }) => outcomes.at(-1)?.of === version && rollout === null,
  )
  return outcomes.at(-1)
}

t.test('a bad version stays on one host, and one that fails on the last takes all back', async (t) => {
  await withShop(3, async (shop, [n1]) => {
    const fixed = { ports: ['8080:80'] }
    const all = ['n1 1', 'n2 1', 'n3 1']
    await shop.deploy(web(1, fixed), '--copies 3')
    const bad = await shop.stepsOf(async () =>
      t.has(await shop.tryDeploy(web(2, { ...fixed, ...ending(1) })), { code: 1 }),
    )
    const first = bad[0]?.server.name
    const others = all.filter((each) => each !== `${first} 1`)
    t.strictSame(
      bad.map(({ server, text, routed }) => [server.name, text, routed]),
      ['stop web 1', 'start web 2', 'start web 1'].map((text) => [first, text, others]),
      'a copy that stops first leaves the routes, and no other follows it',
    )
    t.strictSame(await shop.settledRoutes(), all)

    let starts = 0
    shop.beforeStep = ({ text, server }) => {
      if (text === 'start web 3' && ++starts === 3)
        void until(() => shop.ask(shop.instance('web', server), 'POST /exit/3'))
    }
    t.has([await shop.tryDeploy(web(3, fixed)), starts], [{ code: 1 }, 3])
    t.has(await lastOutcome(shop, 3), { result: 'failed', aftermath: 'version 1 runs again' })
    t.strictSame(shop.running(), on(1, 'n1', 'n2', 'n3'), 'all hosts are back')

    const restart = await shop.stepsOf(() => n1.must('projects restart shop web'))
    t.strictSame(
      restart.map(({ server, routed }) => routed.concat(`${server.name} 1`).sort()),
      Array(6).fill(all),
      'a restart takes one copy at a time out of the routes',
    )
  })
})

t.test('the next host begins before the first is ready, unless the update interrupts a copy', async (t) => {
  await withShop(2, async (shop) => {
    await shop.deploy(web(1), '--copies 2')
    const [, second] = await shop.stepsOf(() => shop.deploy(web(2, { healthcheck: { disable: true } })))
    t.strictSame(
      [second?.text, second?.routed],
      ['start web 2', ['n1 1', 'n2 1']],
      'the second host begins before the first new container has requests',
    )
    const changed = { ...web(3), networks: { default: { labels: { changed: 'yes' } } } }
    t.strictSame(
      (await shop.stepsOf(() => shop.deploy(changed))).map(
        ({ text, routed }) => `${text}: ${routed.map((each) => each.slice(3))}`,
      ),
      ['stop web 2: 2', 'start web 3: 2', 'stop web 2: 3', 'start web 3: 3'],
      'a changed network stops the old container first, while the other host serves',
    )
  })
})

t.test('one crash of a new container fails the update while another host has its turn', async (t) => {
  await withShop(2, async (shop) => {
    const file = (mark: number) => ({ services: { web: app(mark, ROUTED), worker: app(0) } })
    const crashOnFirstHost = (service: string, version: number): void => {
      const starters: Server[] = []
      shop.beforeStep = async ({ text, server }) => {
        if (text !== `start web ${version}` || starters.push(server) !== 2) return
        await until(() => !shop.running().includes(`${starters[0]?.name} web ${version - 1}`))
        await sleep(1000)
        await shop.ask(shop.instance(service, starters[0]), 'POST /exit/3')
        await sleep(4000)
      }
    }
    await shop.deploy(file(1), '--copies 2')
    crashOnFirstHost('worker', 2)
    t.has(await shop.tryDeploy(file(2)), { code: 0 }, 'the worker is not new')
    crashOnFirstHost('web', 3)
    t.has(await shop.tryDeploy(file(3)), { code: 1 }, 'the web server is')
    t.match(await lastOutcome(shop, 3), { result: 'failed', reason: /"web" has ended with exit code 3$/ })
  })
})

t.test('a crash on probation brings the old version back, and a later one does not', async (t) => {
  await withShop(1, async (shop, [n1]) => {
    const crashAfter = async (ms: number) => {
      await sleep(ms)
      await shop.ask('web', 'POST /exit/3')
      await sleep(15_000)
      return await shop.detail()
    }
    await shop.deploy(web(1))
    await shop.deploy(web(2))
    t.has(
      (await crashAfter(50_000)).outcomes.at(-1),
      { result: 'failed', reason: 'n1: "web" has ended with exit code 3 soon after the update' },
      'a crash on probation goes back',
    )
    t.strictSame(await shop.settledRoutes(), ['n1 1'])
    await shop.deploy(web(3))
    t.has((await crashAfter(62_000)).summary, { state: 'running', version: 3 }, 'a later one does not')
    await n1.must('projects rollback shop')
    t.strictSame(await shop.settledRoutes(), ['n1 1'], 'a rollback by hand skips the version that has failed')
  })
})

t.test('a rollout goes on without the host of the scheduler, which catches up when it is back', async (t) => {
  await withShop(3, async (shop, servers) => {
    await shop.deploy(web(1), '--on n1,n2,n3')
    const status = await shop.server.must('status')
    const victim = servers.find(({ name }) =>
      new RegExp(`^${name} .*\\bprojects`, 'm').test(status),
    ) as Server
    const others = servers.filter((server) => server !== victim)
    shop.server = others[0] as Server
    shop.beforeStep = ({ text, server }) =>
      text === 'start web 2' && server === victim && victim.host.powerOff()
    const { code, out, err } = await shop.tryDeploy(web(2))
    t.match([code, out + err], [75, `${victim.name} will follow when back`], 'it is not called done')
    t.strictSame(shop.running(), on(2, ...others.map(({ name }) => name)), 'the others have the new version')
    shop.beforeStep = () => {}
    victim.host.boot()
    await shop.until(({ copies }) => copies.every(({ state }) => state === 'ready'))
    t.strictSame([shop.running(), shop.ids().length], [on(2, 'n1', 'n2', 'n3'), 3], 'it has caught up')
  })
})

t.test('a copy whose host dies in a rollout is replaced, and removed when the host is back', async (t) => {
  await withShop(3, async (shop, [n1, n2, n3]) => {
    await shop.deploy(web(1), '--copies 2')
    shop.server = n3
    shop.beforeStep = ({ text, server }) => text === 'stop web 1' && server === n1 && n1.host.powerOff()
    t.match(await shop.deploy(web(2)), /^Done/m)
    t.strictSame([shop.running(), await shop.settledRoutes(n2)], [on(2, 'n2', 'n3'), ['n2 2', 'n3 2']])
    shop.beforeStep = () => {}
    n1.host.boot()
    await until(() => shop.ids().length === 2, { within: 60_000, why: () => shop.running() })
    t.strictSame(shop.running(), on(2, 'n2', 'n3'))
  })
})
