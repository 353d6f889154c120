import type { Project } from '../../../../providers/projects/project.ts'
import { isVerification } from '../../../../providers/projects/record.ts'
import type { Cluster } from '../../../../providers/projects/schedule/cluster.ts'
import { summaryOf } from '../../../../providers/projects/schedule/summary.ts'
import { whyUnreadable } from '../../../../providers/projects/schedule/unreadable.ts'
import type { Revision } from '../../../../providers/sources/source.ts'
import type { Finding } from '../../../findings/finding.ts'
import { failedVersion, stuckMove, stuckRemoval, stuckRollout } from './rules/changes.ts'
import { awayHosts, missingCopies, troubledCopies } from './rules/copies.ts'
import { undeployedRevision } from './rules/following.ts'
import { standbyInSameZone, troubledPools, unprotected, waitingTakeover } from './rules/standby.ts'
import { missingFiles } from './rules/unreadable.ts'
import { withNames } from './rules/with-names.ts'

/** What is wrong with one project. What a user has asked for is no finding. @param revision the current one of the source that it follows */
export function projectFindings(project: Project, cluster: Cluster, revision?: Revision): readonly Finding[] {
  // The result of the verification tells what was wrong.
  if (isVerification(project)) return []
  const facts = { project, summary: summaryOf(project, cluster), cluster }
  const behind = undeployedRevision(project, revision)
  // Both would tell of the same failure, but only that of the version says that nothing runs.
  const isTold =
    behind.length > 0 &&
    project.current !== null &&
    project.follows?.version === project.versions.at(-1)?.number
  const isWanted = project.wanted === 'running'
  const shouldRun = isWanted && (project.current !== null || project.rollout !== null)
  // Without the files every copy has the same trouble, which one finding tells.
  const hasFiles = whyUnreadable(project, project.current, cluster) === null
  return [
    missingFiles,
    ...(shouldRun ? [awayHosts, missingCopies, waitingTakeover, unprotected, standbyInSameZone] : []),
    ...(shouldRun && hasFiles ? [troubledCopies] : []),
    ...(isWanted && !isTold ? [failedVersion] : []),
    () => behind,
    troubledPools,
    ...[stuckRemoval, stuckMove, stuckRollout],
  ].flatMap((rule) => rule(facts).map((each) => withNames(each, project.name)))
}
