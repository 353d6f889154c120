import type { Group } from '../projects/groups.ts'
import { FROM_FILE } from './from-file.ts'
import { CLUSTER, GITEA, WIPE } from './gitea.ts'
import { AGENT_KILLS, FIRST_RESTORE, TRANSFER_KILLS } from './kills.ts'
import { KIT } from './kit.ts'
import { SCHEDULE } from './schedule.ts'
import { SIZE } from './size.ts'
import { SPLIT } from './split.ts'
import { TARGETS } from './targets.ts'
import { WITH_STANDBY } from './with-standby.ts'

/** For the command line, where it stands among the rows. */
export const BACKUP = { name: 'backup', what: 'all groups that begin with backup-' }

export const BACKUP_GROUPS: readonly Group[] = [
  {
    name: 'backup-kills',
    what: 'kill -9 of the agent at each step',
    scenes: [FIRST_RESTORE, ...AGENT_KILLS],
  },
  {
    name: 'backup-targets',
    what: 'broken transfers and bad targets',
    scenes: [FIRST_RESTORE, ...TRANSFER_KILLS, ...TARGETS],
  },
  {
    name: 'backup-schedule',
    what: 'a schedule, and restores with a standby',
    scenes: [FIRST_RESTORE, SCHEDULE, ...WITH_STANDBY],
  },
  { name: 'backup-size', what: '2 GB and 50,000 files, beside plain restic', isTimed: true, scenes: [SIZE] },
  { name: 'backup-split', what: 'a project with two groups that have data', scenes: [SPLIT] },
  { name: 'backup-gitea', what: 'Gitea is backed up in each way, and loses its host', scenes: GITEA },
  { name: 'backup-wipe', what: 'Gitea comes back after the loss of all hosts', scenes: WIPE },
  { name: 'backup-file', what: 'an exported folder brings a project back', scenes: [FROM_FILE] },
  KIT,
  {
    name: 'backup-cluster',
    what: 'the whole cluster comes back after the loss of all hosts',
    scenes: CLUSTER,
  },
]
