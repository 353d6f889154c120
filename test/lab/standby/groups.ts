import type { Group } from '../projects/groups.ts'
import { CHAOS } from './chaos.ts'
import { IDLE } from './idle.ts'
import { BY_HAND } from './leaving.ts'
import { LARGE } from './planned.ts'
import { LIGHT, TAKEOVER } from './power-cuts.ts'

/** For the command line, where it stands among the rows. */
export const STANDBY = {
  name: 'standby',
  what: 'all groups that begin with standby-, on disks that lose unsynced writes',
}

export const STANDBY_GROUPS: readonly Group[] = [
  {
    name: 'standby-light',
    what: 'a takeover and a move of one small container, and its pool after a purge',
    scenes: [LIGHT, BY_HAND],
  },
  {
    name: 'standby-takeover',
    what: "a power cut of Gitea's holder for each round",
    isTimed: true,
    scenes: [TAKEOVER],
  },
  {
    name: 'standby-moves',
    what: 'the pause for a snapshot, and a move, with 2 GB',
    isTimed: true,
    scenes: [LARGE],
  },
  { name: 'standby-idle', what: 'the processor time of 25 idle projects', scenes: [IDLE] },
  { name: 'standby-chaos', what: 'random faults for --minutes, with three databases', scenes: [CHAOS] },
]
