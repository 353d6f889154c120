import type { Contender } from '../contender.ts'
import { constellation } from './constellation.ts'
import { keepalived } from './keepalived.ts'

/** The columns of the table. */
export const CONTENDERS: readonly Contender[] = [
  constellation('off'),
  constellation('on'),
  keepalived(false),
  keepalived(true),
]
