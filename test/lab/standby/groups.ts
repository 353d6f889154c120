import type { Group } from '../projects/groups.ts'
import { CHAOS } from './chaos.ts'
import { RETURNS, UNFIT } from './failed-starts.ts'
import { IDLE } from './idle.ts'
import { LEAVING } from './leaving.ts'
import { MOVES, PAUSES } from './planned.ts'
import { LIGHT, TAKEOVER } from './power-cuts.ts'
import { TWO_POOLS } from './split.ts'

/** For the command line, where it stands among the rows. */
export const STANDBY = {
  name: 'standby',
  what: 'all groups that begin with standby-, on disks that lose unsynced writes',
}

export const STANDBY_GROUPS: readonly Group[] = [
  { name: 'standby-light', what: 'a takeover and a move of one small container', scenes: [LIGHT] },
  {
    name: 'standby-takeover',
    what: "a power cut of Gitea's holder for each round",
    isTimed: true,
    scenes: [TAKEOVER],
  },
  { name: 'standby-moves', what: 'move, drain and reboot with 2 GB', isTimed: true, scenes: [MOVES] },
  {
    name: 'standby-pauses',
    what: 'the pause for a snapshot, with 200 MB and 2 GB',
    isTimed: true,
    scenes: [PAUSES],
  },
  { name: 'standby-idle', what: 'the processor time of 30 idle projects', scenes: [IDLE] },
  {
    name: 'standby-split',
    what: 'rollback --with-data of two groups, and a drain during a canary',
    scenes: [TWO_POOLS],
  },
  { name: 'standby-failed-starts', what: 'an unfit standby, and starts that fail', scenes: [UNFIT, RETURNS] },
  {
    name: 'standby-leaving',
    what: 'from plain Compose to a standby, and back by release and purge',
    scenes: LEAVING,
  },
  { name: 'standby-chaos', what: 'random faults for --minutes, with three databases', scenes: [CHAOS] },
]
