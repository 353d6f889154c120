import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { safety } from '../../../safety.ts'
import { until } from '../../../until.ts'
import type { Server } from '../../cluster.ts'
import { crown, FAULTS, mend, systemctl } from '../../operator.ts'
import { dockerOf } from '../../programs/docker/docker.ts'
import { app } from '../../project.ts'
import { type Shop, withShop } from './shop.ts'

const ONE_COPY = safety('no copy starts while another host runs one')
const MISSING_MS_MAX = 30_000
/** By then the guard would have stopped a copy whose lease was not renewed. */
const DEADLINE_MS = 12_000
const MOVES: readonly (readonly [what: string, inflict: (holder: Server) => unknown, leads: boolean])[] = [
  [
    'a frozen agent whose guard is cut off',
    (holder) => [FAULTS['a frozen agent'](holder), FAULTS['a pulled cable'](holder)],
    false,
  ],
  ['a pulled cable', FAULTS['a pulled cable'], true],
  ['an agent that stays dead', FAULTS['an agent that stays dead'], true],
  ['a power cut', FAULTS['a power cut'], false],
  ['a stop of the agent', (holder) => systemctl(holder, 'stop'), false],
]

function guardsOn({ host }: Server): string[] {
  return dockerOf(host)
    .containers()
    .flatMap(({ id, labels }) => ('io.constellation.guard' in labels ? id : []))
}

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
  await withShop(3, async (shop, servers, { events }) => {
    await shop.deploy({ services: { web: app(1), worker: app(1) } }, '--once')
    for (const [what, inflict, leads] of MOVES) {
      const { server: holder, container } = shop.instance('web')
      await crown(leads ? holder : (servers.find((server) => server !== holder) as Server))
      const ended = container.process?.ended().then(() => events.nowMs)
      await inflict(holder)
      if (!t.strictSame(await rivalsOfSuccessor(shop, holder, servers), [], `${ONE_COPY}, after ${what}`))
        return
      const missingMs = events.nowMs - Number(await ended)
      t.ok(missingMs < MISSING_MS_MAX, `it runs again after ${missingMs} ms`)
      await mend(servers)
    }
    await shop.server.must('projects remove shop --yes')
    await until(() => servers.every((server) => guardsOn(server).length === 0), {
      within: 120_000,
      why: 'no guard is left',
    })
  })
})

t.test('a short trouble of its host, or the loss of the leader, stops no copy that runs once', async (t) => {
  await withShop(3, async (shop, [n1, n2]) => {
    await shop.deploy({ services: { web: app(1) } }, '--once --on n1,n3')
    const { process } = shop.instance('web', n1).container
    await crown(n2)
    const troubles = {
      'a restart of the agent': () => systemctl(n1, 'restart'),
      'kill -9': () => n1.agent.process?.kill('SIGKILL'),
      'kill -9 of the leader too, which leaves no quorum': async () => {
        await crown(n2)
        for (const { agent } of [n1, n2]) agent.process?.kill('SIGKILL')
      },
      'a stall of 5 s': () =>
        sleep(5000, FAULTS['a frozen agent'](n1)).then(() => n1.agent.process?.kill('SIGCONT')),
      'a stall of the network for 5 s': () =>
        sleep(5000, FAULTS['a pulled cable'](n1)).then((heal) => heal()),
      'the loss of the guard': () =>
        dockerOf(n1.host).ask(`DELETE /containers/${guardsOn(n1)[0]}?force=true`),
      'the loss of the leader': () => crown(n2).then(() => n2.host.powerOff()),
    }
    for (const [what, inflict] of Object.entries(troubles)) {
      await inflict()
      await sleep(DEADLINE_MS)
      if (!t.strictSame([process?.ending, guardsOn(n1).length], [null, 1], `it runs on after ${what}`)) return
    }
  })
})
