/* The death of an agent or a host in the middle of a change, at the moment when that host renames data. */

import { globSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import { folderOf } from '../compose.ts'
import type { Project } from '../model.ts'
import { onHost, PROJECTS_DIR } from '../observe.ts'
import type { HostOperation } from '../operation.ts'
import type { Effect, Play } from '../play.ts'
import type { Host } from '../rigs/rig.ts'
import { newestBackup } from './backups.ts'
import { afterReturn, allowTakeover, forEach } from './hosts.ts'
import { buildImage, holderOf, otherHost, standbyFlags } from './projects.ts'

/** If no renaming begins within this time, the crash comes anyway. */
const RENAMING_MS_MAX = 45_000
/** With a helper that is ready, a renaming takes only a few milliseconds. */
const LOOK_MS = 2

export const CRASHES = {
  /**
   * `crash n1 kill|cut MILLISECONDS move|restore|convert`: the first project of each sequence begins that change, or else a move to or
   * from the host. The agent gets SIGKILL, or the host loses its power, that long after the first renaming has begun there.
   */
  crash: {
    weight: 5,
    draw: (dice) => [
      dice.pick(['kill', 'cut']),
      dice.pick(['0', '20', '200', '1000']),
      dice.pick(['move', 'restore', 'convert']),
    ],
    async run(cluster, plays, host, how, delayMs, what) {
      await forEach(plays, (play, project) => allowTakeover(play, project, host))
      const crashed = Promise.withResolvers<void>()
      const lanes = plays.map((play) => {
        const begun = Promise.withResolvers<boolean>()
        const interruption = (): Promise<void> => {
          begun.resolve(true)
          return crashed.promise
        }
        const ended = begin(play, host, what, interruption).finally(() => begun.resolve(false))
        // The error is thrown after the crash.
        ended.catch(() => {})
        return { begun: begun.promise, ended }
      })
      if ((await Promise.all(lanes.map(({ begun }) => begun))).includes(true)) await untilRenaming(host)
      await sleep(Number(delayMs))
      const under = unfinishedRenamings(host).join(', ') || 'none'
      if (how === 'cut') await host.cutPower()
      else await host.must('systemctl kill --kill-who=main --signal=KILL constellation')
      for (const play of plays) play.log(`Unfinished renamings on ${host.name} at the crash: ${under}`)
      await cluster.whole()
      crashed.resolve()
      await Promise.all(lanes.map(({ ended }) => ended))
      await afterReturn(cluster, plays)
    },
  },
} satisfies Record<string, HostOperation>

async function begin(
  play: Play,
  host: Host,
  what: string,
  interruption: Effect['interruption'],
): Promise<unknown> {
  const project = play.projects.find(({ deployed, mustRun }) => deployed !== null && mustRun)
  if (project === undefined) return
  const [words, effect] = await changeOf(play, project, host, what)
  return play.change(project, `${words} --detach`, { ...effect, interruption })
}

async function changeOf(play: Play, project: Project, host: Host, what: string): Promise<[string, Effect]> {
  const { name, file, deployed, desk } = project
  if ((await holderOf(play, project)) !== host.name) return [`projects move ${name} ${host.name}`, {}]
  const backup = await newestBackup(play, project)
  if (what === 'restore' && backup?.dumped.length === 0) return [`projects restore ${name} --yes`, backup]
  if (what !== 'convert' || !isDeepStrictEqual(file, deployed))
    return [`projects move ${name} ${await otherHost(play, project, '1')}`, {}]
  await buildImage(play, project, desk)
  const hasStandby = (await play.watch.detail(project))?.standby !== undefined
  return [
    `deploy ${folderOf(project)} ${hasStandby ? '--no-standby' : standbyFlags(project, 'auto')}`,
    { spec: file },
  ]
}

async function untilRenaming(host: Host): Promise<void> {
  const endMs = Date.now() + RENAMING_MS_MAX
  while (unfinishedRenamings(host).length === 0 && Date.now() < endMs) await sleep(LOOK_MS)
}

/** Returns the marks of the renamings that have begun and not ended. They only time the crash, and no rule looks at them. */
function unfinishedRenamings(host: Host): string[] {
  const marks = globSync('*/{kept,renamed}-*', { cwd: onHost(host, `${PROJECTS_DIR}/.marks`) })
  return marks.filter((mark) => !marks.includes(mark.replace('/kept-', '/renamed-')))
}
