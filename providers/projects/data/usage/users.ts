/*
 * Finds out who else uses a place, so that nothing is moved or deleted under another project, a container or a backup repository. Begin at
 * `usersOf`. `uses.ts` lists the uses, `spellings.ts` follows links, `sharing.ts` reads only records, and `owners.ts` only the disk.
 */

import { posix } from 'node:path'
import { shellQuote } from '../../../../runtime/shell-quote.ts'
import { CLUSTER_POLICY } from '../../model/backups/policy.ts'
import { refused } from '../../model/errors.ts'
import { projectOf } from '../../model/groups.ts'
import { epochOf, isPooled } from '../../model/pooled.ts'
import type { DataPlace, Project } from '../../model/project.ts'
import { isRemoved, recordOn } from '../../model/record.ts'
import { pathBelow } from '../../spec/mounts.ts'
import type { DataHost } from '../host/data-host.ts'
import { placesOfMark } from '../marks/marks.ts'
import { placeText } from '../place-text.ts'
import { holds, placesOn } from '../places.ts'
import { requireNoInnerMount } from './inner-mounts.ts'
import type { Disk } from './owners.ts'
import { inspectDisk } from './owners.ts'
import { addResolvedPaths, hostNamesOf, hostPathsOf, type Overlap, overlapsIn } from './spellings.ts'
import { nameOnHost, type PlaceUse, usesOfContainers, usesOfPolicy, usesOfRecord } from './uses.ts'

/** A container, project or backup repository that uses a project's volume or folder, or a folder above or below it. */
export interface PlaceUser extends PlaceUse {
  /** The volume or folder that this container, project or backup repository was found to use. */
  readonly place: DataPlace
  readonly overlap: Overlap
}

/**
 * What is about to happen to a volume or folder. `replace`: it gets other data, as in a restore.
 * `take-away`: the data leave it, as in a move, a conversion or a deletion.
 */
export type Intent = 'replace' | 'take-away'

/**
 * Returns who else uses these volumes and folders on this host: containers, running or not, other projects, and backup repositories. A read-only mount of a
 * parent folder does not count, nor does a mount of a system folder.
 * @throws DockerError
 * @param project the name of the project or service group that owns them
 */
export async function usersOf(
  host: DataHost,
  project: string,
  places: readonly DataPlace[],
  signal: AbortSignal,
): Promise<readonly PlaceUser[]> {
  const own = ownNames(project, [...(host.records?.projects.values.values() ?? [])])
  const users = await allUsersOf(host, project, places, signal, false)
  return users.filter((user) => user.project === null || !own.includes(user.project))
}

/**
 * Returns all containers, projects and backup repositories that use these volumes and folders, including the project that owns them.
 * @throws DockerError, ResticError
 * @param isForDeletion also follows symbolic links that the agent cannot see, and those of removed projects
 */
export async function allUsersOf(
  host: DataHost,
  project: string,
  places: readonly DataPlace[],
  signal: AbortSignal,
  isForDeletion = true,
): Promise<readonly PlaceUser[]> {
  const aliases = aliasesOf(host, project, places)
  const overlaps = await overlapsWith(host, [...places, ...aliases.keys()], signal, isForDeletion)
  // Mounting a parent folder exposes a project's data only if they are mounted below it; a symlink to them leads nowhere in a container.
  const mayPassAlias = overlaps.some(
    ({ overlap, isWriter, place }) => overlap === 'above' && isWriter && aliases.has(place),
  )
  const mounted = Object.values(
    (mayPassAlias && (await host.marks.read(project, signal)).shown?.places) || {},
  )
  const users = overlaps.flatMap((user) => {
    const place = aliases.get(user.place)
    // An equal Compose path does not mean shared data: two projects deployed from one folder have the same paths, but each has its own data.
    if (user.isName && (place !== undefined || user.project === project)) return []
    const isLink = place !== undefined && !mounted.some((each) => holds(each, user.place))
    if (user.overlap === 'above' && (!user.isWriter || isLink)) return []
    return { ...user, place: place ?? user.place }
  })
  const folderOf = ({ kind, mount }: PlaceUse) =>
    kind === 'repository' && 'path' in mount ? [mount.path] : []
  const folders = users.flatMap(folderOf)
  const repositories = folders.length === 0 ? new Set() : await host.storage.existing(folders, signal)
  return users.filter((user) => folderOf(user).every((path) => repositories.has(path)))
}

/** Returns who else uses a project's data on this host. If they are in a btrfs pool, its whole live subvolume is checked. @throws DockerError */
export function usersOfData(
  host: DataHost,
  project: string,
  places: readonly DataPlace[],
  signal: AbortSignal,
): Promise<readonly PlaceUser[]> {
  const record = recordOn(host.records?.projects.values.get(project), host.node)
  if (record === undefined || !isPooled(record)) return usersOf(host, project, places, signal)
  // Only users of the btrfs pool's live subvolume count, since the readers of a snapshot are not disturbed when the live data change.
  const pool = posix.join(host.dataDir(), '.pools', record.standby.pool, 'btrfs')
  const live = ['live', `live-${epochOf(record)}`].map((name) => ({ path: posix.join(pool, name) }))
  return usersOf(host, project, [...places, ...live], signal)
}

/**
 * Returns every mount or backup repository on this host that overlaps one of these volumes or folders, unfiltered.
 * @throws DockerError, ResticError
 * @param isForDeletion also follows links to volumes that the agent cannot see, and links of projects that were removed without their data
 */
export async function overlapsWith(
  host: DataHost,
  places: readonly DataPlace[],
  signal: AbortSignal,
  isForDeletion = false,
): Promise<readonly PlaceUser[]> {
  if (places.length === 0) return []
  const { storage, node, records } = host
  const [containers, { Volumes }] = await Promise.all([
    storage.listContainers({ all: true }, signal),
    storage.call(signal, (docker, abortSignal) => docker.listVolumes({ abortSignal })),
  ])
  const here = { node, dataDir: host.dataDir() }
  const seen = usesOfContainers(containers)
  const uses = [
    ...[...(records?.projects.values.values() ?? [])].flatMap((each) =>
      isRemoved(each) ? [] : usesOfRecord(each, here, seen).filter((use) => !isTakenName(host, use)),
    ),
    ...seen,
    ...[...(records?.backups.values.values() ?? [])].flatMap((policy) => usesOfPolicy(policy, here)),
  ]
  if (uses.length === 0 && !isForDeletion) return []
  const all = [...places, ...uses.map(({ mount }) => mount)]
  const names = await hostNamesOf(Volumes ?? [], all)
  // A helper container resolves paths only if the agent may have missed a link, because it takes time in which the project may be down.
  const mayBeHidden =
    places.some((place) => 'path' in place) &&
    names.unfollowed?.some((path) => pathBelow(here.dataDir, path) === null)
  const disk =
    (isForDeletion || mayBeHidden) &&
    (await inspectDisk(host, { others: hostPathsOf(Volumes ?? [], all) }, signal))
  const isLiving = (name: string, record = records?.projects.values.get(name)) =>
    record !== undefined && !isRemoved(record)
  if (disk && isForDeletion) uses.push(...usesOfRemoved(disk, isLiving))
  const overlapOf = overlapsIn(disk ? addResolvedPaths(names, disk.sightings) : names)
  return places.flatMap((place) =>
    uses.flatMap((use) => {
      const overlap = overlapOf(use.mount, place)
      return overlap === null ? [] : { ...use, place, overlap }
    }),
  )
}

/** Checks that nobody else uses these volumes and folders. @throws ProjectError `PRJ_REFUSED`, which names the user and the remedy; DockerError */
export async function requireUnused(
  host: DataHost,
  project: string,
  places: readonly DataPlace[],
  intent: Intent,
  signal: AbortSignal,
): Promise<void> {
  const why = refusalFor(await usersOf(host, project, places, signal), intent, host.node)
  if (why !== null) throw refused(why)
}

/** Checks that nobody else uses the data in a project's btrfs pool on this host, and that nothing is mounted inside the pool. */
export async function requirePoolUnused(
  host: DataHost,
  project: Project,
  intent: Intent,
  signal: AbortSignal,
): Promise<void> {
  requireNoInnerMount(project, host.node)
  const places = Object.values(placesOn(project, host.node))
  const why = refusalFor(await usersOfData(host, project.name, places, signal), intent, host.node)
  if (why !== null) throw refused(why)
}

/**
 * Returns why a project must not be removed; null if it may be. It must not if another project mounts a parent of its data folders, which are in a btrfs
 * pool. A removal turns those folders into symlinks that lead nowhere in a container, so the other project would next start without the data.
 * @throws DockerError
 */
export async function removalRefusal(
  host: DataHost,
  project: string,
  signal: AbortSignal,
): Promise<string | null> {
  const records = host.records?.projects.values
  const record = recordOn(records?.get(project), host.node)
  if (record === undefined || !isPooled(record)) return null
  const places = Object.values(placesOn(record, host.node))
  const isCutOff = ({ kind, project: other, overlap, mount, place }: PlaceUser): boolean =>
    kind === 'project' &&
    projectOf(records?.get(other ?? '') ?? { name: '' }) !== projectOf(record) &&
    overlap === 'above' &&
    !holds(mount, place)
  return refusalFor((await usersOf(host, project, places, signal)).filter(isCutOff), 'take-away', host.node)
}

/** Returns an error message, with a remedy, about the first container, project or repository that blocks replacing or removing data; null if none. */
export function refusalFor(users: readonly PlaceUser[], intent: Intent, node: string): string | null {
  // A stopped container with a read-only mount does not block replacing the data: at its next start it finds the new data at the same path.
  const mayStay = ({ isWriter }: PlaceUser): boolean => intent === 'replace' && !isWriter
  const user = users.find((each) => !mayStay(each)) ?? users.find(({ isRunning }) => isRunning)
  if (user === undefined) return null
  const { kind, name, place, mount, isWriter } = user
  const isSame = holds(place, mount) && holds(mount, place)
  const what = `${placeText(place)}${isSame ? '' : ` through ${placeText(mount)}`}`
  if (kind === 'repository')
    return `${userText(user)} on ${node}, ${placeText(mount)}, shares its folder with ${placeText(place)}. Back up to another target, drop this one with --remove, and move its folder away`
  const remedies = {
    project: mayStay(user)
      ? `Stop it first: sudo constellation projects stop ${name}`
      : 'Deploy that project without the mount, or remove it',
    container: mayStay(user)
      ? `Stop it first: docker stop ${shellQuote(name)}`
      : 'Remove that container, or create it again without the mount',
  }
  return `${userText(user)} on ${node} ${isWriter ? 'can write to' : 'reads'} ${what}. ${remedies[kind]}`
}

/** Describes a container, project or backup repository that uses some data, in words for messages such as `the project "photos"`. */
export function userText({ kind, name }: Pick<PlaceUse, 'kind' | 'name'>): string {
  if (kind !== 'repository') return `the ${kind} ${JSON.stringify(name)}`
  return `the backup repository of ${name === CLUSTER_POLICY ? 'the cluster' : `the project "${name}"`}`
}

/** Tells whether a path in a project's Compose file is occupied by unrelated files, and so does not lead to the project's data. */
function isTakenName({ takenNames }: DataHost, { isName, project, mount }: PlaceUse): boolean {
  return (
    isName === true && (takenNames?.byFolders.get(project ?? '') ?? []).some((each) => holds(each, mount))
  )
}

/** Returns the names that do not count as other users of a project's data: its own, and those of its service groups that are being removed. */
function ownNames(project: string, records: readonly Project[]): readonly string[] {
  const whole = projectOf(records.find(({ name }) => name === project) ?? { name: project })
  return [
    project,
    ...records.flatMap((each) => (projectOf(each) === whole && isRemoved(each) ? each.name : [])),
  ]
}

/** Maps each path in a project's Compose file that is a link or a mount to the volume or folder among `places` to which it leads. */
function aliasesOf(
  { node, records }: DataHost,
  project: string,
  places: readonly DataPlace[],
): ReadonlyMap<DataPlace, DataPlace> {
  const record = records?.projects.values.get(project)
  const known = Object.entries(record?.homes.find((home) => home.node === node)?.places ?? {})
  return new Map(
    known.flatMap(([key, own]) => {
      const place = places.find((each) => holds(each, own))
      const path = nameOnHost(record as Project, node, key)
      return place === undefined || path === null ? [] : [[{ path }, place] as const]
    }),
  )
}

/** Lists the symbolic links that lead to the kept data of removed projects. Each link counts as a use of those data. */
function usesOfRemoved(
  { claims, sightings }: Disk,
  isLiving: (name: string) => boolean,
): readonly PlaceUse[] {
  const isLink = (path: string): boolean =>
    (sightings[path]?.detours ?? []).some(
      ({ entry, kind }) => kind === 'link' && posix.basename(entry) === posix.basename(path),
    )
  return Object.entries(claims).flatMap(([name, { used }]) =>
    Object.entries(isLiving(name) ? {} : placesOfMark(used)).flatMap(([key, mount]): PlaceUse[] =>
      key.startsWith('folder:') && 'path' in mount && isLink(mount.path)
        ? [{ kind: 'project', name, project: name, mount, isWriter: true, isRunning: false, isRemoved: true }]
        : [],
    ),
  )
}
