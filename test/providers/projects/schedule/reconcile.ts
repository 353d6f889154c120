import { reconcileGroups } from '../../../../providers/projects/groups/reconcile.ts'
import type { Project } from '../../../../providers/projects/model/project.ts'
import type { SchedulerView } from '../../../../providers/projects/schedule/cluster.ts'

/** Plays one round of the scheduler for a project with one record. */
export function reconcile(project: Project, cluster: SchedulerView): Project | null {
  return reconcileGroups([project], () => cluster)[0] ?? null
}
