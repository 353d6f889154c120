import { posix } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import type { DataPlace, Home, Project } from '../project.ts'
import { pathBelow } from '../spec/mounts.ts'
import type { DataItem } from '../version.ts'
import type { DataHost } from './data-host.ts'
import { syncDisks } from './file-systems.ts'
import { type CopyMark, leftMarkOf, type ProjectMarks, type UsedMark } from './marks.ts'
import { type DataLocations, leftBehindText, placeText, shortHash } from './places.ts'

/** What the record says about the data on a host; also about those that no copy uses now. */
export function homeOf({ homes, formerHomes = [] }: Project, node: string): Home | undefined {
  return [...homes, ...formerHomes].find((home) => home.node === node)
}

/**
 * Brings the marks of this host up to what has become of moves, deletes the copies of those that were given up, and answers the
 * marks. It acts only on what a record shows to have happened, so an old record does no harm. Call it within `DataMarks.alone`.
 * @throws DockerError, ProjectError
 */
export async function settle(host: DataHost, project: Project, signal: AbortSignal): Promise<ProjectMarks> {
  return (await updateMarks(host, project, signal)) ?? host.marks.read(project.name, signal)
}

/** As `settle`, but returns null if the marks have changed, since reading them again takes a container. */
export async function updateMarks(
  host: DataHost,
  project: Project,
  signal: AbortSignal,
): Promise<ProjectMarks | null> {
  const { marks, node } = host
  const { name } = project
  const home = homeOf(project, node)
  if (home?.restoredBy !== undefined) await host.restores().complete(project, signal)
  const before = await marks.read(name, signal)
  const isHome = (places: DataLocations) =>
    home !== undefined &&
    Object.entries(places).every(([key, place]) => isDeepStrictEqual(home.places[key], place))
  const outcomeOf = (id: string) => project.outcomes.find(({ of }) => of === id)?.result
  const hasMoved = (id: string) =>
    outcomeOf(id) === 'done' || (project.move?.id === id && project.move.step === 'starting')
  const steps: (() => Promise<void>)[] = []

  for (const mark of before.left) {
    const isOver = outcomeOf(mark.id) !== undefined
    if (home?.acceptedAt !== undefined && home.acceptedAt > mark.at && namesAny(mark.places, home))
      steps.push(() => marks.reuse(name, [mark], Object.values(home.places), signal))
    else if (mark.isFinal) continue
    else if (hasMoved(mark.id) || (isOver && home === undefined))
      steps.push(async () => {
        await marks.write(name, `left-${mark.id}`, { ...mark, isFinal: true }, signal)
        host.log.info(
          { project: name },
          `"${name}" has moved to ${mark.to}; "${leftBehindText(node, mark.places)}"`,
        )
      })
    else if (isOver) steps.push(() => marks.erase(name, `left-${mark.id}`, signal))
  }
  let { used } = before
  for (const copy of before.copies) {
    if (copy.isEqual && (hasMoved(copy.id) || isHome(copy.places)))
      steps.push(async () => {
        used = await keepCopy(host, project, copy, used, signal)
      })
    else if (outcomeOf(copy.id) !== undefined && !namesAny(copy.places, home))
      steps.push(async () => {
        await deleteCopy(host, name, copy, signal)
        await marks.erase(name, `copy-${copy.id}`, signal)
      })
  }
  // The user has told another host to go on without these data, perhaps while this one was away.
  const heir = project.homes.find(
    ({ acceptedAt = '' }) => before.used !== null && acceptedAt > before.used.at,
  )
  const places = ownPlaces(before)
  if (home === undefined && heir?.acceptedAt !== undefined && Object.keys(places).length > 0) {
    const mark = { id: shortHash(heir.acceptedAt), at: heir.acceptedAt, to: heir.node, places, isFinal: true }
    steps.push(() => marks.write(name, `left-${mark.id}`, mark, signal))
  }
  if (steps.length === 0) return before
  for (const step of steps) await step()
  await syncDisks(signal)
  return null
}

/** Deletes the volumes and folders of a copy. Absolute paths stay: they are the user's, and could be a file server's. */
export async function deleteCopy(
  host: DataHost,
  project: string,
  copy: CopyMark,
  signal: AbortSignal,
): Promise<void> {
  await host.moveHelpers?.get().end(project)
  for (const [key, place] of Object.entries(copy.places))
    if (!key.startsWith('path:')) await deletePlace(host, project, place, signal)
}

/** Deletes a volume that no container uses, or a folder that we have made for the project. Others stay. @throws DockerError */
export async function deletePlace(
  host: DataHost,
  project: string,
  place: DataPlace,
  signal: AbortSignal,
): Promise<void> {
  const { storage, log } = host
  const stays = (why: string) =>
    log.warn({ project }, `${placeText(place)} of "${project}" stays, since ${why}`)
  await host.moveHelpers?.peek()?.end(project)
  if ('volume' in place) {
    if (!(await storage.deleteVolume(place.volume, signal))) stays('a container uses it')
    return
  }
  const root = host.dataDir()
  const relative = pathBelow(root, place.path) ?? ''
  if (relative.split(/[./]/)[0] !== project) return stays('it lies outside of the folders of the project')
  await storage.deletePath(root, relative, signal)
  for (let above = posix.dirname(relative); above !== '.'; above = posix.dirname(above))
    if ((await storage.look(posix.join(root, above), signal)) === 'empty')
      await storage.deletePath(root, above, signal)
}

async function keepCopy(
  { marks }: DataHost,
  project: Project,
  copy: CopyMark,
  before: UsedMark | null,
  signal: AbortSignal,
): Promise<UsedMark> {
  const { name, versions, current } = project
  const items = versions.find(({ number }) => number === current)?.shape.data ?? []
  const used = usedMark(project, before, copy.places, items)
  await marks.write(name, 'used', used, signal)
  // Without either mark nothing would find these data after `remove`.
  await syncDisks(signal)
  await marks.erase(name, `copy-${copy.id}`, signal)
  return used
}

/** The mark after `places` have been used for some of these items. */
export function usedMark(
  project: Pick<Project, 'versions'>,
  before: UsedMark | null,
  places: DataLocations,
  items: readonly DataItem[],
): UsedMark {
  const names = { ...before?.names }
  const foreign = new Set(before?.foreign)
  for (const { key, scope, volume } of items.filter((item) => item.key in places)) {
    if (volume?.name) names[key] = volume.name
    else delete names[key]
    if (scope === 'shared' || volume?.isExternal) foreign.add(key)
    else foreign.delete(key)
  }
  const all = { ...before?.places, ...places }
  const at = before !== null && isDeepStrictEqual(all, before.places) ? before.at : new Date().toISOString()
  return {
    ...before,
    at,
    versionAt: newestVersionAt(project),
    places: all,
    names,
    foreign: [...foreign].sort(),
  }
}

/** Tells a record from a later one of the same name, which a restore may have undone. */
export function newestVersionAt({ versions }: Pick<Project, 'versions'>): string {
  return versions.reduce((newest, { at }) => (at > newest ? at : newest), '')
}

/** The used places that no mark calls outdated yet. */
function ownPlaces({ used, left }: ProjectMarks): DataLocations {
  const all = Object.entries(used?.places ?? {})
  return Object.fromEntries(
    all.filter(([key, place]) => !used?.foreign.includes(key) && !leftMarkOf(left, place)),
  )
}

/** Whether a home names any of these places. */
function namesAny(places: DataLocations, home: Home | undefined): boolean {
  const named = Object.values(home?.places ?? {})
  return Object.values(places).some((place) => named.some((each) => isDeepStrictEqual(each, place)))
}
