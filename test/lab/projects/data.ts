/* A project with local data never starts without them, and a move loses none. */

import { setTimeout as sleep } from 'node:timers/promises'
import type { Host } from '../../real/hosts/host.ts'
import { until } from '../../until.ts'
import { nowMs } from '../machines/visitor.ts'
import { eventually, type Scene } from '../scenes.ts'
import { endNotifications, forgetPeak, killAgent, memory, receiveNotifications } from './agents.ts'
import { deleteUnproved } from './old-data.ts'
import type { ProjectSite } from './site.ts'
import { demand, detail, fingerprint, inVault, runsOn, startByCompose } from './vault.ts'

const STEPS = ['preparing', 'copying while it runs', 'stopping', 'copying', 'comparing', 'starting']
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
      await move(site, n2, n1, null)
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
  {
    what: 'the target of a move is killed at each step',
    async play(site) {
      const [n1, , n3] = site.lab.hosts
      await move(site, n1, n3, n3)
    },
  },
  {
    what: 'the source of a move is killed at each step',
    async play(site) {
      const [, n2, n3] = site.lab.hosts
      await move(site, n3, n2, n3)
    },
  },
  {
    what: 'its host dies: nothing starts elsewhere, and the notification says what can be done',
    async play(site) {
      const [n1, n2] = site.lab.hosts
      const received = await receiveNotifications(site, n1)
      await n2.cutPower()
      const told = async () => {
        const running = await site.running('vault')
        if (Object.keys(running).length > 0) return `it runs on ${Object.keys(running)}`
        const text = await received()
        return /vault/.test(text) ? text : sleep(1000, null)
      }
      const text = await until(told, { within: 180_000, why: received })
      demand(text, /nothing starts elsewhere/)
      demand(text, /Bring n2 back.*constellation projects move vault n\d --empty/)
      await endNotifications(n1)
      await site.mend()
      await runsOn(site, n2)
      // The power cut has left a start without its stop.
      await inVault(n2, 'echo start >/db/log')
      await demandWhole(site, n2)
    },
  },
  {
    what: 'remove keeps the data, and a new deploy from another host finds them',
    async play(site) {
      const [n1, n2] = site.lab.hosts
      await site.command('projects remove vault --yes')
      await site.write('vault', { 'compose.yaml': await n2.must('cat /home/admin/vault/compose.yaml') }, n1)
      await site.command('deploy ./vault', n1)
      await demandWhole(site, n2)
    },
  },
  {
    what: 'a snapshot from before a move leaves it running on the newer data',
    async play(site) {
      const [, , n3] = site.lab.hosts
      await site.command('snapshot save /tmp/before.snap')
      await site.command('projects move vault n3 --yes --detach')
      await runsOn(site, n3)
      demand(await site.command('snapshot restore /tmp/before.snap'), /because of a move: "vault"/)
      await demandWhole(site, n3)
    },
  },
  {
    what: 'after `remove`, that snapshot does not start it on the old data, and the remedy works',
    async play(site) {
      const [, n2, n3] = site.lab.hosts
      await site.command('projects remove vault --yes')
      await site.command('snapshot restore /tmp/before.snap')
      const text = await refusal(site, n2)
      const [remedy] = /(?<=sudo constellation )projects move vault n3 --existing/.exec(text) ?? []
      if (remedy === undefined) throw new Error(`no remedy: ${text}`)
      await site.command(`${remedy} --yes`)
      await demandWhole(site, n3)
    },
  },
  {
    what: 'without its volume it does not start, until the user chooses to begin empty',
    async play(site) {
      const [, , n3] = site.lab.hosts
      const volumes = "docker volume ls -q -f 'name=^vault_db$'"
      await site.command('projects stop vault')
      await site.deleteVolumes(n3, `$(${volumes})`)
      await site.command('projects start vault --detach')
      demand(await refusal(site, n3), /"vault_db" is missing on n3/)
      demand(await n3.must(volumes), /^$/)
      await site.command('projects move vault n3 --empty --yes')
      await runsOn(site, n3)
      demand(await inVault(n3, 'ls /db /files'), /^\/db:\nlog\n\n\/files:$/)
    },
  },
]

/** Moves it while the agent of `victim` is killed once in each step. Then deletes the old data as the user is told to. */
async function move(site: ProjectSite, from: Host, to: Host, victim: Host | null): Promise<void> {
  const witness = site.lab.hosts.find((host) => host !== from && host !== to) as Host
  const killedIn: string[] = []
  const earlier = (await detail(witness)).outcomes.at(-1)?.of
  await site.command(`projects move vault ${to.name} --yes --detach`, witness)
  const ended = async () => {
    const { move, outcomes } = await detail(witness)
    const outcome = outcomes.at(-1)
    if (move === null) return outcome?.of !== earlier && outcome
    const isCopying = move.step === 'copying'
    const part = isCopying ? /^comparing/ : /^copying while it runs(?=: )/
    const step = part.exec(move.text)?.[0] ?? move.step
    if (victim === null || killedIn.includes(step) || (isCopying && move.bytes === 0)) return null
    await killAgent(victim)
    killedIn.push(step)
    return null
  }
  const { result, text } = await until(ended, { within: 900_000, why: () => site.report() })
  if (result !== 'done') throw new Error(text)
  if (victim !== null && killedIn.length < STEPS.length) throw new Error(`it was killed only in ${killedIn}`)
  await demandWhole(site, to)
  const [listing] = /constellation projects data [\w-]+/.exec(text) ?? []
  if (listing === undefined) throw new Error(`nothing about the old data: ${text}`)
  await from.must(`${listing} --delete replaced --yes`)
  // A source whose agent was killed during the move has no proof.
  if (victim === from) await deleteUnproved(from, listing)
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

/** Waits until a host refuses to start and nothing runs. Answers what it says. */
function refusal(site: ProjectSite, host: Host): Promise<string> {
  return eventually(`${host.name} refuses`, async () => {
    const { copies } = await detail(host)
    const copy = copies.find(({ node, state }) => node === host.name && state === 'no-data')
    const running = Object.keys(await site.running('vault'))
    if (copy === undefined || running.length > 0) throw new Error(JSON.stringify({ copies, running }))
    return copy.text
  })
}
