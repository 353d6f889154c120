/*
 * Names that have data again. A move sets the data of its source aside, and blocks their names. Whatever lies under such a name
 * afterwards was put there by somebody, so the mark of the move says nothing about it. These functions throw DockerError or ResticError.
 */

import type { DataPlace, Home } from '../../model/project.ts'
import { readPlaceContents } from '../host/contents.ts'
import type { DataHost } from '../host/data-host.ts'
import { leftMarkOf, type ProjectMarks } from '../marks/marks.ts'
import { holds, holdsAny, pickPlaces } from '../places.ts'
import { probeContents } from '../storage/lookups.ts'
import { isBound } from '../storage/volumes.ts'

/** Returns the volume names and paths from which a project's stale data were renamed aside on this host, and which hold data again now. */
export async function refilledNames(
  host: DataHost,
  { left, renamed }: ProjectMarks,
  signal: AbortSignal,
): Promise<readonly DataPlace[]> {
  // A move back takes its names out of the marker file of stale data, which may go on listing an unnamed volume.
  const vacated = renamed.flatMap(({ id, places }) => {
    const stale = left.filter((mark) => mark.id === id && mark.isFinal)
    return Object.values(places).filter((name) => leftMarkOf(stale, name) !== undefined)
  })
  const foundAt = await probeContents(host.storage, vacated, signal)
  const taken: DataPlace[] = []
  // A volume that only blocks a name is recognised by inspecting it in Docker, which saves starting a helper container.
  for (const name of vacated.filter((each) => ['filled', 'file'].includes(foundAt(each)))) {
    const volume = 'volume' in name ? await host.storage.volume(name.volume, signal) : null
    if (volume === null || !isBound(volume)) taken.push(name)
  }
  const contents = await readPlaceContents(host, taken, { limitMs: 0 }, signal)
  return taken.filter((_, at) => contents[at]?.hasData !== false)
}

/** Returns the contents of a project's marker files, changed so that the given volume names and paths no longer count as stale. */
export function unmarkRefilled(marks: ProjectMarks, names: readonly DataPlace[]): ProjectMarks {
  const isStale = (place: DataPlace): boolean => !names.some((name) => holds(name, place))
  return { ...marks, left: marks.left.map((mark) => ({ ...mark, places: pickPlaces(mark.places, isStale) })) }
}

/** Unmarks as stale the volumes and folders that were refilled after a move and chosen by a first deploy. Returns the markers. Call it in `DataMarks.alone`. */
export async function acceptRefilled(
  host: DataHost,
  project: string,
  home: Home,
  marks: ProjectMarks,
  signal: AbortSignal,
): Promise<ProjectMarks> {
  const chosen = (await refilledNames(host, marks, signal)).filter((name) => holdsAny(name, home.places))
  if (chosen.length === 0) return marks
  await host.marks.reuse(project, marks.left, chosen, signal)
  return host.marks.read(project, signal)
}
