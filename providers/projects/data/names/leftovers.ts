/* Disposable data stay on each host that has run a project. Once the project keeps them on another host, they are stale. */

import { COMPOSE_LABELS } from '../../../docker/labels/compose-labels.ts'
import type { DataPlace, Project } from '../../project.ts'
import { versionOf } from '../../record.ts'
import type { DataItem } from '../../version.ts'
import type { DataHost } from '../data-host.ts'
import { canContinue } from '../declared.ts'
import { type LeftMark, leftMarkOf, type ProjectMarks } from '../marks.ts'
import { composeNamesOf } from '../origins.ts'
import { shortHash, usualPlace } from '../places.ts'
import { hasBegun } from './renaming.ts'
import { isBound } from './volumes.ts'

/** Returns the items that an earlier version has had as disposable, and that the project now keeps on other hosts than this one. */
export function keptElsewhere(project: Project, node: string): readonly DataItem[] {
  const { name, versions, current, homes, formerHomes = [], assignments, rollout, move } = project
  const isHere =
    [...homes, ...formerHomes].some((home) => home.node === node) ||
    assignments.some((each) => each.node === node && each.role !== 'spare')
  if (isHere || homes.length === 0 || rollout !== null || move !== null) return []
  const namesOf = (item: DataItem): readonly string[] => [item.key, ...composeNamesOf(item, [name])]
  const disposable = versions.flatMap(({ shape }) => shape.data.filter(canContinue)).flatMap(namesOf)
  return (versionOf(project, current)?.shape.data ?? []).filter(
    (item) => item.scope === 'local' && namesOf(item).some((each) => disposable.includes(each)),
  )
}

/** Returns a mark that sets aside what this host still has of those items; null if it has nothing. @throws DockerError */
export async function leftoverMark(
  host: DataHost,
  project: Project,
  marks: ProjectMarks,
  signal: AbortSignal,
): Promise<LeftMark | null> {
  const { used, left } = marks
  const items = keptElsewhere(project, host.node)
  const [{ at = '' } = {}, [home]] = [versionOf(project, project.current), project.homes]
  const id = `d${shortHash(at)}`
  // If this host has had the data since that version, the record is an old one, and they may be the live data.
  if (home === undefined || (used?.versionAt ?? '') >= at || hasBegun(marks, id)) return null
  const places: Record<string, DataPlace> = {}
  for (const item of items) {
    const place = used?.places[item.key] ?? (item.volume && usualPlace(project.name, item, ''))
    if (place && !leftMarkOf(left, place) && (await hasOwnData(host, project.name, place, signal)))
      places[item.key] = place
  }
  if (Object.keys(places).length === 0 || !(await host.mayName?.(signal))) return null
  return { id, at: new Date().toISOString(), to: home.node, places, isFinal: true, vacates: true }
}

async function hasOwnData(
  { storage }: DataHost,
  project: string,
  place: DataPlace,
  signal: AbortSignal,
): Promise<boolean> {
  if ('path' in place) return storage.has(place, signal)
  const found = await storage.volume(place.volume, signal)
  return found !== null && !isBound(found) && found.Labels?.[COMPOSE_LABELS.project] === project
}
