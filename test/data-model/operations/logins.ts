/* Routes, their logins and closed ports. Only the seeds with logins draw these operations. */

import { until } from '../../until.ts'
import { type Cluster, MIDDLEWARE } from '../cluster.ts'
import { folderOf } from '../compose.ts'
import { type Guard, guardsAddedBy, isInLabels } from '../guards.ts'
import { Model, type Project } from '../model.ts'
import { containersOn } from '../observe.ts'
import { type HostOperation, type ProjectOperation, when } from '../operation.ts'
import type { Play } from '../play.ts'
import type { Host } from '../rigs/rig.ts'
import { afterReturn, allowTakeover, forEach, untilMissed } from './hosts.ts'
import { buildImage, crashAfterDeploy, deploy, deployed, withDomain } from './projects.ts'

/** The guards that each kind of route can get. */
const CHOICES = {
  labels: ['labels', 'path', 'path'],
  domain: ['middleware', 'middleware,port', 'middleware,port', 'port'],
}
const ADDING: Partial<Record<Guard, string>> = {
  middleware: `--middleware ${MIDDLEWARE}`,
  port: '--unpublish',
}
/** The last of the ten ports of a sequence. No project of its model has it. */
const SPARE_PORT = 9
const SNAPSHOT_FILE = '/root/old-snapshot.tgz'

export const LOGINS = {
  /** `route a labels|domain`: gives `db` a route for everybody, by its labels or by `--domain`. A seed does that before the first deploy. */
  route: {
    isEdit: true,
    run: (play, project, kind) => route(play, project, kind),
  },
  /** `lock a labels|path|middleware|port [crashing]`: deploys with these guards, which commas separate. `path` adds a service that guards one path. */
  lock: {
    isBasic: true,
    weight: ({ route, isDeployed, isStopped, isLocked }) =>
      when(route !== undefined && isDeployed && !isStopped, isLocked ? 4 : 60),
    draw(sketch, dice) {
      const isCrashing = dice.chance(0.3)
      deployed(Object.assign(sketch, { isEdited: true, isLocked: true }))
      return [dice.pick(CHOICES[sketch.route ?? 'labels']), ...(isCrashing ? ['crashing'] : [])]
    },
    run(play, project, list, how) {
      const guards = list.split(',') as Guard[]
      const isRouted = (guard: Guard) => (isInLabels(guard) ? project.file.isRouted : project.file.hasDomain)
      if (!guards.every(isRouted) || !project.mustRun) return false
      const flags = addGuards(play, project, guards)
      return how === 'crashing' ? crashAfterDeploy(play, project, flags) : deploy(play, project, flags)
    },
  },
  /** `password a [crashing]`: deploys a new password for the logins in labels. */
  password: {
    isBasic: true,
    weight: ({ route, isDeployed, isStopped, isLocked = false }) =>
      when(route === 'labels' && isDeployed && !isStopped && isLocked, 12),
    draw(sketch, dice) {
      deployed(Object.assign(sketch, { isEdited: true }))
      return dice.chance(0.3) ? ['crashing'] : []
    },
    run(play, project, how) {
      if (!project.mustRun || !changePassword(play, project)) return false
      return how === 'crashing' ? crashAfterDeploy(play, project, '') : deploy(play, project, '')
    },
  },
  /** Removes all guards on purpose. The routes must then serve everybody. */
  unlock: {
    isBasic: true,
    weight: ({ isDeployed, isLocked = false }) => when(isDeployed && isLocked, 5),
    draw(sketch) {
      deployed(Object.assign(sketch, { isEdited: true, isLocked: false }))
      return []
    },
    async run(play, project) {
      if (!project.isVisited || !project.mustRun || play.cluster.hasFullDisk) return false
      play.edit(project, { logins: undefined })
      const flags = `--no-middleware${project.file.hasDomain ? ' --no-unpublish' : ''} --yes`
      if ((await deploy(play, project, flags)).isDone)
        play.report(...(await play.visitor.requireOpen(project)))
      return true
    },
  },
  /** A colleague who may only operate rolls the last update back. If that is denied, nobody repeats it. */
  undo: {
    isBasic: true,
    weight: ({ isDeployed, versions, isLocked = false }) => when(isDeployed && versions > 1 && isLocked, 15),
    run(play, project) {
      const [number, version] = [...project.versions].at(-2) ?? []
      if (version === undefined || version.spec.isMeddled || play.cluster.operatingToken === null)
        return false
      const words = `projects rollback ${project.name} ${number} --yes`
      return play.change(project, words, { spec: version.spec, isByColleague: true })
    },
  },
} satisfies Record<string, ProjectOperation>

export const OLD_COPY = {
  /** `old-copy n3 labels|path|middleware|port running|stopped`: the host returns with a copy from before these guards. */
  'old-copy': {
    weight: 8,
    clusterSize: 3,
    draw: (dice) => [dice.pick(['labels', 'path', 'middleware,port']), dice.pick(['stopped', 'running'])],
    run: (cluster, plays, host, list, state) =>
      returnWithOldCopy(cluster, plays, host, list.split(',') as Guard[], state === 'stopped'),
  },
} satisfies Record<string, HostOperation>

export const OLD_SNAPSHOT = {
  /** `old-snapshot n1`: the host saves a cluster snapshot, each routed project gets guards or a new password, and the host restores it. */
  'old-snapshot': { weight: 0, run: (_, plays, host) => restoreOldSnapshot(plays, host) },
} satisfies Record<string, HostOperation>

function route(play: Play, project: Project, kind: string): void {
  project.isVisited = true
  play.edit(project, kind === 'domain' ? { hasDomain: true } : { isRouted: true })
}

/** Writes the logins that are labels into the Compose file, and returns the flags for the other guards. */
function addGuards(play: Play, project: Project, guards: readonly Guard[]): string {
  const inLabels = guards.filter(isInLabels)
  if (inLabels.length > 0)
    play.edit(project, { logins: [...new Set([...(project.file.logins ?? []), ...inLabels])] })
  return guards.flatMap((guard) => ADDING[guard] ?? []).join(' ')
}

/** Writes the logins that are in force into the Compose file, with a new password. Returns false if labels have none. */
function changePassword(play: Play, project: Project): boolean {
  const logins = play.visitor.guardsOf(project).filter(isInLabels)
  if (logins.length > 0) play.edit(project, { logins, password: ++project.lastPassword })
  return logins.length > 0
}

/** Nothing but the guards changes between the snapshot and its restore, so the data must stay as they are. */
async function restoreOldSnapshot(plays: readonly Play[], host: Host): Promise<void> {
  await host.must(`constellation snapshot save --force ${SNAPSHOT_FILE}`)
  const saved = new Map<Project, number>()
  await forEach(plays, async (play, project) => {
    const before = await play.watch.detail(project)
    if (!project.isVisited || (before !== null && !project.mustRun)) return
    const guards: Guard[] = project.file.isRouted ? ['labels', 'path'] : ['middleware', 'port']
    const flags = changePassword(play, project) ? '' : addGuards(play, project, guards)
    const { isDone, text } = await deploy(play, project, flags)
    if (!isDone) throw new Error(`${project.name} has not got its guards:\n${text}`)
    // The cluster keeps a project that has a standby, and a guarded one that the snapshot lacks.
    if (before?.summary.version && !before.standby) saved.set(project, before.summary.version)
  })
  const printed = await host.must(`constellation snapshot restore ${SNAPSHOT_FILE}`)
  for (const play of plays) play.log(`${host.name}$ constellation snapshot restore\n${printed}`)
  await forEach(plays, async (play, project) => {
    const version = saved.get(project)
    if (version === undefined) return
    const isBack = async (): Promise<boolean> => {
      const { summary, copies = [] } = (await play.watch.detail(project)) ?? {}
      return (
        summary?.version === version &&
        copies.every((copy) => copy.running === version && copy.state === 'ready')
      )
    }
    await until(isBack, {
      within: 120_000,
      why: () => [`${project.name} runs version ${version} again`, play.watch.detail(project)],
    })
    // The next deploy uses the numbers of the later versions again.
    for (const number of project.versions.keys()) if (number > version) project.versions.delete(number)
    play.model.setDeployed(project, project.versions.get(version)?.spec ?? project.deployed)
    play.visitor.noteChange(project)
  })
}

/** The projects of the model have one copy, so this has a project of its own, with two copies and without data. */
async function returnWithOldCopy(
  cluster: Cluster,
  plays: readonly Play[],
  away: Host,
  guards: readonly Guard[],
  isStopped: boolean,
): Promise<void> {
  const [[play], others] = [plays, cluster.hosts.filter((host) => host !== away)]
  const [desk, name] = [others[0] as Host, `${play.prefix}o${play.model.nextMarker()}`]
  const port = play.nextPort() - play.model.projects.size + SPARE_PORT
  const project = new Model().addProject('o', { name, desk: desk.name, port })
  const must = async (words: string, ...codes: readonly number[]): Promise<void> => {
    const { code, text } = await play.shell(desk, `constellation ${words}`)
    if (![0, ...codes].includes(code ?? -1)) throw new Error(`${words}\n${text}`)
  }
  route(play, project, guards.some(isInLabels) ? 'labels' : 'domain')
  await buildImage(play, project, desk.name)
  await must(`deploy ${folderOf(project)} --on ${desk.name},${away.name} ${withDomain(project, '')}`)
  project.deployed = project.file
  play.report(...(await play.visitor.requireOpen(project)))

  await forEach(plays, (each, ofModel) => allowTakeover(each, ofModel, away))
  await away.pullCable()
  await untilMissed(desk, away)
  const words = `deploy ${folderOf(project)} ${addGuards(play, project, guards)}`
  // The exit code 75 says that the host will follow when it is back.
  await must(words, 75)
  project.deployed = project.file
  await play.visitor.keepOut(project, guardsAddedBy(words, project.file), others)
  if (isStopped) await must(`projects stop ${name} --detach`)
  // Without a copy that has the guards, only the record knows of them when the host returns.
  if (isStopped) await untilGone(desk, name)
  await away.plugCable()
  await afterReturn(cluster, plays)
  await play.visitor.keepOut(project, guards, [away])
  await must(`projects start ${name}`)
  play.report(...(await play.visitor.check([project])))
  play.visitor.letIn(project)
  await must(`projects remove ${name} --yes`)
}

function untilGone(host: Host, name: string): Promise<unknown> {
  return until(async () => (await containersOn(host, [name])).length === 0, {
    within: 60_000,
    why: `${name} has stopped on ${host.name}`,
  })
}
