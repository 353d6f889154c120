/* A move of much data changes no byte, and takes little memory. */

import type { Host } from '../../real/hosts/host.ts'
import { until } from '../../until.ts'
import { nowMs } from '../machines/visitor.ts'
import type { Scene } from '../scenes.ts'
import { forgetPeak, memory } from './agents.ts'
import type { ProjectSite } from './site.ts'
import { demand, detail, fingerprint, inVault, runsOn, startByCompose } from './vault.ts'

const EXTRA_MEGABYTES_MAX = 100

/** Of the data as plain Compose has had them. */
let original = ''

export const DATA: readonly Scene<ProjectSite>[] = [
  {
    what: 'a project of plain Compose is adopted with its data, and moves with them',
    isShort: true,
    async play(site) {
      const [n1, n2] = site.lab.hosts
      const [megabytes, files] = site.options.isShort ? [20, 100] : [site.scaled(1000), site.scaled(50_000)]
      await startByCompose(site, n2, megabytes, files)
      original = await fingerprint(n2)
      await site.command('deploy ./vault', n2)
      await demandWhole(site, n2)
      const before = await Promise.all([n2, n1].map(forgetPeak))
      const from = nowMs()
      await move(site, n2, n1)
      const extra = await Promise.all(
        [n2, n1].map(async (host, at) => (await memory(host, 'VmHWM')) - (before[at] ?? 0)),
      )
      site.options.tell(
        `${megabytes} MB and ${files} files: moved and checked in ${Math.round((nowMs() - from) / 1000)} s; the agents' peak memory grew by ${extra[0]} MB (source) and ${extra[1]} MB (target)`,
      )
      if (Math.max(...extra) >= EXTRA_MEGABYTES_MAX) throw new Error('the move takes too much memory')
      // The short form has no time for the groups about backups.
      if (site.options.isShort) await backUpAndRestore(site, n1)
    },
  },
]

/** Moves it, and then deletes the old data as the user is told to. */
async function move(site: ProjectSite, from: Host, to: Host): Promise<void> {
  const witness = site.lab.hosts.find((host) => host !== from && host !== to) as Host
  const earlier = (await detail(witness)).outcomes.at(-1)?.of
  await site.command(`projects move vault ${to.name} --yes --detach`, witness)
  const ended = async () => {
    const { move, outcomes } = await detail(witness)
    const outcome = outcomes.at(-1)
    return move === null && outcome?.of !== earlier && outcome
  }
  const { result, text } = await until(ended, { within: 900_000, why: () => site.report() })
  if (result !== 'done') throw new Error(text)
  await demandWhole(site, to)
  const [listing] = /constellation projects data [\w-]+/.exec(text) ?? []
  if (listing === undefined) throw new Error(`nothing about the old data: ${text}`)
  await from.must(`${listing} --delete replaced --yes`)
}

async function backUpAndRestore(site: ProjectSite, host: Host): Promise<void> {
  const from = nowMs()
  await site.command('projects backup vault --to n3 --yes')
  await runsOn(site, host)
  await inVault(host, 'rm /db/big /files/name /anonymous/name /absolute/name; : >/single')
  await site.command('projects restore vault --yes')
  await demandWhole(site, host)
  site.options.tell(`backed up to a peer and restored in ${Math.round((nowMs() - from) / 1000)} s`)
}

/** It runs on this host with all its data, which have everything up to the last stop. */
async function demandWhole(site: ProjectSite, host: Host): Promise<void> {
  await runsOn(site, host)
  if ((await fingerprint(host)) !== original) throw new Error(`the data on ${host.name} differ`)
  demand(await inVault(host, 'cat /db/log'), /^(start\nstop\n)*start$/)
}
