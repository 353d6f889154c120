import { type OperationKind, operationOf } from '../../../model/operation.ts'
import type { Move } from '../../../model/project.ts'
import type { Rules } from '../rules.ts'
import { BACKUP_RESTORE } from './backup-restore.ts'
import { HOME_RESTORE } from './home-restore.ts'
import { POOL_RULES } from './in-pool.ts'
import { MOVE } from './move.ts'

const RULES: Readonly<Record<OperationKind, Rules>> = {
  ...POOL_RULES,
  move: MOVE,
  'backup-restore': BACKUP_RESTORE,
  'home-restore': HOME_RESTORE,
}

/** Returns the rules for the kind of this operation. */
export function rulesOf(move: Move): Rules {
  return RULES[operationOf(move)]
}
