import type { Group } from '../projects/groups.ts'
import { FAILING_ROUTE } from './failing-route.ts'
import { FIGURES } from './figures.ts'
import { FORWARD } from './forward.ts'
import { LAPTOP } from './laptop.ts'

/** For the command line, where it stands among the rows. */
export const DAILY = { name: 'daily', what: 'all groups that begin with daily-' }

export const DAILY_GROUPS: readonly Group[] = [
  { name: 'daily-figures', what: '`projects top` and its findings, against known numbers', scenes: FIGURES },
  { name: 'daily-forward', what: 'a forwarded port and kept logs through a move', scenes: FORWARD },
  {
    name: 'daily-routes',
    what: 'an update breaks WordPress, which has no health check',
    scenes: FAILING_ROUTE,
  },
  {
    name: 'daily-laptop',
    what: 'a built HTTPS site from a machine with only ssh and the npm package',
    scenes: LAPTOP,
  },
]
