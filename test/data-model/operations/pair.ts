/* One of two hosts dies, the user takes over with one command, and the host returns. */

import { setTimeout as sleep } from 'node:timers/promises'
import { until } from '../../until.ts'
import { mountsOf } from '../model.ts'
import { markerFile, pathsBelow } from '../observe.ts'
import type { HostOperation } from '../operation.ts'
import { violation } from '../oracle.ts'
import type { Host } from '../rigs/rig.ts'
import { afterReturn, LOSS_SLACK_MS, untilMissed } from './hosts.ts'
import { type Pool, readyPoolsOn, standbyNow, unsentOf } from './pools.ts'

const RETURN_MS_MAX = 120_000

export const PAIR = {
  /** `lose n1 [must]`: the host loses its cable, writes markers that it cannot send, and loses its power. */
  lose: {
    weight: 12,
    clusterSize: 2,
    async run(cluster, plays, host, mark) {
      const [survivor] = cluster.hosts.filter((other) => other !== host)
      const ran = plays.flatMap(({ projects }) => projects.filter(({ mustRun }) => mustRun))
      const held = await readyPoolsOn(host, plays, 'manual', mark)
      const askedMs = Date.now()
      await host.pullCable()
      cluster.cutOff = host.name
      const unsent = new Map<Pool, readonly string[]>()
      await Promise.all(plays.map((play) => play.check(play.projects)))
      for (const pool of held) unsent.set(pool, await newestMarkers(pool, host))
      await host.cutPower()
      cluster.cutOff = null
      for (const { play, project, standby } of held)
        play.model.allowLossSince(project, askedMs - (standby.ageMs ?? askedMs) - LOSS_SLACK_MS)
      await untilMissed(survivor, host)
      for (const pool of held) {
        const { play, project, name } = pool
        project.mustRun = false
        const { isDone } = await play.change(project, `projects takeover ${project.name} --yes`)
        if ((await standbyNow(pool, survivor))?.holder !== survivor.name) unsent.delete(pool)
        if (!isDone)
          play.report(
            violation('takeover', 'failed', `one command has not brought ${name} to ${survivor.name}`),
          )
      }
      for (const project of ran) project.mustRun = false
      await Promise.all(plays.map((play) => play.check(play.projects)))
      await cluster.whole()
      await Promise.all(unsent.entries().map(([pool, files]) => requireSetAside(pool, host, files)))
      await afterReturn(cluster, plays, ran)
    },
  },
} satisfies Record<string, HostOperation>

/** Returns the file names of the markers that the services of a pool have just written on its holder. */
async function newestMarkers({ play, project, name }: Pool, host: Host): Promise<string[]> {
  const { mounted } = await play.watch.services()
  const written = mountsOf(project).flatMap(({ store, isDisposable, isReadOnly }) =>
    isDisposable || isReadOnly ? [] : store,
  )
  return mounted
    .filter(
      (each) =>
        each.project === project.name &&
        each.host === host.name &&
        each.isInGroup === (name !== project.name),
    )
    .filter(({ store, markers }) => written.includes(store) && markers !== '')
    .map(({ markers }) => markerFile(play.prefix, Number(markers.split(' ').at(-1))))
}

/** The former holder must become the standby, and keep these markers in a snapshot of unsent writes. */
async function requireSetAside(pool: Pool, host: Host, files: readonly string[]): Promise<void> {
  const isSetAside = async (): Promise<boolean> => {
    await sleep(1000)
    const folders = await unsentOf(pool)
    const found = folders.flatMap((folder) => [...pathsBelow(host, folder)])
    return (
      files.every((file) => found.some((path) => path.endsWith(`/${file}`))) &&
      (await standbyNow(pool, host))?.node === host.name
    )
  }
  pool.play.log(`${host.name} must set aside: ${files.join(' ')}`)
  await until(isSetAside, { within: RETURN_MS_MAX }).catch(() =>
    pool.play.report(
      violation(
        'takeover',
        'unsent',
        `${host.name} is not the standby of ${pool.name} with the unsent ${files.join(' ')}`,
      ),
    ),
  )
}
