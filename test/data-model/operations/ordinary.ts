/* The ordinary life of a host. Each operation first writes markers, which no standby has yet, and those must survive. */

import { setTimeout as sleep } from 'node:timers/promises'
import { until } from '../../until.ts'
import type { HostOperation } from '../operation.ts'
import { violation } from '../oracle.ts'
import type { Play } from '../play.ts'
import { afterReturn, allowTakeover, forEach } from './hosts.ts'
import { poolsOf, readyPoolsOn, standbyNow } from './pools.ts'

/** A shutdown may take five minutes. */
const REBOOT_MS_MAX = 420_000
/** A holder whose Docker is busy counts its time more slowly. */
const LETTING_GO_MS_MAX = 300_000
const LOOK_MS = 2000
const SICKNESSES = {
  hang: {
    begin: 'kill -STOP $(systemctl show docker --value --property=MainPID)',
    end: 'kill -CONT $(systemctl show docker --value --property=MainPID)',
  },
  stop: { begin: 'systemctl stop docker.socket docker', end: 'systemctl start docker' },
}

export const ORDINARY = {
  /** `reboot n1`: `systemctl reboot`. */
  reboot: {
    weight: 3,
    async run(cluster, plays, host) {
      const boot = await host.booted()
      await checkAndWrite(plays)
      await host.run('systemctl reboot')
      await until(async () => (await sleep(LOOK_MS).then(() => host.booted())) !== boot, {
        within: REBOOT_MS_MAX,
        why: `${host.name} reboots`,
      })
      await afterReturn(cluster, plays)
    },
  },
  /** `poweroff n1`: `systemctl poweroff`. The projects that run meanwhile write markers before the host returns. */
  poweroff: {
    weight: 2,
    async run(cluster, plays, host) {
      await checkAndWrite(plays)
      const ran = plays.flatMap(({ projects }) => projects.filter(({ mustRun }) => mustRun))
      await host.powerOff()
      for (const project of ran) project.mustRun = false
      await checkAndWrite(plays)
      await afterReturn(cluster, plays, ran)
    },
  },
  /** `all-off n1 up|down SECONDS [cut]`: all hosts shut down at once, or lose their power. That host boots first, and the others follow by name, with this pause. */
  'all-off': {
    weight: 2,
    draw: (dice) => [
      dice.pick(['up', 'down']),
      dice.pick(['0', '10', '40']),
      ...(dice.chance(0.5) ? ['cut'] : []),
    ],
    async run(cluster, plays, first, order, seconds, how) {
      const others = cluster.hosts.filter((host) => host !== first)
      await checkAndWrite(plays)
      await Promise.all(cluster.hosts.map((host) => (how === 'cut' ? host.cutPower() : host.powerOff())))
      await first.boot()
      for (const host of order === 'down' ? others.reverse() : others) {
        await sleep(1000 * Number(seconds))
        await host.boot()
      }
      await afterReturn(cluster, plays)
    },
  },
  /** `restart-docker n1`: it must move nothing. */
  'restart-docker': {
    weight: 2,
    async run(cluster, plays, host) {
      const pools = await poolsOf(plays)
      await checkAndWrite(plays)
      await host.must('systemctl reset-failed; systemctl restart docker')
      await afterReturn(cluster, plays)
      await checkAndWrite(plays)
      for (const pool of pools)
        if ((await standbyNow(pool, host))?.epoch !== pool.standby.epoch)
          pool.play.report(violation('takeover', 'needless', `a restart of Docker has moved ${pool.name}`))
    },
  },
  /** `sick n1 hang|stop [must]`: Docker hangs or stays stopped until the armed projects have left. Only `stop` on real hosts may lose the last markers. */
  sick: {
    weight: 1.5,
    clusterSize: 3,
    draw: (dice) => [dice.pick(['hang', 'hang', 'stop'])],
    async run(cluster, plays, host, how, mark) {
      const { begin, end } = SICKNESSES[how as keyof typeof SICKNESSES]
      const [witness] = cluster.hosts.filter((other) => other !== host)
      const armed = await readyPoolsOn(host, plays, 'armed', mark)
      if (armed.length === 0) return false
      await checkAndWrite(plays)
      if (how === 'stop' && !cluster.rig.isInstant)
        await forEach(plays, (play, project) => allowTakeover(play, project, host))
      await host.must(begin)
      const endMs = Date.now() + LETTING_GO_MS_MAX
      for (const pool of armed) {
        const isKept = async (): Promise<boolean> => (await standbyNow(pool, witness))?.holder === host.name
        while (Date.now() < endMs && (await isKept())) await sleep(LOOK_MS)
        if (!(await isKept())) continue
        await pool.play.shell(witness, 'constellation status')
        pool.play.report(violation('takeover', 'kept', `${host.name} is sick, and keeps ${pool.name}`))
      }
      await host.must(end)
      await afterReturn(cluster, plays)
    },
  },
} satisfies Record<string, HostOperation>

/** Judges all sequences, and then has all their services write at the same moment. */
export async function checkAndWrite(plays: readonly Play[]): Promise<void> {
  await Promise.all(plays.map((play) => play.check([])))
  await Promise.all(plays.map((play) => play.check(play.projects)))
}
