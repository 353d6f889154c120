import { checkJobOf } from '../../../../providers/projects/backups/checks.ts'
import type { BackupRecords } from '../../../../providers/projects/backups/standing.ts'
import { backupTasksOf } from '../../../../providers/projects/backups/tasks.ts'
import { type BackupPolicy, backupJobOf } from '../../../../providers/projects/model/backup-policy.ts'
import type { Cluster } from '../../../../providers/projects/schedule/cluster.ts'
import type { ProjectStore } from '../../../../providers/projects/store.ts'
import { NEW_JOB } from '../../../../providers/schedules/job.ts'

/** Returns the tasks of a policy with the results of their runs, as this node has them. */
export function backupRecordsOf(
  { jobs }: { readonly jobs: Pick<ProjectStore['jobs'], 'values'> },
  policy: BackupPolicy,
  cluster: Cluster,
): BackupRecords {
  const job = jobs.values.get(backupJobOf(policy.name)) ?? NEW_JOB
  const checks = jobs.values.get(checkJobOf(policy.name)) ?? NEW_JOB
  return { tasks: backupTasksOf(policy, job, cluster), job, checks }
}
