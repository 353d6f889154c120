import type { Group } from '../projects/groups.ts'

/** For the command line, where it stands among the rows. */
export const SPEED = { name: 'speed', what: 'all groups that begin with speed-' }

export const SPEED_GROUPS: readonly Group[] = []
