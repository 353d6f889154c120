import { backoffMs } from '../../../runtime/backoff.ts'
import { operationOf } from './operation.ts'
import type { Project } from './project.ts'
import { copiesOf, versionOf, without } from './record.ts'
import { snapshotsIn } from './snapshots.ts'
import type { DataEpoch, Standby } from './standby.ts'
import type { Version } from './version.ts'

const EPOCHS_KEPT = 10
const RETIRED_KEPT = 5

/* Pure functions on the record of a project with a standby. `standby.ts` describes the model. */

/** A project whose data are in a btrfs pool, from which they can be replicated to a standby host. */
export type PooledProject = Project & { readonly standby: Standby }

export function isPooled(project: Project): project is PooledProject {
  return epochOf(project) > 0
}

/** Tells whether hosts may have storage pools of a project, including pools that it has given up. */
export function hasPools({ standby, retiredPools }: Project): boolean {
  return standby !== undefined || retiredPools !== undefined
}

/** Returns the epoch of a project's btrfs pool, a number that grows with each takeover, switchover or restore; 0 if the data are in no pool. */
export function epochOf({ standby }: Pick<Project, 'standby'>): number {
  return standby?.epochs.at(-1)?.number ?? 0
}

/** Returns the btrfs snapshot from which a project's writable subvolume (`epoch`) began at a takeover, switchover or restore; "" if there is none. */
export function continuedSnapshotOf(epoch: DataEpoch | undefined): string {
  return epoch?.restored ?? epoch?.base ?? ''
}

/** Returns the primary host, which has a project's writable data; "" if no host has data yet. */
export function dataHolderOf({ homes }: Project): string {
  return homes[0]?.node ?? ''
}

/** Returns the hosts that pull a project's btrfs snapshots from its primary host: the standby, and the target of a switchover. */
export function replicasOf(project: Project): readonly string[] {
  if (!isPooled(project)) return []
  const { standby, move } = project
  const nodes = [standby.node ?? [], move?.kind === 'switchover' ? move.to : []].flat()
  return [...new Set(nodes)].filter((node) => node !== dataHolderOf(project))
}

/** Changes fields of a project's standby. With another standby host or data epoch, `--confirm-writes` falls back to `alone` (unconfirmed). */
export function withStandby(project: PooledProject, fields: Partial<Standby>): PooledProject {
  const standby = { ...project.standby, ...fields }
  const isOtherCopy = standby.node !== project.standby.node || epochOf({ standby }) !== epochOf(project)
  return { ...project, standby: standby.writes && isOtherCopy ? { ...standby, writes: 'alone' } : standby }
}

/** Tells whether `--confirm-writes` allows an automatic takeover now. It is true for a project without that option. */
export function allowsTakeover({ standby }: Pick<Project, 'standby'>): boolean {
  return standby?.writes === undefined || standby.writes === 'confirming'
}

/** Tells whether the running version has no HTTP route, so that `--confirm-writes` can confirm nothing. A rollback can lead to that. */
export function runsWithoutRoute(project: Project): boolean {
  const version = versionOf(project, copiesOf(project)[0]?.version ?? null)
  return version !== undefined && lacksRoute(version)
}

/** Tells whether no lasting service of a version has an HTTP route. */
export function lacksRoute({ shape }: Version): boolean {
  return shape.services.every(({ isRouted, isJob }) => !isRouted || isJob)
}

/** Tells whether a standby has begun to take over but does not run the project yet. It may have chosen its snapshot, so later writes would be lost. */
export function isBeingTakenOver({ move }: Pick<Project, 'move'>): boolean {
  return move !== null && operationOf(move) === 'takeover' && move.step !== 'starting'
}

/**
 * Returns how long a container may take to become healthy, in milliseconds. A database that starts on a pool snapshot first replays its log.
 * If that takes too long once, it would do so in every attempt, so the limit doubles with each retry, up to 32 times.
 */
export function recoveryLimitMs(project: Project): number {
  const retries = isPooled(project) && project.rollout === null ? (project.setbacks?.count ?? 0) : 0
  return backoffMs({ firstMs: project.healthyWithinMs, maxMs: 32 * project.healthyWithinMs }, retries)
}

/** Returns the name of a project's new btrfs pool. @param id random, and valid in the name of a volume */
export function poolName(project: string, id: string): string {
  return `${project}.main.${id}`
}

/** Appends an epoch (the period after a takeover, switchover or restore) to a btrfs pool's history, and drops the oldest beyond the limit. */
export function addEpoch(project: PooledProject, epoch: DataEpoch): PooledProject {
  return withStandby(project, { epochs: [...project.standby.epochs, epoch].slice(-EPOCHS_KEPT) })
}

/** Removes the standby from a project's record, and lists its btrfs pool as retired, so that the hosts delete the pool. */
export function retireStandby(project: Project): Project {
  const { standby, retiredPools = [] } = project
  if (standby === undefined) return project
  const retired = { pool: standby.pool, epoch: epochOf(project) }
  return { ...without(project, 'standby'), retiredPools: [...retiredPools, retired].slice(-RETIRED_KEPT) }
}

/** Returns the btrfs pool's history entry (epoch) for a `rollback --with-data` to a version. Its `last` names the snapshot of the replaced data. */
export function rollbackEpochOf({ standby }: Project, version: number | string): DataEpoch | undefined {
  return standby?.epochs.findLast(({ rollback }) => rollback?.to === version)
}

/** Tells whether a standby's snapshot still has the data from before the project's last restore, so that a takeover would undo that restore. */
export function hasMissedRestore({ standby }: PooledProject, snapshot: string | undefined): boolean {
  const [copy] = snapshotsIn([snapshot ?? ''])
  const restore = standby.epochs.findLast(({ base, last }) => base !== last)
  return (
    copy !== undefined && restore !== undefined && copy.epoch < restore.number && copy.name !== restore.base
  )
}

/** Returns the newest deployed version that may be writing a project's data. A canary counts, because its jobs may have migrated them. */
export function writingVersionOf(project: Project): number {
  const [copy] = copiesOf(project)
  const { current, rollout } = project
  // During a switchover the primary host's assignment names no version, so the project's `current` and `rollout` fields are consulted as well.
  const beside = rollout?.step === 'waiting' ? rollout.to : copy?.beside?.version
  return Math.max(copy?.version ?? current ?? 0, beside ?? 0)
}
