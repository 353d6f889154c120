/* Which groups share their hosts. Setting three hosts up takes as long as many a group. */

import type { Group } from './projects/groups.ts'

/**
 * The groups of one line follow each other on the same hosts, whose projects are removed in between.
 * A group that leaves more than projects behind, such as a setting or further hosts, is the last of its line or has none.
 */
const SERIES: readonly (readonly string[])[] = [
  ['speed-plan', 'speed-deploy', 'speed-guard', 'speed-update', 'speed-ten'],
  ['speed-move', 'speed-switch', 'confirm-speed'],
  ['speed-restart', 'speed-silent'],
  ['projects-updates', 'projects-page', 'projects-sources', 'projects-commands'],
  ['projects-data', 'projects-gitea', 'projects-examples', 'projects-swarm'],
  ['standby-takeover', 'standby-moves', 'standby-light'],
  ['shutdown', 'confirm', 'sick'],
  ['split-networks', 'split-speed', 'split-lines'],
  ['split-rabbitmq', 'login'],
  ['ports', 'ports-redirect', 'ports-edges'],
  ['daily-routes', 'trust-admission', 'trust-workflows'],
]

/** Divides groups into lists that each get three new hosts, in the order in which they are played there. */
export function inSeries<Played extends Pick<Group, 'name'>>(groups: readonly Played[]): Played[][] {
  const bySeries = Map.groupBy(groups, ({ name }) => SERIES.find((names) => names.includes(name)) ?? [name])
  return [...bySeries].map(([names, played]) =>
    played.toSorted((a, b) => names.indexOf(a.name) - names.indexOf(b.name)),
  )
}
