/* What the operations of the meddling user have in common. */

import { closeSync, existsSync, fsyncSync, mkdirSync, openSync, writeFileSync } from 'node:fs'
import { posix } from 'node:path'
import { type Mount, nameOf } from './compose.ts'
import type { Project } from './model.ts'
import { list, onHost } from './observe.ts'
import type { Sketch } from './operation.ts'
import { violation } from './oracle.ts'
import type { Play } from './play.ts'
import type { Host } from './rigs/rig.ts'

/** Tells the generator whether the project probably runs its present file. */
export function isSettled({ isDeployed, isStopped, isEdited }: Sketch): boolean {
  return isDeployed && !isStopped && !isEdited
}

/**
 * Returns the host on which all services of a project run its present file. Undefined if there is none, or the project shares data or
 * cannot start somewhere, since a refusal or a failure would then say nothing about the meddling.
 */
export async function homeOf(play: Play, project: Project): Promise<Host | undefined> {
  const { model, cluster } = play
  const { deployed, file, mustRun, blocked } = project
  if (!mustRun || JSON.stringify(deployed) !== JSON.stringify(file)) return undefined
  if (cluster.hasFullDisk || blocked.size > 0 || !file.mounts.every((mount) => isOwn(project, mount)))
    return undefined
  if (
    model.storesOf(project).some((store) => model.isUsedByOther(store, project) || store.separated.size > 0)
  )
    return undefined
  const detail = await play.watch.detail(project)
  return detail === null || detail.groups !== undefined || (detail.move ?? detail.rollout) !== null
    ? undefined
    : cluster.host(detail.summary.hosts[0])
}

/** Returns the mounts of `./FOLDER` that the services `db` and `web` have. */
export function foldersOf({ file }: Project): Mount[] {
  return file.mounts.filter(({ source, service }) => source.kind === 'folder' && service !== 'job')
}

/** Returns the path under which the user finds the data of a mount on a host. Undefined for a volume, and for `./FOLDER` on another host than the user's. */
export function pathOn(host: Host, project: Project, mount: Mount): string | undefined {
  const name = nameOf(project, mount)
  const isThere = mount.source.kind !== 'folder' || host.name === project.desk
  return name !== null && 'path' in name && isThere ? name.path : undefined
}

/** Returns the folder of this machine through which a running service sees a store. */
export async function dirOf(play: Play, { name }: Project, store: string): Promise<string | undefined> {
  return (await play.watch.services()).mounted.find((each) => each.project === name && each.store === store)
    ?.dir
}

/** Writes and syncs a marker that the model does not count, so that only the ledger follows it. Returns its name. */
export function writeByHand(play: Play, dir: string): string {
  const file = `${play.prefix}.hand-${play.model.nextMarker()}`
  writeFileSync(`${dir}/${file}`, '', { flush: true })
  const folder = openSync(dir, 'r')
  fsyncSync(folder)
  closeSync(folder)
  play.log(`The user writes ${dir}/${file}`)
  return file
}

/** Writes a marker under the name of a mount, at a path that does not lead to the live data. The name may keep that from now on. */
export function writeUnderName(play: Play, project: Project, host: Host, mount: Mount, path: string): void {
  mkdirSync(onHost(host, path), { recursive: true })
  play.watch.enter(writeByHand(play, onHost(host, path)), mount, false)
  project.meddledNames.add(`${host.name} ${mount.store}`)
}

/** The file servers of each sequence: the host, and the file as the server's other clients see it. */
export const SERVED = new WeakMap<Play, Set<{ readonly host: Host; readonly file: string }>>()

/** Reports a file server that no longer has its file under its name. */
export function checkServers(play: Play): void {
  const served = SERVED.get(play) ?? new Set()
  for (const each of served) {
    if (!each.host.isOn) continue
    // A simulated host also shows a mount over the renamed folder under the server's own path.
    const isAlone = list(onHost(each.host, posix.join(each.file, '../..'))).length === 1
    if (isAlone && existsSync(onHost(each.host, each.file))) continue
    play.report(violation('2', 'server', `the file server of ${each.host.name} has lost ${each.file}`))
    served.delete(each)
  }
}

function isOwn({ name }: Project, { store }: Mount): boolean {
  return name.endsWith(store.charAt(0))
}
