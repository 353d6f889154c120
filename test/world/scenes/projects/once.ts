import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { safety } from '../../../safety.ts'
import { until } from '../../../until.ts'
import { type Server, whole } from '../../cluster.ts'
import { app } from '../../project.ts'
import { type Shop, texts, withShop } from './shop.ts'

const ONE_COPY = safety('no copy starts while another host runs one')

/** Waits until another host runs the project, and returns what ran elsewhere at the starts of its containers. */
async function rivalsOfSuccessor(shop: Shop, holder: Server, servers: readonly Server[]): Promise<string[]> {
  shop.server = servers.find((server) => server !== holder) as Server
  const steps = await shop.stepsOf(() =>
    shop.until(({ summary }) => summary.state === 'running' && !summary.hosts.includes(holder.name)),
  )
  const starts = steps.filter(({ text, server }) => text.startsWith('start') && server !== holder)
  if (starts.length === 0) throw new Error('no other host has started anything')
  return starts.flatMap(({ running, server }) => running.filter((each) => !each.startsWith(server.name)))
}

t.test('a copy that runs once has ended before another host starts it', async (t) => {
  await withShop(3, async (shop, servers, world) => {
    await shop.deploy({ services: { web: app(1), worker: app(1) } }, '--once')
    const first = shop.instance('web').server
    const restart = () => first.host.must(['systemctl', 'restart', 'constellation']).then(() => sleep(12_000))
    t.strictSame(texts(await shop.stepsOf(restart)), [], 'a restart of the agent stops nothing')

    world.network.cut([first.host])
    t.strictSame(await rivalsOfSuccessor(shop, first, servers), [], `${ONE_COPY}, if it is cut off`)
    world.network.heal()
    await whole(servers)

    const second = shop.instance('web').server
    second.agent.process?.kill('SIGSTOP')
    t.strictSame(await rivalsOfSuccessor(shop, second, servers), [], `${ONE_COPY}, if its agent is frozen`)
    second.agent.process?.kill('SIGCONT')
    await whole(servers)

    await shop.server.must('projects stop shop')
    await until(() => shop.ids().length === 0)
  })
})
