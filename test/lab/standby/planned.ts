/* What a user asks for: moves, and the snapshots of an ordinary day. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Host } from '../../real/hosts/host.ts'
import { median } from '../../real/thirty/table.ts'
import type { ProjectSite } from '../projects/site.ts'
import { eventually, type Scene } from '../scenes.ts'
import { seconds } from './application.ts'
import { Gitea } from './gitea.ts'

const MOVE_MS_MAX = 15_000
const PAUSE_MS_MAX = 300

export const MOVES: Scene<ProjectSite> = {
  what: '`move`, `drain` and `reboot` switch a large Gitea over in less than 15 s, and lose nothing',
  async play(site) {
    using gitea = new Gitea(site)
    await gitea.start()
    await gitea.grow(site.scaled(2000))
    const digest = () => gitea.exec('server', 'cat /data/tmp.*/* | md5sum')
    const before = await digest()
    const ways: Record<string, (holder: Host, standby: Host) => Promise<unknown>> = {
      move: (_, standby) => site.command(`projects move ${gitea.name} ${standby.name} --yes`),
      drain: ({ name }) => site.command(`drain ${name}`).then(() => site.command(`uncordon ${name}`)),
      reboot: (holder) => reboot(site, holder),
    }
    for (const [way, act] of Object.entries(ways)) {
      const { holder, standby } = await gitea.armed()
      const { gapMs } = await gitea.losesNothing(`${way} from ${holder.name}`, () =>
        sleep(8000).then(() => act(holder, standby)),
      )
      if ((await gitea.armed()).holder !== standby) throw new Error(`${way} has not switched over`)
      await gitea.tellOwnStart(standby)
      if (gapMs >= MOVE_MS_MAX) site.missedTimes.push(`Gitea was down ${seconds(gapMs)} for ${way}`)
    }
    if ((await digest()) !== before) throw new Error('the files have changed')
  },
}

async function reboot(site: ProjectSite, host: Host): Promise<void> {
  const boot = await host.booted()
  // The shutdown may end the command.
  const { out, err } = await host.run('constellation reboot')
  await eventually(`${host.name} reboots`, async () => {
    if ((await host.booted()) === boot) throw new Error(out + err)
  })
  await site.voters()
}

export const PAUSES: Scene<ProjectSite> = {
  what: 'snapshots pause a small and a large Gitea for less than 0.3 s, and fail no request',
  async play(site) {
    using gitea = new Gitea(site)
    await gitea.start()
    let grownMegabytes = 0
    for (const megabytes of [200, site.scaled(2000)]) {
      await gitea.grow(megabytes - grownMegabytes)
      grownMegabytes = megabytes
      const size = `${megabytes} MB`
      const pauses: number[] = []
      const { failures } = await gitea.losesNothing(size, async () => {
        while (pauses.length < 4 * site.options.rounds) {
          await gitea.armed()
          pauses.push((await gitea.shown())?.pauseMs ?? Number.POSITIVE_INFINITY)
        }
      })
      const [usual, longest] = [Math.round(median(pauses)), Math.round(Math.max(...pauses))]
      site.options.tell(`${size}: ${pauses.length} pauses, ${usual} ms at the median, at most ${longest} ms`)
      if (failures.length > 0) throw new Error(`requests have failed: ${failures.join('; ')}`)
      if (usual >= PAUSE_MS_MAX) site.missedTimes.push(`a snapshot pauses Gitea for ${usual} ms`)
    }
  },
}
