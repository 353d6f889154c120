/* What a user asks for: moves, conversions and restores, and the snapshots of an ordinary day. */
import { setTimeout as sleep } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import type { Host } from '../../real/hosts/host.ts'
import { median } from '../../real/thirty/table.ts'
import type { GiteaWrite } from '../gitea/writer.ts'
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

export const CONVERSION: Scene<ProjectSite> = {
  what: 'a running Gitea is converted, keeps its old volumes, moves, and goes back with `--no-standby`',
  async play(site) {
    const [, n2] = site.lab.hosts
    using gitea = new Gitea(site)
    await gitea.start('--on n2')
    await gitea.exec('cache', 'echo kept >/data/note')
    await gitea.losesNothing('without a standby', () => sleep(10_000))
    const volumes = await n2.must('docker volume ls -q | xargs')
    await gitea.losesNothing('--standby', () => gitea.deploy('--standby-on n3').then(() => gitea.armed()))
    await n2.must(`docker volume inspect ${volumes}`)
    await n2.must(`test -s /var/lib/docker/volumes/${gitea.name}_database_replaced_*/_data/PG_VERSION`)
    for (const host of ['n3', 'n2'])
      await gitea.losesNothing(`move to ${host}`, () =>
        site.command(`projects move ${gitea.name} ${host} --yes`),
      )
    // The old volumes on n2 are stale by now.
    await gitea.losesNothing('--no-standby', () => gitea.deploy('--no-standby'))
    if ((await gitea.shown()) !== null) throw new Error('the project still has a standby')
    await gitea.exec('cache', 'grep kept /data/note')
    await site.well()
  },
}

export const HISTORY: Scene<ProjectSite> = {
  what: '`restore` goes back and forth in time, and `rollback --with-data` undoes a bad migration',
  async play(site) {
    using gitea = new Gitea(site)
    await gitea.start()
    const { writer, name } = gitea
    const write = async (): Promise<GiteaWrite[]> => {
      for (const kind of ['issue', 'attachment', 'commit'] as const) await writer.write(kind)
      return writer.writes.slice(-3)
    }
    const undoes = async (command: string, expected: readonly GiteaWrite[]): Promise<void> => {
      await site.command(`projects ${command} --yes`)
      const lost = await gitea.verify()
      if (!isDeepStrictEqual(lost, expected))
        throw new Error(`"${command}" has undone ${JSON.stringify(lost)}`)
      await gitea.armed()
    }
    await write()
    await gitea.deploy('', true)
    const time = new Date().toISOString()
    await sleep(1000)
    const later = await write()
    await undoes(`restore ${name} --at ${time}`, later)
    const [replaced] = await gitea.snapshots('replaced')
    writer.writes.push(...later)
    await undoes(`restore ${name} --snapshot ${replaced}`, [])

    await write()
    await gitea.deploy('', true)
    const migrated = await write()
    await gitea.query('drop table issue')
    await undoes(`rollback ${name} --with-data`, migrated)
    if ((await gitea.exec('server', 'echo $RELEASE')) !== '1') throw new Error('the new version still runs')
  },
}
