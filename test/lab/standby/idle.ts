/* The processor time that idle projects with a standby take on their two hosts. */

import { ok } from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { median } from '../../median.ts'
import type { Host } from '../../real/hosts/host.ts'
import { api } from '../contenders/constellation.ts'
import { makeImages } from '../machines/images.ts'
import type { ProjectSite } from '../projects/site.ts'
import { eventually, type Scene } from '../scenes.ts'
import { deploy } from '../split/busybox.ts'
import type { ShownStandby } from './application.ts'
import { ON_THE_PAIR } from './gitea.ts'

const PROJECTS = 25
const DEPLOYS_AT_ONCE = 3
const REST_MS = 45_000
const ROUND_MS = 20_000
const TICK_MS = 10
const FILE = {
  services: {
    app: {
      image: 'busybox:stable',
      command: ['sh', '-c', 'date >/data/started; trap exit TERM; sleep 1d & wait'],
      network_mode: 'none',
      volumes: ['data:/data'],
    },
  },
  volumes: { data: {} },
}
/** Prints a line for each process: its ticks with those of its ended children, its name, and its first argument. */
const LIST = `for file in $(grep -lxE 'constellation|.*MainThread|dockerd|containerd' /proc/[0-9]*/comm); do
  cd "\${file%/comm}" && echo $(awk '{ print $14 + $15 + $16 + $17 }' stat) $(basename "$(readlink exe)") $(cut -d '' -f 2 cmdline) || :
done`

export const IDLE: Scene<ProjectSite> = {
  what: 'the processor time of idle projects with a standby',
  async play(site) {
    const [n1, ...pair] = site.lab.hosts
    await Promise.all(site.lab.hosts.map((host) => makeImages(host, 'busybox')))
    const empty = await percentOn(site, pair)
    const names = Array.from({ length: site.scaled(PROJECTS) }, (_, index) => `idle${index}`)
    const rest = names.values()
    const deployRest = async (): Promise<void> => {
      for (const name of rest) await deploy(site, name, FILE, ON_THE_PAIR)
    }
    await Promise.all(Array.from({ length: DEPLOYS_AT_ONCE }, deployRest))
    const requireArmed = async (): Promise<void> => {
      for (const name of names) {
        const { standby } = await api<{ standby: ShownStandby }>(n1, `projects/${name}`)
        ok(standby.state === 'armed', `${name}: ${standby.text}`)
      }
    }
    await eventually('all projects are armed', requireArmed)
    await sleep(REST_MS)
    const rounds: number[] = []
    while (rounds.length < site.options.rounds) rounds.push(await percentOn(site, pair))
    await requireArmed()
    site.options.tell(
      `${names.length} projects: ${median(rounds).toFixed(1)} % of a core on both hosts together; no project: ${empty.toFixed(1)} %`,
    )
  },
}

/** Measures for one round, tells the share of each process, and returns their sum in percent of a core. */
async function percentOn({ options }: ProjectSite, hosts: readonly Host[]): Promise<number> {
  const measure = async (host: Host): Promise<number> => {
    const [before, fromMs] = [await ticksOn(host), performance.now()]
    await sleep(ROUND_MS)
    const [after, toMs] = [await ticksOn(host), performance.now()]
    const shares = [...after].map(([name, ticks]) => ({
      name,
      percent: (100 * TICK_MS * (ticks - (before.get(name) ?? 0))) / (toMs - fromMs),
    }))
    options.tell(
      `${host.name}: ${shares.map(({ name, percent }) => `${name} ${percent.toFixed(1)} %`).join(', ')}`,
    )
    return shares.reduce((sum, { percent }) => sum + percent, 0)
  }
  return (await Promise.all(hosts.map(measure))).reduce((sum, percent) => sum + percent)
}

async function ticksOn(host: Host): Promise<Map<string, number>> {
  const ticks = new Map<string, number>()
  for (const line of (await host.must(LIST)).split('\n')) {
    const [count, program, argument = ''] = line.split(' ')
    const name = program === 'constellation' ? argument.replace('__', '') : program
    if (name) ticks.set(name, (ticks.get(name) ?? 0) + Number(count))
  }
  return ticks
}
