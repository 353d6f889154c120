/*
 * Blocks the names of a project on hosts that have no data under them, and on which somebody is likely to run `docker compose up`: the
 * standby, a former holder, and a host with the Compose file. Call the functions that change something within `DataMarks.alone`. They
 * throw ProjectError, DockerError or ResticError.
 */

import { posix } from 'node:path'
import { isNamedForConfiguration, splitKey } from '../../model/data-keys.ts'
import type { DataPlace, Project } from '../../model/project.ts'
import { isOnAll, isRemoved, versionOf } from '../../model/record.ts'
import type { DataHost } from '../host/data-host.ts'
import type { ProjectMarks } from '../marks/marks.ts'
import { type DataLocations, groupsOf, homeOf, liesIn, pathsOf, usualPlace, volumeLabels } from '../places.ts'
import { syncDisks } from '../storage/file-systems.ts'
import { BLOCKER_LABEL } from '../storage/storage.ts'
import { createBound, dropBlocker, isBound, nowhereOf } from '../storage/volumes.ts'
import { inspectDisk } from '../usage/owners.ts'
import { belongsOn } from './leftovers.ts'
import { helperOf } from './renaming.ts'

/** Returns the volume names and paths at which plain Compose would create empty data on a host, by key; none if the project runs or has data there. */
export function namesToBlock(project: Project, node: string): DataLocations {
  const { name, partOf = name, homes, folders, placement } = project
  const shape = versionOf(project, project.current)?.shape
  if (!shape || shape.isolation || homes.length === 0 || isRemoved(project) || isOnAll(placement)) return {}
  if (belongsOn(project, node)) return {}
  const folder = folders?.[node]
  const names = shape.data.flatMap((item): (readonly [string, DataPlace])[] => {
    const { kind, rest } = splitKey(item.key)
    if (item.scope !== 'local' || item.volume?.isExternal || item.volume?.hasDriver) return []
    if (kind === 'volume') return [[item.key, usualPlace(partOf, item, '')]]
    // The path of a bind-mounted configuration folder is not made unusable, because a user may create that folder later in order to deploy its files.
    const isData = kind === 'folder' && folder !== undefined && !isNamedForConfiguration(rest)
    return isData ? [[item.key, { path: posix.resolve(folder, rest) }]] : []
  })
  const outermost = groupsOf(Object.fromEntries(names)).map(([key]) => key)
  return Object.fromEntries(names.filter(([key]) => outermost.includes(key)))
}

/** Tells whether a host must keep plain Compose from starting a project with empty data. The standby must, as must a host that has the Compose file. */
export function isBlockingHost({ standby, folders }: Project, node: string): boolean {
  return standby?.node === node || folders?.[node] !== undefined
}

/**
 * On a host where the project does not belong, puts placeholders (unmountable volumes, dangling links) at its unused
 * volume names and data paths, so that `docker compose up` fails instead of starting with empty data. A placeholder that
 * the user deletes is not created again. Once the project has its data on this host, the placeholders are deleted.
 */
export async function blockNames(
  host: DataHost,
  project: Project,
  marks: ProjectMarks,
  signal: AbortSignal,
): Promise<void> {
  const { node, storage } = host
  const { name, homes } = project
  const { blocked, kept, shown, used } = marks
  if (project.move !== null) return
  const home = homeOf(project, node)
  if (blocked && home !== undefined)
    return freeNames(host, name, signal, async (place) => {
      const isOther = 'volume' in place && !liesIn(place, home.places)
      const found = isOther ? await storage.volume(place.volume, signal) : null
      return found !== null && !isBound(found)
    })
  const wasBlocked = (place: DataPlace): boolean =>
    liesIn(place, blocked?.places) ||
    (!liesIn(place, shown?.places) &&
      kept.some(({ movedTo, names }) => movedTo !== undefined && liesIn(place, names)))
  const wanted = Object.entries(namesToBlock(project, node)).filter(([, place]) => !wasBlocked(place))
  const isDue = wanted.length > 0 && (isBlockingHost(project, node) || shown !== null || used !== null)
  if (!isDue || !(await host.mayName?.(signal))) return
  const paths = pathsOf(wanted.map(([, place]) => place))
  const folder = project.folders?.[node] ?? '/'
  const disk = paths.length > 0 ? await inspectDisk(host, { own: [folder, ...paths] }, signal) : null
  const isBlocker = (target: string | undefined): boolean => target?.startsWith(nowhereOf(name, '')) === true
  const stateOf = async (place: DataPlace): Promise<'free' | 'blocked' | 'taken'> => {
    if ('volume' in place) {
      const found = await storage.volume(place.volume, signal)
      return found === null ? 'free' : isBlocker(found.Options?.device) ? 'blocked' : 'taken'
    }
    const [top, seen] = [disk?.sightings[folder], disk?.sightings[place.path]]
    if (isBlocker(seen?.resolved)) return 'blocked'
    const isFree =
      seen?.content === 'missing' && top?.content !== 'missing' && seen.detours.length === top?.detours.length
    return isFree ? 'free' : 'taken'
  }
  const free: typeof wanted = []
  // An interrupted attempt may have left blocker volumes and symlinks that no marker file lists, and that nothing would ever delete.
  const unmarked: typeof wanted = []
  for (const entry of wanted) {
    const state = await stateOf(entry[1])
    if (state === 'free') free.push(entry)
    if (state === 'blocked') unmarked.push(entry)
  }
  if (free.length + unmarked.length === 0) return
  const holder = homes[0]?.node ?? ''
  const target = nowhereOf(name, holder)
  const links = free.flatMap(([, place]) => ('path' in place ? { name: place.path, target } : []))
  if (links.length > 0) await helperOf(host).run('linkNames', [links, folder], signal)
  for (const [key, place] of free) {
    const labels = { ...volumeLabels(name, key), [BLOCKER_LABEL]: holder }
    if ('volume' in place) await createBound(storage, { name: place.volume, device: target, labels }, signal)
  }
  await host.marks.write(
    name,
    'blocked',
    { places: { ...blocked?.places, ...Object.fromEntries([...free, ...unmarked]) } },
    signal,
  )
  await syncDisks(signal)
}

/**
 * Deletes the placeholder volumes and symlinks that kept plain Compose from starting a project (`blockNames`), once the project is
 * removed. Names that somebody has used meanwhile stay in the marker file, so that the listing of the project's data still shows them.
 */
export function freeBlockedNames(host: DataHost, project: string, signal: AbortSignal): Promise<void> {
  return freeNames(host, project, signal, (place) => host.storage.has(place, signal))
}

/** Deletes the placeholders of a project, and leaves in the marker file only the names for which `hasOtherData` holds. */
async function freeNames(
  host: DataHost,
  project: string,
  signal: AbortSignal,
  hasOtherData: (place: DataPlace) => Promise<boolean>,
): Promise<void> {
  const { marks } = host
  const blocked = await deleteBlockers(host, project, signal)
  if (blocked === null) return
  const used = []
  for (const entry of Object.entries(blocked)) if (await hasOtherData(entry[1])) used.push(entry)
  if (used.length === 0) await marks.erase(project, 'blocked', signal)
  else if (used.length < Object.keys(blocked).length)
    await marks.write(project, 'blocked', { places: Object.fromEntries(used) }, signal)
}

/** Deletes the blocker volumes and symlinks that the `blocked` marker file lists, and returns all that it lists; null if there is no such file. */
async function deleteBlockers(
  host: DataHost,
  project: string,
  signal: AbortSignal,
): Promise<DataLocations | null> {
  const { storage, marks } = host
  const { blocked } = await marks.read(project, signal)
  if (!blocked) return null
  const places = Object.values(blocked.places)
  for (const place of places) if ('volume' in place) await dropBlocker(storage, project, place.volume, signal)
  const paths = pathsOf(places)
  const disk = paths.length > 0 ? await inspectDisk(host, { own: paths }, signal) : null
  const links = paths.flatMap((name) => {
    const target = disk?.sightings[name]?.resolved ?? ''
    return target.startsWith(nowhereOf(project, '')) ? { name, target } : []
  })
  if (links.length > 0) await helperOf(host).run('unlinkNames', [links], signal)
  return blocked.places
}
