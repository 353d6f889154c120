import { posix } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { splitKey } from '../../model/data-keys.ts'
import { refused } from '../../model/errors.ts'
import type { DataPlace, Project } from '../../model/project.ts'
import type { Release } from '../../model/release.ts'
import type { DataHost } from '../host/data-host.ts'
import { buildUsedMark, type NameSwap, type ProjectMarks } from '../marks/marks.ts'
import { folderLinksOf } from '../names/folder-links.ts'
import { forgetPool } from '../names/hiding.ts'
import { placesAfter, planSwaps, userNamesOn } from '../names/planning.ts'
import { hasBegun, helperOf, rename } from '../names/renaming.ts'
import { placeText } from '../place-text.ts'
import { type DataLocations, groupsOf, placesOn } from '../places.ts'
import { syncDisks } from '../storage/file-systems.ts'

/**
 * Renames the data of a stopped project without a btrfs pool to the volume names and paths that plain Compose expects, and returns their new locations. It
 * may be repeated. Call it within `DataMarks.alone`.
 * @throws ProjectError `PRJ_REFUSED` if one of those names has other data; then nothing has changed
 */
export async function bringUnderNames(
  host: DataHost,
  project: Project,
  { id, folder }: { readonly id: string; readonly folder: string },
  signal: AbortSignal,
): Promise<DataLocations> {
  const { name, partOf, versions, current } = project
  let marks = await host.marks.read(name, signal)
  if (marks.shown !== null) await forgetPool(host, name, marks.shown, signal)
  const before = placesOn(project, host.node)
  const swaps =
    marks.kept.find((mark) => mark.id === id)?.swaps ??
    (hasBegun(marks, id) ? [] : await planBeside(host, project, { id, folder }, marks, signal))
  if (swaps.length > 0)
    await rename(host, name, { id, swaps, ...(partOf && { composeProject: partOf }) }, marks, signal)
  const places = placesAfter(before, swaps)
  marks = await host.marks.read(name, signal)
  await host.marks.reuse(name, marks.left, Object.values(places), signal)
  const items = versions.find(({ number }) => number === current)?.shape.data ?? []
  await host.marks.write(name, 'used', buildUsedMark(project, marks.used, places, items), signal)
  await syncDisks(signal)
  return places
}

async function planBeside(
  host: DataHost,
  project: Project,
  { id, folder }: Pick<Release, 'id' | 'folder'>,
  marks: ProjectMarks,
  signal: AbortSignal,
): Promise<readonly NameSwap[]> {
  const before = placesOn(project, host.node)
  const usual = await userNamesOn(host, project, { groups: groupsOf(before), marks }, signal)
  const beside = Object.entries(usual).map(([key, name]) => {
    const { kind, rest } = splitKey(key)
    return [key, kind === 'folder' ? { path: posix.resolve(folder, rest) } : name] as const
  })
  const names = Object.fromEntries(beside.filter(([key, name]) => !isDeepStrictEqual(name, before[key])))
  if (Object.keys(names).length === 0) return []
  const links = folderLinksOf(folder, before)
  const linked = await (links.length === 0 ? [] : helperOf(host).run('unlinkNames', [links], signal))
  const planned = await planSwaps(host, project.name, { id, names, marks }, signal)
  const taken = Object.entries(names).find(([key]) => !planned.some((swap) => swap.key === key))
  if (taken !== undefined) {
    if (linked.length > 0) await helperOf(host).run('linkNames', [linked, folder], signal)
    throw refused(
      `${placeText(taken[1])} on ${host.node} has other data, or something else uses it; move those aside, or choose another folder`,
    )
  }
  return planned.map(({ hasData: _, ...swap }) => {
    const place = before[swap.key] as DataPlace
    return 'volume' in place ? { ...swap, staged: place } : { ...swap, source: place }
  })
}
