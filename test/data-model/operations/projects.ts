/* The commands that deploy, move, stop and remove a project. */

import { rmSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { until } from '../../until.ts'
import { HOST_NAMES } from '../cluster.ts'
import {
  domainOf,
  folderOf,
  hookFile,
  imageOf,
  markersDir,
  PROJECT_LABEL,
  SERVICE_LABEL,
} from '../compose.ts'
import { deleteConfirmed } from '../deleting.ts'
import { either, heldBetween, isUser, mountsOf, type Project } from '../model.ts'
import { markerFile, onHost, sightingsOf } from '../observe.ts'
import { type Dice, type ProjectOperation, type Sketch, storesIn, when } from '../operation.ts'
import { judge } from '../oracle.ts'
import type { Change, Play, Result } from '../play.ts'
import { IMAGE_FILES } from '../rigs/rig.ts'

const PORT_TAKEN = /^Failed: (n\d): .*port is already allocated/m

export const PROJECTS = {
  /** `deploy a [failing]` */
  deploy: {
    isBasic: true,
    weight: ({ isDeployed, isEdited }) => (isDeployed ? (isEdited ? 22 : 0.5) : 25),
    draw: (sketch, dice) => (deployed(sketch).versions > 1 ? maybeFailing(dice, 0.08) : []),
    run: (play, project, how) => failingIf(play, project, how, () => deploy(play, project, '')),
  },
  /** Deploys a version whose `web` crashes once after the deploy has ended, so that the product may roll it back. */
  'late-crash': {
    weight: ({ isDeployed, isStopped }) => when(isDeployed && !isStopped, 1),
    draw(sketch) {
      deployed(sketch)
      return []
    },
    run: (play, project) => crashAfterDeploy(play, project, ''),
  },
  /** `standby a auto|manual` */
  standby: {
    weight: ({ hasStandby }) => when(!hasStandby, 7),
    draw(sketch, dice) {
      deployed(sketch).hasStandby = true
      return [dice.pick(['auto', 'auto', 'manual'])]
    },
    run: (play, project, takeover) => deploy(play, project, standbyFlags(project, takeover)),
  },
  'no-standby': {
    weight: ({ isDeployed, hasStandby }) => when(isDeployed && hasStandby, 2),
    draw(sketch) {
      deployed(sketch).hasStandby = false
      return []
    },
    run: (play, project) => project.deployed !== null && deploy(play, project, '--no-standby'),
  },
  /** `regroup a HOST|none`: makes `web` a group of its own on that host, or joins the groups. */
  regroup: {
    weight: () => 1,
    draw: (sketch, dice) => (deployed(sketch) ? [dice.pick([...HOST_NAMES, 'none'])] : []),
    run: (play, project, host) => deploy(play, project, host === 'none' ? '--ungroup' : `--on web=${host}`),
  },
  /** `move a 1|2 [failing]`: to the next host, or the one after it. With a standby, 1 is the standby's host. */
  move: {
    weight: ({ isDeployed }) => when(isDeployed, 6),
    draw(sketch, dice) {
      sketch.hasMoved = true
      return [dice.pick(['1', '1', '2']), ...maybeFailing(dice, 0.12)]
    },
    async run(play, project, which, how) {
      if (await rejoin(play, project)) return true
      const to = await otherHost(play, project, which)
      if (to === undefined) return false
      using _ = how === 'failing' ? hook(play, project, [to], 'exit 1') : null
      await play.change(project, `projects move ${project.name} ${to}`)
      // The product must go back while the start still fails.
      if (how === 'failing') await play.check([])
    },
  },
  /** `rollback a STEPS data|files [failing]`: to the version that many before the present one. */
  rollback: {
    weight: ({ isDeployed, versions, hasStandby }) => when(isDeployed && versions > 1, hasStandby ? 6 : 2),
    draw: ({ hasStandby }, dice) => [
      dice.pick(['1', '1', '2']),
      hasStandby && dice.chance(0.75) ? 'data' : 'files',
      ...maybeFailing(dice, 0.3),
    ],
    run(play, project, steps, what, how) {
      const [number, version] = [...project.versions].at(-1 - Number(steps)) ?? []
      if (version === undefined || version.spec.isMeddled) return false
      const words = `projects rollback ${project.name} ${number} --yes${what === 'data' ? ' --with-data' : ''}`
      // The pool goes back as a whole. What the version did not mount may then be as it was, or not exist yet (standby.md, "Snapshots").
      const unmounted = play.model
        .storesOf(project)
        .filter(({ id }) => !version.spec.mounts.some(({ store }) => store === id))
        .map((store) => {
          const then = heldBetween(store, version.leftAtMs, version.leftAtMs)
          return [store.id, either(store.possible, then.length > 0 ? then : [''])] as const
        })
      const contents = new Map([...unmounted, ...version.left])
      const effect = { spec: version.spec, ...(what === 'data' && { contents }) }
      return failingIf(play, project, how, () => play.change(project, words, effect))
    },
  },
  stop: {
    weight: ({ isDeployed, isStopped }) => when(isDeployed && !isStopped, 3),
    draw(sketch) {
      sketch.isStopped = true
      return []
    },
    run: (play, project) => project.deployed !== null && stop(play, project),
  },
  start: {
    isBasic: true,
    weight: ({ isDeployed, isStopped }) => when(isDeployed && isStopped, 12),
    draw(sketch) {
      sketch.isStopped = false
      return []
    },
    async run(play, project) {
      if (project.deployed === null) return false
      const { text } = await play.change(project, `projects start ${project.name}`)
      const [, host = ''] = PORT_TAKEN.exec(text) ?? []
      if (!project.blocked.has(host)) return
      // A stopped project can move to a host where its port is taken. Once the user frees the port, it must start by itself.
      await freePort(play, project, host)
      project.mustRun = true
    },
  },
  /** `remove a keep|volumes` */
  remove: {
    weight: ({ isDeployed }) => when(isDeployed, 3),
    draw(sketch, dice) {
      const what = dice.pick(['keep', 'keep', 'volumes'])
      Object.assign(sketch, { isDeployed: false, isStopped: false, versions: 0 })
      sketch.hasStandby &&= what === 'keep'
      sketch.hasTrash ||= what === 'volumes'
      return [what]
    },
    async run(play, project, what) {
      if (project.deployed === null) return false
      const { model } = play
      const own = model.storesOf(project).filter((store) => !model.isUsedByOther(store, project))
      const [words, contents] = [`projects remove ${project.name}`, model.contentsOf(project)]
      const external = project.deployed.mounts.filter(
        ({ source }) => source.kind === 'volume' && source.isExternal,
      )
      // These are never deleted (data.md, "Removing").
      const spared = [...external, ...project.deployed.mounts.filter(({ source }) => source.kind === 'path')]
      play.auditsThoroughly = true
      await (what === 'volumes'
        ? deleteConfirmed(play, project, `${words} --volumes`)
        : play.change(project, words))
      if (project.deployed !== null) return
      project.mustRun = false
      if (what !== 'volumes') return
      // Whether another store is spared depends on where it is stored. None may come back with older data.
      for (const store of own) if (!spared.some((mount) => mount.store === store.id)) model.allow(store, [''])
      project.trashed = new Map([...contents].filter(([id]) => own.includes(model.store(id))))
      // An external volume has never been the project's own, so it need not be listed any longer (data.md, "Removing").
      play.watch.ledger.allowLoss(({ store }) => external.some((mount) => mount.store === store))
    },
  },
  /** Has the scheduled job look at its volumes, and write to them. */
  job: {
    isBasic: true,
    weight: (sketch) => when(sketch.isDeployed && !sketch.isStopped && storesIn(sketch, 'job').length > 0, 4),
    run: runJob,
  },
} satisfies Record<string, ProjectOperation>

/** Deploys the file in the project's folder. After a refusal, the user takes the edits back. */
export async function deploy(play: Play, project: Project, given: string): Promise<Change> {
  const { model } = play
  const flags = withDomain(project, given)
  await buildImage(play, project, project.desk)
  const isFirst = project.deployed === null
  const stores = project.file.mounts.map(({ store }) => model.store(store))
  const home =
    stores.find((store) => isUser(store, project.name) && store.host !== null) ??
    stores.find(({ host }) => host)
  // A user names the host only once, and a project that is not pinned can be drained.
  const on = home === undefined ? ` --on ${project.desk}` : ''
  const first = isFirst ? ` --healthy-within 15s${on}` : ''
  const run = (more: string): Promise<Change> =>
    play.change(project, `deploy ${folderOf(project)}${first} ${flags}${more}`, { spec: project.file })
  let result = await run('')
  // A busy machine can cause an election, and the deploy may then have been made or not.
  if (result.isRefused && result.text.includes('has no leader'))
    result = await play.cluster.whole().then(() => run(''))
  // The file of a version that the product has gone back to may lack a login, or have a former password. The user then writes it in again.
  const lacking = play.visitor.loginsLacking(project, project.file)
  const isOutdated = project.file.logins !== undefined && (project.file.password ?? 0) < project.lastPassword
  if (result.isRefused && (lacking.length > 0 || isOutdated) && !flags.includes('--no-middleware')) {
    play.edit(project, {
      logins: [...(project.file.logins ?? []), ...lacking],
      password: project.lastPassword,
    })
    result = await run('')
  }
  // A user who has dropped a mount confirms that the service loses sight of its data.
  const drops = project.deployed?.mounts.some(({ store }) => !stores.includes(model.store(store)))
  if (result.isRefused && drops && result.text.includes('--yes')) result = await run(' --yes')
  if (project.deployed === null && result.text.includes('--on') && home?.host)
    return play.change(project, `deploy ${folderOf(project)}${first} --on ${home.host} ${flags}`, {
      spec: project.file,
    })
  if (!result.isDone) takeEditsBack(play, project)
  if (isFirst && project.deployed !== null) await runJob(play, project)
  return result
}

/** Writes the file that is deployed, if there is one. */
export function takeEditsBack(play: Play, project: Project): void {
  if (project.deployed === null) return
  project.file = project.deployed
  play.edit(project, {})
}

/** Adds `--domain` to the flags of a deploy, unless the running version has the domain already. */
export function withDomain(project: Project, flags: string): string {
  const isNew = project.file.hasDomain && !project.deployed?.hasDomain
  return isNew ? `${flags} --domain ${domainOf(project)}=db:80` : flags
}

/** Deploys a version whose `web` exits once within its probation. Returns false if the project does not run. */
export async function crashAfterDeploy(play: Play, project: Project, flags: string): Promise<boolean> {
  if (project.deployed === null || !project.mustRun || play.cluster.hasFullDisk) return false
  await buildImage(play, project, project.desk)
  play.edit(project, { revision: project.file.revision + 1 })
  using _ = hook(play, project, play.cluster.names, "trap 'exit 1' USR1")
  const interruption = async (): Promise<void> => {
    const web = `docker ps -q -f label=${PROJECT_LABEL}=${project.name} -f label=${SERVICE_LABEL}=web`
    for (const host of play.cluster.living) await host.run(`${web} | xargs -r docker kill -s USR1`)
    await until(async () => !(await play.watch.detail(project))?.isOnProbation, { within: 120_000 })
  }
  const words = `deploy ${folderOf(project)} ${withDomain(project, flags)}`
  await play.change(project, words, { spec: project.file, interruption })
  play.edit(project, project.deployed)
  return true
}

export function standbyFlags({ file, name }: Project, takeover: string): string {
  const includes = file.mounts.flatMap(({ source }) => {
    if (source.kind === 'path') return dirname(source.path)
    // A volume that is borrowed from another project stays out of the pool.
    return source.kind === 'volume' && source.isExternal && source.key.startsWith(name.slice(-1))
      ? source.key
      : []
  })
  return [
    `--standby --takeover ${takeover}`,
    ...includes.map((each) => `--standby-include ${each}`),
    ...[...(file.libraries ?? []), ...(file.servers ?? [])].map((each) => `--standby-exclude ${each}`),
  ].join(' ')
}

/** Makes the project's image unless the host has it. No registry has it, so a prune takes it for good. */
export async function buildImage(play: Play, project: Project, host: string): Promise<void> {
  const image = imageOf(project)
  const build = `docker import -c 'ENV PATH=/bin' -c 'LABEL of=${project.name}' ${IMAGE_FILES} ${image}`
  await play.cluster.host(host).run(`docker image inspect ${image} >/dev/null 2>&1 || ${build}`)
}

export async function stop(play: Play, project: Project): Promise<Result> {
  const result = await play.change(project, `projects stop ${project.name}`)
  project.isWarnedOfPrune = result.text.includes('system prune')
  return result
}

/** The host that should run a service of the project; undefined if it is not deployed. */
export async function holderOf(play: Play, project: Project, service = 'db'): Promise<string | undefined> {
  const detail = await play.watch.detail(project)
  const group =
    detail?.groups?.find(({ services }) => services.some(({ name }) => name === service)) ?? detail
  return group?.summary.hosts[0] ?? project.plain?.host
}

/** The first or second of the hosts that do not have the project. Its standby is the first. */
export async function otherHost(play: Play, project: Project, which: string): Promise<string | undefined> {
  const detail = await play.watch.detail(project)
  if (detail === null) return undefined
  const { names } = play.cluster
  const at = names.findIndex((name) => name === (detail.groups?.[0] ?? detail).summary.hosts[0])
  const others = [1, names.length - 1].map((step) => names[(at + step) % names.length])
  return (others[1] === detail.standby?.node ? others.reverse() : others)[Number(which) - 1]
}

export function maybeFailing(dice: Dice, probability: number): string[] {
  return dice.chance(probability) ? ['failing'] : []
}

/** With `failing`, the services start during `action` only in their present version and on their newest data. */
export async function failingIf<T>(
  play: Play,
  project: Project,
  how: string | undefined,
  action: () => Promise<T>,
): Promise<T> {
  if (how !== 'failing' || project.deployed === null || !project.mustRun) return action()
  const needs = mountsOf(project).flatMap((mount) => {
    const store = play.model.store(mount.store)
    const newest = store.possible?.length === 1 ? store.possible[0]?.split(' ').at(-1) : undefined
    if (!newest || mount.isDisposable || !isUser(store, project.name)) return []
    return `[ ! -d ${markersDir(mount)} ] || [ -e ${markersDir(mount)}/${markerFile(play.prefix, Number(newest))} ] || exit 1`
  })
  const { revision } = project.deployed
  using _ = hook(
    play,
    project,
    play.cluster.names,
    [`[ \${REVISION:-${revision}} = ${revision} ] || exit 1`, ...needs].join('\n'),
  )
  const result = await action()
  await play.check([])
  return result
}

/** Moves a project back to the stores from which a recovery has separated it. Returns false if it has none, or the product refuses. */
async function rejoin(play: Play, project: Project): Promise<boolean> {
  const [{ model }, { name }] = [play, project]
  const stores = (project.deployed?.mounts ?? [])
    .flatMap(({ store, source }) => (source.kind === 'above' ? [] : model.store(store)))
    .filter(({ separated }) => separated.has(name))
  const to = stores[0]?.host
  if (!to || !(await play.change(project, `projects move ${name} ${to} --rejoin --yes`)).isDone) return false
  for (const store of stores.filter(({ host }) => host === to)) {
    store.separated.delete(name)
    store.users = [...store.users, name]
  }
  return true
}

/** Has the services run a script at each start on these hosts, except on one whose disk has no room for it. */
export function hook(play: Play, project: Project, hosts: readonly string[], script: string): Disposable {
  const files = hosts.map((name) => onHost(play.cluster.host(name), hookFile(project)))
  for (const file of files) {
    try {
      writeFileSync(file, `${script}\n`)
    } catch (error) {
      if (!play.cluster.hasFullDisk || (error as NodeJS.ErrnoException).code !== 'ENOSPC') throw error
    }
  }
  return {
    [Symbol.dispose]() {
      for (const file of files) rmSync(file, { force: true })
    },
  }
}

/** Notes a deploy in the sketch. */
export function deployed(sketch: Sketch): Sketch {
  if (sketch.isEdited || !sketch.isDeployed) sketch.versions++
  return Object.assign(sketch, { isDeployed: true, isEdited: false, isStopped: false })
}

async function runJob(play: Play, project: Project): Promise<unknown> {
  const { model } = play
  const mounts = project.deployed?.mounts.filter(({ service }) => service === 'job') ?? []
  const host = await holderOf(play, project, 'job')
  if (mounts.length === 0 || host === undefined || !project.mustRun) return false
  const numbers = mounts.map(() => model.nextMarker())
  const script = mounts.map(
    (mount, at) => `touch ${markersDir(mount)}/${markerFile(play.prefix, numbers[at])}`,
  )
  const look = 'echo /data/* /data/*/*'
  const result = await play.command(
    project,
    `projects run ${project.name} job -- sh -ec '${look}; ${script.join('; ')}; sync -f /data/*'`,
  )
  const mounted = sightingsOf(/^\/data.*/m.exec(result.out)?.[0] ?? '', project.name, host)
  const nothing = { running: [], starts: [], named: [], vanished: [] }
  play.report(...judge(model, { ...nothing, mounted }, new Map()).filter(({ kind }) => kind !== 'down'))
  for (const { store: id, markers } of mounted) {
    const store = model.store(id)
    model.saw(store, project.name, host, markers, Date.now())
    model.write(store, Date.now(), numbers[mounts.findIndex((mount) => mount.store === id)])
    const at = mounts.findIndex((mount) => mount.store === id)
    if (result.isDone) play.watch.enter(markerFile(play.prefix, numbers[at]), mounts[at], true)
    else model.allow(store, [markers])
  }
  return true
}

/** Returns the name of the plain container with which `block` takes the project's port. */
export function blockerOf({ port }: Project): string {
  return `blocker-${port}`
}

/** Removes the plain container that has the project's port on a host. */
export function freePort(play: Play, project: Project, host: string): Promise<Result> {
  project.blocked.delete(host)
  return play.shell(play.cluster.host(host), `docker rm -f ${blockerOf(project)}`)
}
