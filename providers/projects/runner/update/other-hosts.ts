import { setTimeout as sleep } from 'node:timers/promises'
import { modeOf } from '../../mode.ts'
import type { Project } from '../../project.ts'
import { waitingText } from '../../schedule/dependencies.ts'
import { snapshotsIn } from '../../snapshots.ts'
import type { CopyContext } from '../copy-context.ts'
import type { ServicePlan, VersionPlan } from '../plan/plan.ts'

/* What an update of a group waits for on other hosts. The facts are in memory, so looking at them is cheap. */

const LOOK_MS = 100

/**
 * Waits until the dependencies of a service in other groups are met. Outside of a rollout the wait is bounded, because the
 * dependency may run although its host cannot say so.
 */
export async function awaitOtherGroups(
  context: CopyContext,
  { main, tell }: { readonly main: { readonly plan: VersionPlan }; readonly tell: (text: string) => void },
  service: string,
  isRunning: boolean,
  signal: AbortSignal,
): Promise<void> {
  const { timers } = context.with
  const { number, shape } = main.plan.version
  // An update does not start a scheduled job.
  if (shape.services.some(({ name, schedule }) => name === service && schedule)) return
  const endMs = timers.now() + (isRunning ? 0 : context.project.healthyWithinMs)
  while (context.project.rollout?.to === number || timers.now() < endMs) {
    const unmet = context.unmetDependencyOf(service, number)
    if (unmet === undefined) return
    tell(waitingText(unmet))
    await sleep(LOOK_MS, null, { signal })
  }
}

/** Tells whether a job of a group has completed for this version, so that this host skips it. It waits while another host runs the job. */
export async function hasJobCompleted(
  context: CopyContext,
  { plan, service }: { readonly plan: VersionPlan; readonly service: ServicePlan },
  tell: (text: string) => void,
  signal: AbortSignal,
): Promise<boolean> {
  if (
    !service.isJob ||
    plan.version.shape.split === undefined ||
    preparesItsHost(context.project, plan, service) ||
    startsOnOlderData(context, plan.version.number)
  )
    return false
  for (; ; await sleep(LOOK_MS, null, { signal })) {
    const { rollout } = context.project
    if (rollout?.to !== plan.version.number || rollout.jobs?.completed.includes(service.name)) return true
    if (rollout.jobs?.node === context.assignment?.node) return false
    tell(`waiting for the job "${service.name}" on ${rollout.jobs?.node ?? 'another host'}`)
  }
}

/** A job that fills a volume or a namespace which each copy has for itself must run in each copy. */
function preparesItsHost(
  project: Project,
  { version, services }: VersionPlan,
  { name, joins }: ServicePlan,
): boolean {
  const mayBeFresh =
    version.shape.isolation !== undefined ||
    modeOf(project).hasDataPerCopy ||
    project.homes.some(({ acceptedAt, restoredBy }) => acceptedAt && !restoredBy)
  const items = version.shape.data.filter((item) => item.services.includes(name) && item.services.length > 1)
  return (
    joins.length > 0 ||
    services.some((each) => each.joins.includes(name)) ||
    items.some(({ scope }) => scope === 'disposable' || (scope === 'local' && mayBeFresh))
  )
}

/** After `move --empty`, or on a snapshot from before the end of a version's rollout, the data may lack the work of its jobs. */
function startsOnOlderData({ project, assignment }: CopyContext, version: number): boolean {
  const { move, homes, standby, rollout, outcomes } = project
  if (move?.step !== 'starting' || move.to !== assignment?.node) return false
  if (move.kind === undefined)
    return homes.some(({ node, places }) => node === move.to && Object.keys(places).length === 0)
  const [base] = snapshotsIn([standby?.epochs.at(-1)?.base ?? ''])
  const endMs =
    rollout?.to === version ? Infinity : (outcomes.findLast(({ of }) => of === version)?.atMs ?? 0)
  // A switchover, which may happen while a rollout waits, brings all that the jobs have written.
  return move.kind !== 'release' && move.kind !== 'switchover' && base !== undefined && base.atMs < endMs
}
