/*
 * Docker swarm on the same hosts. The agents route to its containers as to any others, so only the orchestrator differs. Its own
 * routing mesh needs IPVS and overlay networks, which the hosts of the lab may lack.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { quoted } from '../lab.ts'
import { eventually, type Scene } from '../scenes.ts'
import type { ProjectSite } from './site.ts'
import { countUpdates, deployShop, ROUTE, timeReplacement } from './visited.ts'

/** How an orchestrator runs two copies of the site. */
interface Orchestrator {
  readonly name: string
  create(): Promise<unknown>
  update(release: number): Promise<unknown>
  /** Selects its running containers in `docker ps`. */
  readonly filter: string
  /** Waits until it has all three hosts, and two copies on different ones. */
  settle(): Promise<unknown>
  remove(): Promise<unknown>
}

/** Both learn of a returned host by heartbeats, which should be regular again before the next cut. */
const REST_MS = 10_000

export const BESIDE_SWARM: readonly Scene<ProjectSite>[] = [
  {
    what: 'beside swarm: no more failed requests in updates, and a lost copy serves again no later',
    async play(site) {
      const ours = await measure(site, constellation(site))
      const theirs = await measure(site, swarm(site))
      if (ours.failed > theirs.failed)
        throw new Error(`${ours.failed} requests failed, and ${theirs.failed} with swarm`)
      if (ours.medianMs > theirs.medianMs) site.missedTimes.push('swarm has replaced a lost copy sooner')
    },
  },
]

async function measure(
  site: ProjectSite,
  orchestrator: Orchestrator,
): Promise<{ failed: number; medianMs: number }> {
  const { rounds, tell } = site.options
  await orchestrator.create()
  const { asked, failed, eachMs } = await countUpdates(site, rounds, orchestrator.update)
  tell(
    `${orchestrator.name}: ${rounds} updates of ${seconds(eachMs)} s: ${failed} of ${asked} requests failed`,
  )
  site.lab.visitor.rest(true)
  const times: number[] = []
  for (let round = 0; round < rounds; round++) {
    await orchestrator.settle()
    await sleep(REST_MS)
    const hosts = await eventually('two hosts run a copy', () => twoHosts(site, orchestrator))
    times.push(await timeReplacement(site, site.lab.host(hosts[round % 2] as string)))
  }
  const medianMs = times.toSorted((a, b) => a - b)[Math.floor(rounds / 2)] as number
  tell(
    `${orchestrator.name}: a lost copy serves again after ${seconds(medianMs)} s (${times.map(seconds).join(', ')})`,
  )
  await orchestrator.settle()
  await orchestrator.remove()
  return { failed, medianMs }
}

async function twoHosts({ lab }: ProjectSite, { filter }: Orchestrator): Promise<string[]> {
  const lists = await lab.onAll(`docker ps -q --filter ${filter}`)
  const hosts = lab.hosts.filter((_, at) => lists[at]?.trim()).map(({ name }) => name)
  if (hosts.length !== 2) throw new Error(`copies run on ${hosts}`)
  return hosts
}

function constellation(site: ProjectSite): Orchestrator {
  return {
    name: 'Constellation',
    create: () => deployShop(site, 0),
    update: (release) => deployShop(site, release),
    filter: 'label=com.docker.compose.project=shop',
    settle: () => site.well(),
    remove: () => site.clear(),
  }
}

/** Swarm with its default times and `start-first`. Its containers get the labels `route`. */
export function swarm({ lab }: ProjectSite, route: object = ROUTE): Orchestrator {
  const [n1, ...others] = lab.hosts
  const labels = Object.entries(route).map(
    ([label, value]) => `--container-label ${quoted(`${label}=${value}`)}`,
  )
  return {
    name: 'swarm',
    async create() {
      await lab.trustNetwork()
      await n1.must(`docker swarm init --advertise-addr ${n1.address} --default-addr-pool 10.200.0.0/16`)
      const token = (await n1.must('docker swarm join-token -q manager')).trim()
      for (const host of others) await host.must(`docker swarm join --token ${token} ${n1.address}:2377`)
      await n1.must(
        `docker service create -q --no-resolve-image --name web --replicas 2 --update-order start-first ${labels.join(' ')} nginx`,
      )
    },
    update: (release) =>
      n1.must(`docker service update -q --no-resolve-image --env-add RELEASE=${release} web`),
    filter: 'label=com.docker.swarm.service.name=web',
    settle: () =>
      eventually('swarm has three managers', async () => {
        const nodes = await n1.must("docker node ls --format '{{.Status}} {{.ManagerStatus}}'")
        if (nodes.match(/^Ready (Leader|Reachable)$/gm)?.length !== 3) throw new Error(nodes)
      }),
    async remove() {
      await n1.must('docker service rm web')
      await lab.onAll('docker swarm leave --force')
    },
  }
}

function seconds(ms: number): string {
  return (ms / 1000).toFixed(1)
}
