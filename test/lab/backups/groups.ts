import type { Group } from '../projects/groups.ts'
import { KIT } from './kit.ts'
import { SIZE } from './size.ts'

/** For the command line, where it stands among the rows. */
export const BACKUP = { name: 'backup', what: 'all groups that begin with backup-' }

export const BACKUP_GROUPS: readonly Group[] = [
  { name: 'backup-size', what: '2 GB and 50,000 files, beside plain restic', isTimed: true, scenes: [SIZE] },
  KIT,
]
