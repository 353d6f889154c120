import { isDeepStrictEqual } from 'node:util'
import { isSplit, splitOf } from '../model/groups.ts'
import type { Project } from '../project.ts'
import { isRemoved } from '../record.ts'
import { assign } from '../schedule/assigning.ts'
import type { Cluster } from '../schedule/cluster.ts'
import { removed } from '../schedule/commands.ts'
import { reconcile } from '../schedule/reconcile.ts'
import { secretChanged } from '../schedule/versions.ts'
import { withCopyNumbers } from './copy-numbers.ts'
import { judgeProbation } from './probation.ts'
import { advanceRestoreOfGroups } from './restoring.ts'
import { advanceReturnOfGroups } from './returning.ts'
import { advanceTogether, type ViewOfGroup, withFailureShared, withJobs } from './rollout.ts'

/** As `reconcile`, for all records of one project, the main one first. The results have the same order. */
export function reconcileGroups(
  records: readonly Project[],
  viewOf: ViewOfGroup,
): readonly (Project | null)[] {
  const groups = judgeProbation(records, viewOf)
  const restored = advanceRestoreOfGroups(groups, viewOf)
  if (restored !== groups) return restored
  const returned = advanceReturnOfGroups(groups, viewOf)
  if (returned !== groups) return returned
  if (!groups.some(isSplit)) return groups.map((each) => reconcile(each, viewOf(each)))
  // Each group sees where the others have just been placed.
  const alone = new Map<string, Project | null>()
  for (const record of groups) {
    const view = viewOf(record)
    const projects = view.projects.map((each) => alone.get(each.name) ?? each)
    alone.set(record.name, reconcile(withJobs(record, view), { ...view, projects }, true))
  }
  const remaining = [...alone.values()].filter((each) => each !== null)
  const decided = decideTogether(
    remaining.filter((each) => !isRemoved(each)),
    viewOf,
  )
  return groups.map((record) => {
    const next = [...decided, ...remaining].find(({ name }) => name === record.name)
    // Users follow a removal by the main record, so that goes last.
    if (next === undefined) return record.partOf === undefined && remaining.length > 0 ? record : null
    return isDeepStrictEqual(next, record) ? record : next
  })
}

function decideTogether(groups: readonly Project[], viewOf: ViewOfGroup): readonly Project[] {
  const [first] = groups
  if (first === undefined) return []
  const cluster = viewOf(first)
  const assigned = (records: readonly Project[]): readonly Project[] =>
    records.map((each) => assign(each, cluster))
  const advanced = advanceTogether(assigned(withStopShared(withFailureShared(groups, cluster.nowMs))), viewOf)
  return assigned(withChangedSecrets(withoutEmptyGroups(advanced, cluster), cluster)).map((each) =>
    isRemoved(each) ? each : withCopyNumbers(withJobs(each, cluster)),
  )
}

/** Once `rollback --with-data` has restored the data of one group, the version that it replaces must not run in any. */
function withStopShared(groups: readonly Project[]): readonly Project[] {
  if (!groups.some(({ rollout }) => rollout?.wasStopped)) return groups
  const resumes = groups.some(({ rollout }) => rollout?.resumes)
  return groups.map((each) => ({
    ...each,
    rollout: each.rollout && { ...each.rollout, wasStopped: true, ...(resumes && { resumes }) },
  }))
}

/** Begins to roll out a changed secret, but only if all groups can. */
function withChangedSecrets(groups: readonly Project[], cluster: Cluster): readonly Project[] {
  const next = groups.map((each) => secretChanged(each, cluster))
  return next.every((each) => isRemoved(each) || !groups.includes(each)) ? next : groups
}

/** Removes the groups that the current version lacks, and those that a failed update has added. Their data stay. */
function withoutEmptyGroups(groups: readonly Project[], cluster: Cluster): readonly Project[] {
  const main = groups.find(({ partOf }) => partOf === undefined)
  if (main === undefined || groups.some(({ rollout, move }) => rollout !== null || move?.backup))
    return groups
  const isNeeded = (record: Project): boolean =>
    record === main || splitOf(main)?.groups.some(({ name }) => name === record.name) === true
  return groups.map((each) => (isNeeded(each) ? each : removed(each, { withData: false }, cluster)))
}
