import type { Group } from '../projects/groups.ts'
import { PROMISES } from './scenes.ts'
import { COST } from './speed.ts'

export const CONFIRM_GROUPS: readonly Group[] = [
  {
    name: 'confirm',
    what: '--confirm-writes through the real Traefik and a power cut, with an application that never syncs',
    scenes: PROMISES,
  },
  {
    name: 'confirm-speed',
    what: 'what --confirm-writes costs in time and disk writes',
    isTimed: true,
    scenes: [COST],
  },
]
