/* The memory of idle hosts, as the kernel counts it for each process. */
import { deepEqual, ok } from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Host } from '../../real/hosts/host.ts'
import { median } from '../../real/thirty/table.ts'
import { makeImages } from '../machines/images.ts'
import type { ProjectSite } from '../projects/site.ts'
import { deployShop } from '../projects/visited.ts'
import type { Scene } from '../scenes.ts'
import { deploy, server } from '../split/busybox.ts'
import { Application } from '../standby/application.ts'
import { ON_THE_PAIR } from '../standby/gitea.ts'

const REST_MS = 60_000
const ROUND_MS = 6000
/** The private MiB of a host, as this group has measured them for release 0.6.0. The target is a fifth less. */
const EARLIER_MIB = { site: 65.4, helpers: 130.3 }
/** Prints a paragraph for each process: its name, its first argument, and its memory. Some may end meanwhile. */
const LIST = `for file in $(grep -lxE 'constellation|bash|.*MainThread|traefik|dockerd|containerd(-shim)?' /proc/[0-9]*/comm); do
  cd "\${file%/comm}" && echo $(basename "$(readlink exe)") $(cut -d '' -f 2 cmdline) && cat smaps_rollup || :; echo
done`

/** The memory of a process in MiB. Pages in the swap count too. */
interface Usage {
  /** For a process of Constellation, this is its role, such as `agent` or `guard`. */
  readonly name: string
  readonly isOurs: boolean
  readonly resident: number
  /** Anonymous pages, which the kernel cannot drop. */
  readonly private: number
  /** Shared pages are divided among their processes, so a sum counts them once. */
  readonly proportional: number
}

export const MEMORY: readonly Scene<ProjectSite>[] = [
  {
    what: 'an idle host with a routed site needs a fifth less private memory than with 0.6.0',
    async play(site) {
      await deployShop(site, 1)
      const hosts = await measure(site)
      requireLess(median(hosts.map(({ privateMib }) => privateMib)), EARLIER_MIB.site)
    },
  },
  {
    what: 'so does one with a guard, a pool helper and a network link',
    async play(site) {
      await makeImages(site.lab.hosts[0], 'busybox')
      using notes = new Application(site, 'notes')
      const stored = { services: { notes: server({ volumes: ['data:/data'] }) }, volumes: { data: {} } }
      await deploy(site, 'notes', stored, ON_THE_PAIR)
      await deploy(
        site,
        'pair',
        { services: { anna: server(), bert: server() } },
        '--on anna=n2 --on bert=n3',
      )
      await notes.armed()
      const [, holder] = await measure(site)
      ok(holder)
      // Only the host with the floating address has a watchdog.
      deepEqual(
        holder.ours.filter((name) => name !== 'watchdog'),
        ['agent', 'guard', 'link', 'pools'],
      )
      requireLess(holder.privateMib, EARLIER_MIB.helpers)
    },
  },
]

function requireLess(mib: number, earlierMib: number): void {
  ok(mib > 0 && mib <= 0.8 * earlierMib, `${mib.toFixed(1)} MiB are private, and were ${earlierMib} MiB`)
}

/** Lets the hosts rest, and tells the medians of the rounds. Returns our processes on each host, and their private memory. */
async function measure({ lab, options }: ProjectSite): Promise<{ ours: string[]; privateMib: number }[]> {
  const all = lab.hosts.map((host) => ({ host, rounds: [] as Usage[][] }))
  for (let round = 0; round < options.rounds; round++) {
    await sleep(round === 0 ? REST_MS : ROUND_MS)
    for (const { host, rounds } of all) rounds.push(await usageOn(host))
  }
  return all.map(({ host, rounds }) => {
    const namesOf = (isOurs: boolean): string[] =>
      [...new Set(rounds.flat().flatMap((each) => (each.isOurs === isOurs ? each.name : [])))].sort()
    const sums = (names: readonly string[], field: 'resident' | 'private' | 'proportional'): number[] =>
      rounds.map((round) =>
        round.reduce((sum, each) => sum + (names.includes(each.name) ? each[field] : 0), 0),
      )
    const shown = (values: readonly number[]): string => median(values).toFixed(1)
    const listed = (names: readonly string[]): string =>
      names
        .map((name) => `${name} ${shown(sums([name], 'private'))}/${shown(sums([name], 'resident'))}`)
        .join(', ')
    const ours = namesOf(true)
    const own = sums(ours, 'private')
    options.tell(
      `${host.name}: ${shown(own)} MiB private (${own.map(Math.round).join(', ')}), ${shown(sums(ours, 'proportional'))} MiB in all; ` +
        `private/resident: ${listed(ours)}; not counted: ${listed(namesOf(false))}`,
    )
    return { ours, privateMib: median(own) }
  })
}

async function usageOn(host: Host): Promise<Usage[]> {
  const paragraphs = (await host.must(LIST)).split(/\n\n+/).filter((text) => text.includes('Rss:'))
  return paragraphs.map((text) => {
    const [program = '', argument = ''] = text.split(/\s/)
    const mib = (field: string): number =>
      Number(new RegExp(`^${field}: +(\\d+)`, 'm').exec(text)?.[1]) / 1024
    const isWatchdog = program === 'bash' && argument === '--norc'
    const isOurs = program === 'constellation' || isWatchdog
    const role = isWatchdog ? 'watchdog' : argument.replace('__', '')
    return {
      name: isOurs ? role : program,
      isOurs,
      resident: mib('Rss') + mib('Swap'),
      private: mib('Anonymous') + mib('Swap'),
      proportional: mib('Pss') + mib('SwapPss'),
    }
  })
}
