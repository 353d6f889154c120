import { randomBytes } from 'node:crypto'
import type { PoolSupport } from '../../../../providers/pools/pool.ts'
import type { DataSurvey, FoundPool } from '../../../../providers/projects/data/survey.ts'
import { dataHolderOf, epochOf, isPooled } from '../../../../providers/projects/model/pooled.ts'
import type { Project } from '../../../../providers/projects/model/project.ts'
import type { StandbyOrder, StandbyWish } from '../../../../providers/projects/schedule/standby/wish.ts'
import type { ProjectsContext } from '../api/context.ts'

/** The standby flags of a deploy, with what the hosts have answered. */
export interface StandbyInquiry extends StandbyOrder {
  /** The size of the present data, if this deploy needs a new pool for them. */
  readonly dataBytes?: number
  /** What the hosts have said about their disks, if they were asked. */
  readonly support?: ReadonlyMap<string, PoolSupport>
  /** The file names another host for the standby, and the present one has snapshots that the holder lacks. */
  readonly leavesSnapshots?: boolean
}

/** Asks the hosts for btrfs and room, if the deploy adds a standby or names another host for it. */
export async function inquireStandby(
  { store, pools, clusterOf }: ProjectsContext,
  name: string,
  { standby: wish = {} }: { readonly standby?: StandbyWish },
  survey: DataSurvey | null,
  signal: AbortSignal,
): Promise<StandbyInquiry> {
  const old = store.projects.values.get(name)
  const found = poolToContinue(old, survey)
  const { on, isWanted = on !== undefined } = wish
  const changesHost = wish.isComplete && ![undefined, 'any', old?.standby?.node].includes(on)
  const leavesSnapshots = changesHost && old !== undefined && (await hasOwnSnapshots(pools, old, signal))
  const order = {
    ...wish,
    id: randomBytes(4).toString('hex'),
    found,
    ...(leavesSnapshots && { leavesSnapshots }),
  }
  const needsPool =
    old?.standby || found ? on !== undefined && on !== 'any' && !clusterOf().poolsOf(name).has(on) : true
  if (!isWanted || !needsPool) return order
  const { obstacles, support, dataBytes } = await pools.inquire(
    name,
    old?.homes[0] ?? survey?.homes[0],
    signal,
  )
  return { ...order, obstacles, support, ...(!found && { dataBytes }) }
}

/** Tells whether the standby has history from before the holder got the data. Unsent writes keep their pool anyway. */
async function hasOwnSnapshots(
  pools: ProjectsContext['pools'],
  project: Project,
  signal: AbortSignal,
): Promise<boolean> {
  if (!isPooled(project) || project.standby.node === null) return false
  const [held, own] = await Promise.all(
    [dataHolderOf(project), project.standby.node].map((node) => pools.statusOf(project.name, node, signal)),
  )
  return (own?.snapshots ?? []).some(
    ({ name, epoch, kind }) =>
      kind !== 'unsent' && epoch < epochOf(project) && !held?.snapshots.some((each) => each.name === name),
  )
}

/** A record that says where the data are, or that has given the pool up, knows better than the survey. */
function poolToContinue(old: Project | undefined, survey: DataSurvey | null): FoundPool | undefined {
  const found = survey?.pool
  const isRetired = old?.retiredPools?.some(({ pool, epoch }) => pool === found?.pool && epoch >= found.epoch)
  const isKnown =
    old?.standby !== undefined || old?.homes.some(({ places }) => Object.keys(places).length > 0)
  return isRetired || isKnown ? undefined : found
}
