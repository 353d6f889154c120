import type { Retention } from '../../../../../providers/restic/snapshot.ts'
import { counted, listed } from '../../../../../runtime/words.ts'
import type { BackupTaskStatus } from '../../api/backups/answers.ts'

const UNITS = [
  ['week', 604_800_000],
  ['day', 86_400_000],
  ['hour', 3_600_000],
] as const

/** "every day", "every 6 hours", "on request". */
export function intervalText(ms: number | null): string {
  if (ms === null) return 'on request'
  const [unit, unitMs] = UNITS.find(([, each]) => ms % each === 0) ?? ['minute', 60_000]
  return `every ${ms === unitMs ? unit : counted(Math.round(ms / unitMs), unit)}`
}

/** "7 daily, 4 weekly and 6 monthly". */
export function retentionText(keep: Retention): string {
  return listed(Object.entries(keep).map(([period, count]) => `${count} ${period}`))
}

/** "backup to n3", "verification of n1's data from n3". */
export function taskName({ kind, address, copy, group }: BackupTaskStatus): string {
  const data = `${copy && ` of ${copy}'s data`}${group ? ` of ${group}` : ''}`
  return kind === 'backup' ? `backup${data} to ${address}` : `verification${data} from ${address}`
}
