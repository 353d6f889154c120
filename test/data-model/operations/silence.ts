/* The agent of a holder freezes, and its guard keeps the leases (once.md, "While the agent is away"). */

import { setTimeout as sleep } from 'node:timers/promises'
import type { HostOperation } from '../operation.ts'
import { violation } from '../oracle.ts'
import { afterReturn, takeoverLosses, untilMissed } from './hosts.ts'
import { checkAndWrite } from './ordinary.ts'
import { readyPoolsOn, standbyNow } from './pools.ts'

/** Without the guard's renewals, the standby would have taken over by then. */
const SILENT_MS = 20_000
const signal = (name: string): string => `systemctl kill --kill-who=main --signal=${name} constellation`

export const SILENCE = {
  /** `silent n1 back|cut [must]`: the services write on beside a frozen agent. Then systemd replaces the agent, or the host loses its power. */
  silent: {
    weight: 2,
    clusterSize: 3,
    draw: (dice) => [dice.pick(['back', 'cut'])],
    async run(cluster, plays, host, then, mark) {
      const [witness] = cluster.hosts.filter((other) => other !== host)
      const armed = await readyPoolsOn(host, plays, 'armed', mark)
      if (armed.length === 0) return false
      await checkAndWrite(plays)
      const losses = await Promise.all(
        plays.flatMap((play) => play.projects.map((project) => takeoverLosses(play, project, host))),
      )
      await host.must(signal('STOP'))
      await sleep(SILENT_MS)
      for (const { watch, projects } of plays) {
        const here = (await watch.services()).mounted.filter((each) => each.host === host.name)
        await watch.writeThroughMounts(here, projects)
      }
      if (then === 'cut') {
        for (const allow of losses.flat()) allow()
        await host.cutPower()
        await untilMissed(witness, host)
        await sleep(SILENT_MS)
      } else await host.must(signal('KILL'))
      await afterReturn(cluster, plays)
      for (const pool of armed) {
        const hasMoved = (await standbyNow(pool, witness))?.epoch !== pool.standby.epoch
        if (hasMoved && then === 'back')
          pool.play.report(violation('takeover', 'needless', `a frozen agent has moved ${pool.name}`))
        else if (!hasMoved && then === 'cut')
          pool.play.report(violation('takeover', 'kept', `${host.name} was off, and has kept ${pool.name}`))
      }
    },
  },
} satisfies Record<string, HostOperation>
