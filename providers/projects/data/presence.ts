import { shellQuote } from '../../../runtime/shell-quote.ts'
import { ProjectError } from '../model/errors.ts'
import type { DataPlace, Project } from '../model/project.ts'
import type { DataItem } from '../model/version.ts'
import type { DataHost } from './data-host.ts'
import { mountPointOf, mountPoints } from './file-systems.ts'
import { leftMarkOf, type ProjectMarks } from './marks.ts'
import { placeText } from './places.ts'

/** The error of data that are missing or outdated. */
export function noData(message: string): ProjectError {
  return new ProjectError('PRJ_NO_DATA', message)
}

/** @throws ProjectError `PRJ_NO_DATA` if the project has gone on elsewhere since it used this place */
export function demandCurrent(host: DataHost, project: string, place: DataPlace, marks: ProjectMarks): void {
  const mark = leftMarkOf(marks.left, place)
  if (mark === undefined) return
  throw noData(
    `${placeText(place)} on ${host.node} is outdated: the project went on on ${mark.to} at ${mark.at.slice(0, 16)}Z. ` +
      `To go on with the newer data: sudo constellation projects move ${project} ${mark.to} --existing. ` +
      `If those are lost, name ${host.node} in that command`,
  )
}

/** @throws ProjectError `PRJ_NO_DATA` if a path belongs on a file system that is not mounted */
export function demandMounted(
  host: DataHost,
  project: string,
  path: string,
  marks: ProjectMarks,
  { mounted, expected } = mountPoints(),
): void {
  const problem = (point: string) =>
    `${placeText({ path })} on ${host.node} belongs on ${JSON.stringify(point)}, which is not mounted`
  const absent = mountPointOf(
    path,
    expected.filter((point) => !mounted.has(point)),
  )
  if (absent !== null) throw noData(`${problem(absent)}. Mount it, or take it out of /etc/fstab`)
  const former = marks.disks[path]
  if (former === undefined || mounted.has(former)) return
  const mark = shellQuote(host.marks.pathOf(project, 'disks'))
  throw noData(
    `${problem(former)}. Mount it. If the data now lie at that path without it, run there: sudo rm ${mark}`,
  )
}

/**
 * For a place that must exist: a recorded one, an absolute path, an external volume.
 * @throws ProjectError `PRJ_NO_DATA` unless it is there; DockerError
 */
export async function demandPresent(
  host: DataHost,
  project: Project,
  { key, scope }: Pick<DataItem, 'key' | 'scope'>,
  place: DataPlace,
  marks: ProjectMarks,
  signal: AbortSignal,
): Promise<void> {
  const { node, storage } = host
  const isRecorded = project.homes.some((home) => home.node === node && key in home.places)
  const anew = `To go on with the rest of the data: sudo constellation projects move ${project.name} ${node} --existing; with none: --empty`
  // A volume that the user creates is not taken for the data (`witnesses.ts`).
  const back =
    'volume' in place
      ? 'If you put it back, confirm that with --existing'
      : 'Put it back, and the project starts'
  const remedy = isRecorded
    ? `${back}. To restore the newest backup: sudo constellation projects restore ${project.name}. ${anew}`
    : 'Create it there, or choose another host'
  const missing = noData(`${placeText(place, key)} is missing on ${node}. ${remedy}`)
  if ('volume' in place) {
    if (!(await storage.has(place, signal))) throw missing
    return
  }
  const found = await storage.look(place.path, signal)
  if (found === 'missing') throw missing
  if (found !== 'empty' || key in (marks.used?.places ?? {})) return
  // The project has had this path before, but not on this installation of this host. Many empty folders exist everywhere.
  const ranWithIt = project.versions.some(
    ({ number, shape }) => number === project.current && shape.data.some((item) => item.key === key),
  )
  const isSuspect = scope === 'shared' ? mountPointOf(place.path, mountPoints().disks) === null : isRecorded
  if (ranWithIt && isSuspect)
    throw noData(
      `${placeText(place)} is empty on ${node}, which has never run the project with it. Mount or restore its data. ` +
        'If it is meant to be empty, put any file into it',
    )
}
