import { isDeepStrictEqual } from 'node:util'
import { mayBegin } from '../conflicts.ts'
import { isRestoredTogether } from '../model/groups.ts'
import type { Project } from '../project.ts'
import { isRemoved } from '../record.ts'
import { assign } from './assigning.ts'
import { type Cluster, currentReport, type SchedulerView, statusOf } from './cluster.ts'
import { lacksUpstream } from './dependencies.ts'
import { recordPlaces } from './homes.ts'
import { failBack, retry, retryInPlace } from './improving.ts'
import { advanceOperation, judgeStart } from './operations/advance.ts'
import { isMovedTogether } from './operations/together.ts'
import { place } from './placing.ts'
import { advanceRelease } from './releasing.ts'
import { advanceRollout } from './rollout.ts'
import { scale } from './scaling.ts'
import { chooseStandby } from './standby/choosing.ts'
import { beginPoolMove, recordEpoch } from './standby/switching.ts'
import { arm, takeOver } from './standby/takeover.ts'
import { whyUnreadable } from './unreadable.ts'
import { secretChanged } from './versions.ts'

/**
 * How often `decide` repeats its list of decisions. One decision can enable another, as when a finished rollout frees a spare. Any
 * remaining work is done in the scheduler's next round.
 */
const PASSES_MAX = 5

const DECISIONS = [place, advanceOperation, advanceRollout, secretChanged, improve]
const DECISIONS_WITH_STANDBY = [
  recordEpoch,
  chooseStandby,
  place,
  advanceOperation,
  // The rollout of `rollback --with-data` must learn at once if its restore ends with the switch.
  judgeStart,
  advanceRollout,
  takeOver,
  beginPoolMove,
  arm,
  secretChanged,
  improve,
]

/** `groups/reconcile.ts` takes these decisions for all groups of a split project at once. */
const SHARED_DECISIONS: readonly (typeof DECISIONS)[number][] = [advanceRollout, secretChanged]

/**
 * Computes the next record of a project. Returns `project` itself if nothing needs to change, and null if the record should be
 * deleted.
 * @param isGroup leaves the shared decisions to the caller
 */
export function reconcile(project: Project, cluster: SchedulerView, isGroup = false): Project | null {
  let next = recordPlaces(project, cluster)
  if (isRemoved(project)) {
    next = retry(assign(next, cluster), cluster)
    if (awaitedByRemoval(next, cluster).length === 0) return null
  } else next = advanceRelease(decide(next, cluster, isGroup), cluster)
  return isDeepStrictEqual(next, project) ? project : next
}

/** Returns the hosts that have not yet confirmed the removal of a project's containers, and of its data if that was requested. */
export function awaitedByRemoval(project: Project, cluster: Cluster): readonly string[] {
  return project.assignments
    .filter(
      (each) =>
        currentReport(project, each, cluster)?.state !== 'ready' && statusOf(cluster, each.node) !== 'gone',
    )
    .map(({ node }) => node)
}

function decide(project: Project, cluster: SchedulerView, isGroup: boolean): Project {
  const skipped = [
    ...(isGroup ? SHARED_DECISIONS : []),
    ...(isRestoredTogether(project) || isMovedTogether(project) ? [advanceOperation, judgeStart] : []),
  ]
  let next = project
  for (let pass = 0; pass < PASSES_MAX; pass++) {
    const before = next
    for (const decision of next.standby === undefined ? DECISIONS : DECISIONS_WITH_STANDBY)
      if (!skipped.includes(decision)) next = assign(decision(next, cluster), cluster)
    if (isDeepStrictEqual(next, before)) break
  }
  return next
}

/** Retries failed copies, scales by load and fails back. */
export function improve(project: Project, cluster: SchedulerView): Project {
  const { current } = project
  if (!cluster.isSettled || !mayBegin('improve', project) || current === null) return project
  // No other host could start an unreadable version, so the containers that still run must stay.
  if (whyUnreadable(project, current, cluster) !== null) return project
  if (lacksUpstream(project, cluster)) return retryInPlace(project, cluster)
  return failBack(scale(retry(project, cluster), cluster), cluster)
}
