import type { Contender } from '../contender.ts'
import { constellation } from './constellation.ts'
import { keepalived } from './keepalived.ts'
import { TUNNELS } from './tunnels.ts'

/** The columns of the table. */
export const CONTENDERS: readonly Contender[] = [
  constellation('off'),
  constellation('on'),
  TUNNELS,
  keepalived(false),
  keepalived(true),
]
