/* The risks of a restore that the user can avoid, each with the way to do so. The preview shows them before it asks. */

import { groupsOf } from '../../../../providers/projects/model/groups.ts'
import type { Project } from '../../../../providers/projects/model/project.ts'
import { isRemoved } from '../../../../providers/projects/model/record.ts'
import type { RestoreSource } from './groups.ts'
import type { BackupSearch } from './listing.ts'

/** Warns of each backup that has the data of one version with the writes of the next, and names the last one without those. */
export function canaryNotes(sources: readonly RestoreSource[], { found }: BackupSearch): readonly string[] {
  return sources.flatMap(({ found: { id, version, canary, atMs, copy, group }, isOfOtherGroup }) => {
    if (canary === undefined || isOfOtherGroup) return []
    const before = found.findLast(
      (each) => each.atMs < atMs && each.canary === undefined && each.copy === copy && each.group === group,
    )
    const other = before ? `, or choose the last backup from before with --backup ${before.id}` : ''
    return `The backup ${id} was created while version ${canary} waited to be promoted. It has version ${version}, and data that version ${canary} may have migrated. If those do not fit, deploy the newer files after the restore${other}.`
  })
}

/** Warns if a project that runs cannot go back from a failed start, because the restore adds or removes a group. */
export function regroupingNotes(
  name: string,
  records: readonly Project[],
  sources: readonly RestoreSource[],
  projects: readonly Project[],
): readonly string[] {
  const living = groupsOf(name, projects).filter((each) => !isRemoved(each) && each.current !== null)
  const changesGroups = records.some(
    (record) =>
      record.move !== null &&
      ![living, sources].every((all) => all.some((each) => each.name === record.name)),
  )
  if (!changesGroups || !living.some(({ wanted }) => wanted === 'running')) return []
  return [
    `The restore changes the groups, so the project does NOT go back by itself if it fails to start. To try the backup first, add --as ${name}-trial.`,
  ]
}
