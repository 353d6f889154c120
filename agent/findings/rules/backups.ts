import type { ScheduleState } from '../../cluster/snapshot/schedule.ts'
import { explained, type Finding, finding } from '../finding.ts'

const LATE_MS_MAX = 300_000

/** What is wrong with the scheduled snapshots of a node. */
export function backupFindings(node: string, { failure, lateMs, tookMs }: ScheduleState): readonly Finding[] {
  if (failure !== null)
    return [
      finding('backup-failed', {
        node,
        ...explained(`${node} could not save its scheduled snapshot`, failure),
      }),
    ]
  if (lateMs <= LATE_MS_MAX + 2 * tookMs) return []
  const seen = `the scheduled snapshot of ${node} has been due for ${Math.floor(lateMs / 60_000)} minutes`
  return [finding('backup-overdue', { node, seen })]
}
