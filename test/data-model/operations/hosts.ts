/* What happens to a whole host. */

import { statfsSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { OWN_LEVEL } from '../../../agent/cluster/levels/table.ts'
import type { WhatIfAnswer } from '../../../agent/features/what-if/answers.ts'
import { readOrEmpty } from '../../../runtime/read.ts'
import { until } from '../../until.ts'
import type { Cluster } from '../cluster.ts'
import type { Find } from '../ledger.ts'
import { mountsOf, type Project } from '../model.ts'
import { api, onHost } from '../observe.ts'
import type { HostOperation } from '../operation.ts'
import type { Play, Result } from '../play.ts'
import type { Host } from '../rigs/rig.ts'
import { newestBackup } from './backups.ts'
import { writeUntilCut } from './confirm.ts'
import { restoreApart, reunite } from './separation.ts'

/** By then a standby must have noticed that it lacks an image or a port (standby.md, "Checks on the standby"). */
const NOTICE_MS = 10_000
/** The cut comes a moment after the forecast, and so it meets another phase of the copying. */
export const LOSS_SLACK_MS = 6_000
const RECOVERIES_MAX = 8
const RECOVERY_PAUSE_MS = 10_000
export const DROP_INS = '/etc/systemd/system/constellation.service.d'
export const META = 'CONSTELLATION_NODE_META'
const FILLER = '/srv/filler'

export const HOSTS = {
  /** `cut n1 wait|recover [must]`: a power cut. With `recover`, the user brings up elsewhere what stays down, before the host returns. */
  cut: {
    weight: 4,
    clusterSize: 3,
    draw: (dice) => [dice.pick(['wait', 'recover', 'recover'])],
    async run(cluster, plays, host, then, mark) {
      await untilNoticed(cluster)
      const [witness] = cluster.hosts.filter((other) => other !== host)
      const ran = plays.flatMap(({ projects }) => projects.filter(({ mustRun }) => mustRun))
      const { out } = await witness.run(`constellation what-if ${host.name} --json`)
      const forecast = (JSON.parse(out) as WhatIfAnswer).scenarios.flatMap(({ consequences }) => consequences)
      await forEach(plays, async (play, project) => {
        const own = forecast.filter(
          ({ kind, name }) => kind === 'project' && name?.split('/')[0] === project.name,
        )
        play.log(`what-if ${host.name} says of ${project.name}: ${JSON.stringify(own)}`)
        const claimedMs = 1000 * Math.max(0, ...own.map(({ lostSeconds = 0 }) => lostSeconds))
        await allowTakeover(
          play,
          project,
          host,
          own.some(({ outcome }) => outcome === 'moves') ? claimedMs : undefined,
        )
        if (own.some(({ outcome }) => ['down', 'unknown', 'already-down'].includes(outcome)))
          project.mustRun = false
      })
      const written = await writeUntilCut(plays, host)
      if (mark === 'must' && !written.some(({ mustRun }) => mustRun))
        throw new Error(`${host.name} has no project that acknowledges a write and would be taken over`)
      await host.cutPower()
      await untilMissed(witness, host)
      await Promise.all(
        plays.map(async (play) => {
          await play.check(play.projects, { 4: 'what-if' })
          if (then !== 'recover') return
          for (const project of play.projects)
            if (!project.mustRun && ran.includes(project)) await recoverPatiently(play, project, host)
          await play.check(play.projects)
        }),
      )
      await afterReturn(cluster, plays, ran)
    },
  },
  /** `absent n1`: the agent hands its armed projects over, and stays stopped for a while. Containers without a lease run on. */
  absent: {
    weight: 1.5,
    async run(cluster, plays, host) {
      await restartAgent(cluster, plays, host, () => host.must('systemctl stop constellation; sleep 45'))
      await afterReturn(cluster, plays)
    },
  },
  /** `prune n1 volumes|system|all [everywhere]`: `docker volume prune`, `docker system prune --volumes`, or that with all unused images. */
  prune: {
    weight: 5,
    draw: (dice) => [
      dice.pick(['volumes', 'volumes', 'system', 'all']),
      ...(dice.chance(0.6) ? ['everywhere'] : []),
    ],
    async run(cluster, plays, first, what, where) {
      const hosts = where === 'everywhere' ? cluster.hosts : [first]
      const words =
        { volumes: 'volume prune -f', system: 'system prune -f --volumes' }[what] ??
        'system prune -af --volumes'
      for (const play of plays) await allowPrune(play, hosts, what)
      for (const host of hosts) {
        const { out, err } = await host.run(`docker ${words}`)
        for (const play of plays) play.log(`${host.name}$ docker ${words}\n${out}${err}`)
        if (what === 'all') cluster.disturbedMs = Date.now()
      }
    },
  },
  /** The host stays drained until the next operation on a host. */
  drain: {
    weight: 2,
    async run(cluster, plays, host) {
      cluster.drained = host.name
      const { out, err } = await host.run(`constellation drain ${host.name} --timeout 100`)
      for (const play of plays) play.log(`${host.name}$ constellation drain\n${out}${err}`)
      await forEach(plays, (play, project) => play.watch.atRest(project))
    },
    async end(cluster, _, host) {
      await host.must(`constellation uncordon ${host.name}`)
      cluster.drained = null
    },
  },
  /** `fill n1 MEGABYTES`: leaves only that much room on the disk with the pools, the folders and the backups. */
  fill: {
    weight: 1.5,
    draw: (dice) => [dice.pick(['0', '200'])],
    async run(cluster, _, host, megabytes) {
      cluster.hasFullDisk = true
      const { bfree, bsize } = statfsSync(onHost(host, '/srv'))
      await host.run(
        `touch ${FILLER}; fallocate --length ${bfree * bsize - 1e6 * Number(megabytes)} ${FILLER}`,
      )
    },
    async end(cluster, _, host) {
      await host.must(`rm -f ${FILLER}`)
      cluster.hasFullDisk = false
    },
  },
  /** `clock n1 +30d`: the agent's clock is wrong until the next operation on a host. */
  clock: {
    weight: 2,
    draw: (dice) => [dice.pick(['+30d', '+30d', '-2d'])],
    async run(cluster, plays, host, offset) {
      cluster.hadWrongClock = true
      cluster.hasSlowClock = offset.startsWith('-')
      await restartAgent(cluster, plays, host, () => cluster.rig.setClock(host, Number.parseInt(offset, 10)))
    },
    async end(cluster, plays, host) {
      await restartAgent(cluster, plays, host, () => cluster.rig.setClock(host, 0))
      cluster.hasSlowClock = false
    },
  },
  /** `zone n1 attic|cellar`: the host is in that zone from now on. */
  zone: {
    weight: 2,
    draw: (dice) => [dice.pick(['attic', 'cellar'])],
    run: (cluster, plays, host, zone) => setVariable(cluster, plays, host, META, `zone=${zone}`),
  },
  /** `older n1`: until the next operation on a host, the agent says that it has the level of the release before. */
  older: {
    weight: 2,
    async run(cluster, plays, host) {
      // A cluster that has risen to the newest level keeps an older agent out.
      const level = readOrEmpty(onHost(host, '/var/lib/constellation/level.json')).match(/\d+/)?.[0]
      if (!cluster.rig.hasLevels || Number(level) === OWN_LEVEL) return false
      return setVariable(cluster, plays, host, 'SIMULATED_LEVEL', String(OWN_LEVEL - 1))
    },
    end: (cluster, plays, host) => setVariable(cluster, plays, host, 'SIMULATED_LEVEL', ''),
  },
} satisfies Record<string, HostOperation>

export async function forEach(
  plays: readonly Play[],
  action: (play: Play, project: Project) => Promise<unknown>,
): Promise<void> {
  await Promise.all(plays.flatMap((play) => play.projects.map((project) => action(play, project))))
}

/** Gives each standby the time to notice that it has lost an image or a port. */
export function untilNoticed({ disturbedMs }: Cluster): Promise<void> {
  return sleep(Math.max(0, disturbedMs + NOTICE_MS - Date.now()))
}

/** Waits until one host no longer counts the other as alive. */
export async function untilMissed(witness: Host, host: Host): Promise<void> {
  const isLost = async (): Promise<boolean> =>
    (await api<{ name: string; status: string }[]>(witness, 'nodes')).some(
      ({ name, status }) => name === host.name && status !== 'alive',
    )
  await until(isLost, { within: 120_000, why: `${witness.name} misses ${host.name}` })
}

/**
 * Boots the hosts that are off, and waits until the projects are at rest.
 * @param ran the projects that were allowed to be down meanwhile, and must now run again
 */
export async function afterReturn(
  cluster: Cluster,
  plays: readonly Play[],
  ran: readonly Project[] = [],
): Promise<void> {
  await cluster.whole()
  await forEach(plays, async (play, project) => {
    await play.watch.atRest(project)
    project.mustRun ||= ran.includes(project)
  })
  await Promise.all(plays.map(reunite))
}

/** If the host holds the pool of the project, a takeover may lose as much as was claimed, or else what the standby lacks. */
export async function allowTakeover(
  play: Play,
  project: Project,
  host: Host,
  claimedMs?: number,
): Promise<void> {
  for (const allow of await takeoverLosses(play, project, host, claimedMs)) allow()
}

/** As `allowTakeover`, but each loss is allowed only when its function is called, and so includes the markers written until then. */
export async function takeoverLosses(
  play: Play,
  project: Project,
  host: Host,
  claimedMs?: number,
): Promise<(() => void)[]> {
  const detail = await play.watch.detail(project)
  return (detail === null ? [] : (detail.groups ?? [detail])).flatMap(({ standby }) => {
    if (standby?.holder !== host.name) return []
    const fromMs = Date.now() - (claimedMs ?? standby.ageMs ?? Number.POSITIVE_INFINITY) - LOSS_SLACK_MS
    return () => play.model.allowLossSince(project, fromMs, { keepsConfirmed: standby.writes !== undefined })
  })
}

/** Lets a prune on these hosts take what no anchor protects (data.md, "Docker's prune commands"). */
async function allowPrune(play: Play, hosts: readonly Host[], what: string): Promise<void> {
  const { model, watch } = play
  const isPruned = (node: string | null): boolean => hosts.some(({ name }) => name === node)
  const anchored = play.projects.filter(
    ({ deployed, isWarnedOfPrune, mustRun }) =>
      deployed !== null && !(isWarnedOfPrune && !mustRun && what !== 'volumes'),
  )
  const homes = new Set<string>()
  for (const project of anchored) {
    const detail = await watch.detail(project)
    for (const { summary } of detail === null ? [] : (detail.groups ?? [detail]))
      for (const node of summary.hosts) homes.add(`${summary.name} ${node}`)
  }
  const isExposed = ({ place: { place, state, group, node } }: Find): boolean =>
    'volume' in place &&
    state !== 'trash' &&
    isPruned(node) &&
    !(homes.has(`${group} ${node}`) && (state === 'live' || place.volume.includes('_replaced_')))
  watch.ledger.allowLoss(({ finds }) => finds.length > 0 && finds.every(isExposed))
  const ofVersions = anchored.flatMap(({ versions }) =>
    [...versions.values()].flatMap(({ spec }) => spec.mounts),
  )
  const guarded = [
    ...(await watch.services()).mounted,
    ...anchored.flatMap(mountsOf),
    ...ofVersions.filter(({ isDisposable }) => !isDisposable),
  ]
  for (const store of model.stores.values()) {
    if (guarded.some((each) => each.store === store.id) || !isPruned(store.host)) continue
    store.mayBeGone = true
    model.allow(store, [''])
  }
}

/** Restarts the agent of a host with a variable; an empty value takes that away. */
export function setVariable(
  cluster: Cluster,
  plays: readonly Play[],
  host: Host,
  name: string,
  value: string,
): Promise<void> {
  const text = value && `[Service]\nEnvironment=${JSON.stringify(`${name}=${value}`)}\n`
  const write = `mkdir -p ${DROP_INS}; cat >${DROP_INS}/${name}.conf; sync; systemctl daemon-reload`
  return restartAgent(cluster, plays, host, () => host.must(write, text))
}

/** On real hosts, a restart that takes too long leads to a takeover (standby.md, "Limits"). */
async function restartAgent(
  cluster: Cluster,
  plays: readonly Play[],
  host: Host,
  prepare: () => Promise<unknown>,
): Promise<void> {
  if (!cluster.rig.isInstant) await forEach(plays, (play, project) => allowTakeover(play, project, host))
  await prepare()
  await host.must('systemctl restart constellation')
  await cluster.whole()
  await forEach(plays, (play, project) => play.watch.atRest(project))
}

/** Takes over from the lost host, or else restores the newest backup on another one. Null if neither is possible. */
async function recover(play: Play, project: Project, lost: Host): Promise<Result | null> {
  const standby = (await play.watch.detail(project))?.standby
  const backup = await newestBackup(play, project)
  if (standby?.holder === lost.name && standby.node !== null) {
    // Unlike an automatic takeover, this one may lose what the holder has acknowledged without its standby (standby.md, "States of writes").
    if (standby.writes !== undefined && standby.writes.state !== 'confirming')
      play.model.allowLossSince(project, Date.now() - (standby.ageMs ?? Date.now()) - LOSS_SLACK_MS)
    if (!project.blocked.has(standby.node))
      return play.change(project, `projects takeover ${project.name} --yes`)
  } else if (backup !== undefined && project.blocked.size === 0) {
    // What the backup lacks is on the lost host, and cannot be carried over (backups.md, "Restore").
    const others = play.model
      .storesOf(project)
      .filter(({ id, host }) => !backup.contents.has(id) && host === lost.name)
    const contents = new Map([
      ...backup.contents,
      ...others.map(({ id, possible }) => [id, possible && [...possible, '']] as const),
    ])
    return restoreApart(play, project, { ...backup, contents }, lost)
  }
  return null
}

/** In the first half minute the product expects the host back, and asks the user to try again. */
async function recoverPatiently(play: Play, project: Project, lost: Host): Promise<void> {
  for (let tries = 0; tries < RECOVERIES_MAX; tries++) {
    if (!(await recover(play, project, lost))?.text.includes('try again')) return
    await sleep(RECOVERY_PAUSE_MS)
  }
}
