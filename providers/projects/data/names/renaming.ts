/* Changes what lies under the user's names. Call these functions within `DataMarks.alone`. They throw ProjectError, DockerError or ResticError. */

import { COMPOSE_LABELS } from '../../../docker/labels/compose-labels.ts'
import type { NameChange } from '../../../host-files/name-changes.ts'
import type { DataPlace } from '../../model/project.ts'
import { noData } from '../errors.ts'
import type { DataHost } from '../host/data-host.ts'
import type { NameHelper } from '../host/name-helper.ts'
import type { KeptMark, NameSwap, ProjectMarks } from '../marks/marks.ts'
import { placeText } from '../place-text.ts'
import { type DataLocations, pathsOf, volumeLabels } from '../places.ts'
import { syncDisks } from '../storage/file-systems.ts'
import { BLOCKER_LABEL } from '../storage/storage.ts'
import { createBound, dropVolume, isBound, nowhereOf } from '../storage/volumes.ts'
import { isEmpty } from './planning.ts'

/** Renames of volumes and folders that are carried out together, and only once. */
export type Renaming = Required<Pick<KeptMark, 'id' | 'swaps'>> &
  Pick<KeptMark, 'ceded' | 'movedTo' | 'composeProject'>

/** Tells whether the renaming of volumes and folders with this id has begun or ended on this host. */
export function hasBegun({ kept, renamed }: ProjectMarks, id: string): boolean {
  return [...kept, ...renamed].some((mark) => mark.id === id)
}

/** Carries out a set of renames of volumes and folders, or what is left of it. @param marks the project's marker files before this call */
export async function rename(
  host: DataHost,
  project: string,
  renaming: Renaming,
  marks: ProjectMarks,
  signal: AbortSignal,
): Promise<void> {
  const { id, swaps } = renaming
  if (marks.renamed.some((mark) => mark.id === id)) return dropStaged(host, swaps, signal)
  let mark = marks.kept.find((each) => each.id === id)
  if (mark === undefined) {
    // The staged data must exist before a rename's marker file is written: from then on, their absence is taken to mean that they were already renamed.
    const staged = swaps.flatMap((swap) => swap.source ?? swap.staged ?? [])
    const existing = await host.storage.existing(pathsOf(staged), signal)
    for (const place of staged) if ('path' in place && !existing.has(place.path)) throw gone(host, place)
    const by = (field: 'kept' | 'name'): DataLocations =>
      Object.fromEntries(swaps.map((swap) => [swap.key, swap[field]]))
    mark = { ...renaming, at: new Date().toISOString(), places: by('kept'), names: by('name') }
    await host.marks.write(project, `kept-${id}`, mark, signal)
  }
  await finish(host, project, mark, signal)
}

/** Finishes the renames of volumes and folders that a crash has interrupted. Returns false if there were none. */
export async function finishRenamings(
  host: DataHost,
  project: string,
  marks: ProjectMarks,
  signal: AbortSignal,
): Promise<boolean> {
  const begun = marks.kept.filter(
    ({ id, swaps }) => swaps !== undefined && !marks.renamed.some((mark) => mark.id === id),
  )
  for (const mark of begun) await finish(host, project, mark, signal)
  return begun.length > 0
}

/** Returns the host's helper for renaming data. @throws ProjectError on a host that has none */
export function helperOf({ names, node }: DataHost): NameHelper {
  if (names === undefined)
    throw noData(`${node} cannot rename data; install the agent on the host itself, with Docker`)
  return names()
}

async function finish(host: DataHost, project: string, mark: KeptMark, signal: AbortSignal): Promise<void> {
  const { storage, marks } = host
  const { id, at, names, swaps = [], ceded, movedTo, composeProject = project } = mark
  const link = movedTo === undefined ? undefined : nowhereOf(project, movedTo)
  const changes: NameChange[] = []
  for (const swap of swaps) {
    const change =
      'path' in swap.name
        ? pathChange(swap, link)
        : await volumeChange(host, { project, composeProject }, swap, signal)
    if (change !== null) changes.push(change)
  }
  // The rename's marker file and Docker's new volumes must be on the disk before any data are renamed.
  await syncDisks(signal)
  if (changes.length > 0) await helperOf(host).run('changeNames', [changes, host.dataDir()], signal)
  // The helper container of a move that has just switched still mounts the volumes that are deleted next.
  await host.moveHelpers?.peek()?.untilGone(project)
  for (const { key, name, staged } of swaps) {
    if (staged !== undefined || 'path' in name) continue
    // If a container keeps an emptied volume from being deleted, no unmountable placeholder is needed: the volume has lost its folder, so each mount fails.
    if (!(await dropVolume(storage, project, name.volume, signal)) || link === undefined) continue
    const labels = { ...volumeLabels(project, key), [BLOCKER_LABEL]: movedTo ?? '' }
    await createBound(storage, { name: name.volume, device: link, labels }, signal)
  }
  await marks.write(project, `renamed-${id}`, { id, at, places: names, ...(ceded && { ceded }) }, signal)
  await syncDisks(signal)
  // Staging volumes are deleted only after the rename is recorded as done. Before that, a missing staging volume proves that somebody has deleted its data.
  for (const { staged } of swaps)
    if (staged && 'volume' in staged) await storage.deleteVolume(staged.volume, signal)
}

/** Deletes the emptied staging volumes that are left if the agent crashed just after it had finished a renaming. */
async function dropStaged(host: DataHost, swaps: readonly NameSwap[], signal: AbortSignal): Promise<void> {
  for (const { staged } of swaps)
    if (
      staged &&
      'volume' in staged &&
      (await host.storage.has(staged, signal)) &&
      (await isEmpty(host, staged, signal))
    )
      await host.storage.deleteVolume(staged.volume, signal)
}

function pathChange(
  { name, resolved, kept, staged, source }: NameSwap,
  link: string | undefined,
): NameChange {
  const pathOf = (place: DataPlace): string => ('path' in place ? place.path : '')
  return {
    resolved: resolved ?? pathOf(name),
    kept: pathOf(kept),
    ...(staged ? { staged: pathOf(staged) } : link && { link }),
    ...(source && { source: pathOf(source) }),
  }
}

/** Docker cannot rename a volume, so the volumes' folders are swapped. Creates the volumes for that; returns null if nothing must move. */
async function volumeChange(
  host: DataHost,
  { project, composeProject }: { readonly project: string; readonly composeProject: string },
  { key, name, staged, kept }: NameSwap,
  signal: AbortSignal,
): Promise<NameChange | null> {
  const { storage, node } = host
  const inspect = (place: DataPlace) => storage.volume('volume' in place ? place.volume : '', signal)
  const [from, found] = [staged && (await inspect(staged)), await inspect(name)]
  if (staged && from === null) throw gone(host, staged)
  const hasData = found !== null && !isBound(found)
  if (!from && !hasData) return null
  if (found !== null && !hasData && !(await dropVolume(storage, project, found.Name, signal)))
    throw noData(
      `${placeText(name)} on ${node} cannot get the data while a container has it; \`docker ps -a --filter volume=${found.Name}\` shows which to remove`,
    )
  // If the target volume had no data, nothing is set aside: its new, empty folder is deleted together with the staging volume.
  const keptVolume = hasData ? kept : null
  if (!hasData) await storage.create(name, volumeLabels(composeProject, key), signal)
  if (keptVolume) await storage.create(keptVolume, { [COMPOSE_LABELS.project]: project }, signal)
  const [to, aside] = [await inspect(name), keptVolume && (await inspect(keptVolume))]
  if (to === null) throw gone(host, name)
  return {
    resolved: to.Mountpoint,
    kept: aside?.Mountpoint ?? `${from?.Mountpoint}.unused`,
    ...(from && { staged: from.Mountpoint }),
  }
}

function gone({ node }: DataHost, place: DataPlace): Error {
  return noData(`${placeText(place)} has gone from ${node} before its data got their name`)
}
