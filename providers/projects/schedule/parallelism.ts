/* How many copies of a project are updated at a time. */
import { modeOf } from '../model/mode.ts'
import type { Assignment, Project, Rollout } from '../model/project.ts'
import { versionOf } from '../model/record.ts'
import { type Cluster, currentReport, serves, statusOf } from './cluster.ts'

/** How a rollout goes on after its first copy, which always begins alone. */
export interface Parallelism {
  /** How many copies may have their turn at once. */
  readonly copies: number
  /** A turn ends when the new containers have started beside the old ones, and not only when the copy is ready. */
  readonly overlaps: boolean
}

const ONE_BY_ONE: Parallelism = { copies: 1, overlaps: false }

/** Returns the parallelism of a rollout to `count` copies. */
export function parallelismOf(project: Project, { to, strategy }: Rollout, count: number): Parallelism {
  const { services = [], data = [] } = versionOf(project, to)?.shape ?? {}
  // Copies with data of their own may form a quorum.
  if (modeOf(project).hasLocalData || data.some(({ scope }) => scope === 'local')) return ONE_BY_ONE
  const chosen = services.flatMap(({ parallelism }) => (parallelism === 0 ? count : (parallelism ?? [])))
  if (chosen.length > 0) return { copies: Math.max(1, Math.min(count - 1, ...chosen)), overlaps: false }
  const started = services.filter(({ schedule }) => schedule === undefined)
  const isSite =
    started.some(({ isRouted }) => isRouted) &&
    started.every(({ stopsFirst, isJob }) => stopsFirst === null && !isJob)
  return isSite && strategy.kind === 'rolling'
    ? { copies: Math.max(1, Math.floor(count / 2)), overlaps: true }
    : ONE_BY_ONE
}

/** Returns how many more copies may begin to update now, besides those that have `begun`. */
export function freeTurns(
  project: Project,
  { copies, overlaps }: Parallelism,
  begun: readonly Assignment[],
  cluster: Cluster,
): number {
  if (begun.some(({ node }) => statusOf(cluster, node) !== 'up')) return 0
  const isBeside = (copy: Assignment): boolean =>
    overlaps && currentReport(project, copy, cluster)?.isStartedBeside === true
  const passed = begun.filter((copy) => isBeside(copy) || serves(project, copy, cluster))
  // Only a host sees that an update interrupts its copy after all, as a changed network does.
  const isOpen = passed.length > 0 && (!overlaps || passed.every(isBeside))
  return Math.max(0, (isOpen ? copies : 1) - (begun.length - passed.length))
}
