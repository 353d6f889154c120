import type { Group } from '../projects/groups.ts'
import { CONFIRMED_CHAOS } from '../standby/chaos.ts'
import { CUTS } from './cuts.ts'
import { PROMISES } from './scenes.ts'
import { COST } from './speed.ts'

export const CONFIRM_GROUPS: readonly Group[] = [
  {
    name: 'confirm',
    what: '--confirm-writes under each kind of fault, with a small application',
    scenes: PROMISES,
  },
  {
    name: 'confirm-cuts',
    what: "a power cut of Gitea's holder for each round, with --confirm-writes",
    isTimed: true,
    scenes: [CUTS],
  },
  { name: 'confirm-chaos', what: 'standby-chaos with --confirm-writes', scenes: [CONFIRMED_CHAOS] },
  {
    name: 'confirm-speed',
    what: 'what --confirm-writes costs in time and disk writes',
    isTimed: true,
    scenes: [COST],
  },
]
