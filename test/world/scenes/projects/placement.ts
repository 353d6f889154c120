/* Where copies run while hosts are drained, die, return or lose their quorum. */

import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { until } from '../../../until.ts'
import { whole } from '../../cluster.ts'
import { configure, crown, said, systemctl } from '../../operator.ts'
import { app, Project } from '../../project.ts'
import { ROUTED, type Shop, texts, withShop } from './shop.ts'

/** Longer than the scheduler waits for an agent that has left. */
const QUIET_MS = 25_000

const web = (mark: number) => ({ services: { web: app(mark, ROUTED) } })

async function settles(shop: Shop, ...containers: readonly string[]): Promise<void> {
  await until(() => shop.running().join() === containers.join(), {
    within: 150_000,
    why: () => shop.running(),
  })
  await shop.until('running')
}

t.test('a drain and a reboot move a copy first, and a restart of the agent moves none', async (t) => {
  await withShop(3, async (shop, servers) => {
    const [n1, n2, n3] = servers
    await shop.deploy(web(1), '--copies 2')
    const drain = await shop.stepsOf(() => n1.must('drain n1'))
    const expected = ['n3 start web 1: n2 1', 'n1 stop web 1: n2 1,n3 1']
    const steps = drain.map(({ server, text, routed }) => `${server.name} ${text}: ${routed}`)
    if (
      !t.strictSame(steps, expected, 'a drained copy leaves the routes, and stops once its successor serves')
    )
      return
    t.strictSame(shop.running(), ['n2 web 1', 'n3 web 1'])
    await n1.must('uncordon n1')

    const restarts = await shop.stepsOf(async () => {
      await configure(n2, /# meta: .*/, 'meta: { zone: attic }')
      await whole(servers)
      n3.agent.process?.kill('SIGKILL')
      await sleep(QUIET_MS)
    })
    t.strictSame(texts(restarts), [], 'agents that restart or are killed keep their containers')

    let atReboot: string[] = []
    n2.host.install('/usr/bin/look', async () => {
      atReboot = shop.running()
      return 0
    })
    await n2.must('reboot --pause 0s --timeout 90s -- look')
    t.strictSame(atReboot, ['n1 web 1', 'n3 web 1'], 'a reboot moves the copy first')
    await shop.deploy(web(1), '--on meta.zone=attic --copies 1')
    await settles(shop, 'n2 web 1')

    const job = new Project(servers, 'job')
    await job.deploy({ services: { job: app(1) } }, '--once --on n1,n3')
    await n1.must('drain n1')
    await job.until(({ summary }) => summary.state === 'running' && summary.hosts.includes('n3'))
    const { process } = job.instance('job', n3).container
    t.match(await said(n1, 'drain n3'), /n3 still runs job\. .*exit 0$/)
    t.strictSame([job.running(), process?.ending], [['n3 job 1'], null], 'a copy without another host stays')
  })
})

t.test('a rollout outlasts its command and the leader, and the lost copy fails back', async (t) => {
  await withShop(3, async (shop, [n1, n2, n3]) => {
    await shop.deploy(web(1), '--copies 2 --failback')
    await crown(n1)
    shop.beforeStep = () => n1.host.isOn && n1.host.powerOff()
    t.has(await shop.tryDeploy(web(2)), { code: null })
    shop.server = n2
    await settles(shop, 'n2 web 2', 'n3 web 2')
    t.has((await shop.detail()).outcomes.at(-1), { of: 2, result: 'done' })
    shop.beforeStep = () => {}
    n1.host.boot()
    await sleep(45_000)
    t.strictSame(shop.running(), ['n2 web 2', 'n3 web 2'], 'a host must stay up before it gets its copy back')
    await settles(shop, 'n1 web 2', 'n2 web 2')

    const alone = await shop.stepsOf(async () => {
      for (const { host } of [n1, n3]) host.powerOff()
      await sleep(QUIET_MS)
      await systemctl(n2, 'restart')
    })
    t.strictSame(texts(alone), [], 'a copy runs on without a quorum')
    n2.host.powerOff()()
    await until(async () => (await shop.routed()).includes('n2 2'), {
      within: 60_000,
      why: 'it serves alone',
    })
  })
})

t.test('a first deploy that is still under way can be followed by one on all hosts', async (t) => {
  await withShop(2, async (shop) => {
    const file = { services: { web: app(1, { environment: { START_MS: 20_000 } }) } }
    await shop.deploy(file, '--detach')
    t.match(await shop.tryDeploy(file, '--on all'), { err: /first deploy of "shop" has no host yet/ })
    await shop.until(({ copies }) => copies.length > 0)
    await shop.deploy(file, '--on all')
    t.strictSame(shop.running(), ['n1 web 1', 'n2 web 1'])
  })
})
