/* `--confirm-writes`: turning it on and off, and the last writes before a power cut. */

import { setTimeout as sleep } from 'node:timers/promises'
import { until } from '../../until.ts'
import type { Project } from '../model.ts'
import { type ProjectOperation, when } from '../operation.ts'
import type { Play } from '../play.ts'
import type { Host } from '../rigs/rig.ts'
import { routedStandby, routedStores } from '../route.ts'
import { deploy, deployed, standbyFlags } from './projects.ts'

export const CONFIRM = {
  /** Gives `db` a route, and deploys with a standby that confirms its writes. */
  confirm: {
    weight: ({ hasStandby, confirms }) => (hasStandby ? when(!confirms, 6) : 1),
    draw(sketch) {
      Object.assign(deployed(sketch), { hasStandby: true, confirms: true })
      return []
    },
    run(play, project) {
      if (!play.cluster.canConfirm) return false
      play.edit(project, { isRouted: true })
      return deploy(play, project, `${standbyFlags(project, 'auto')} --confirm-writes --yes`)
    },
  },
  'no-confirm': {
    weight: ({ isDeployed, hasStandby, confirms = false }) => when(isDeployed && hasStandby && confirms, 2),
    draw(sketch) {
      deployed(sketch).confirms = false
      return []
    },
    run: (play, project) =>
      play.cluster.canConfirm && project.deployed !== null && deploy(play, project, '--no-confirm-writes'),
  },
  /** `writes a confirming|off`: a written sequence waits until the project is armed, with or without the option. */
  writes: {
    async run(play, project, wanted) {
      const isThere = async (): Promise<boolean> => {
        const standby = await sleep(500).then(() => routedStandby(play.watch, project))
        return standby?.state === 'armed' && (standby.writes?.state ?? 'off') === wanted
      }
      await until(isThere, { within: 120_000, why: `the writes of ${project.name} are ${wanted}` })
    },
  },
} satisfies Record<string, ProjectOperation>

/**
 * Writes to the projects that confirm on this host, pulls its cable, and writes again through its own Traefik. No copy can have the
 * second marker, so a holder that acknowledges it is always found out. Returns the projects that have acknowledged a write.
 */
export async function writeUntilCut(plays: readonly Play[], host: Host): Promise<Project[]> {
  const acknowledging = new Set<Project>()
  const writers: (() => Promise<void>)[] = []
  for (const { watch, model, projects, log } of plays) {
    const { mounted } = await watch.services()
    const here = mounted.filter((each) => each.host === host.name)
    for (const project of projects)
      for (const { store, dir } of await routedStores(watch, model, project, here))
        writers.push(async () => {
          const before = store.possible
          const isAcknowledged = await watch.writeByRoute(project, store, dir, host)
          log(`A marker of ${store.id} is ${isAcknowledged ? '' : 'not '}acknowledged on ${host.name}`)
          if (isAcknowledged) acknowledging.add(project)
          else model.allow(store, before)
        })
  }
  await Promise.all(writers.map((write) => write()))
  await host.pullCable()
  await Promise.all(writers.map((write) => write()))
  return [...acknowledging]
}
