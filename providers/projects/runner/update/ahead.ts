/*
 * In a takeover or a switchover, all that the new holder does before its containers start is downtime. So a standby has the project's
 * networks already, and a new holder creates its containers while it waits for the lease. Neither step fails a task: the update
 * creates what is missing, and reports why it cannot.
 */
import { messageOf } from '../../../../runtime/errors.ts'
import { isPooled } from '../../pooled.ts'
import type { CopyContext } from '../copy-context.ts'
import { createNetworks, removeNetworks, renewNetworks } from '../networks/networks.ts'
import type { VersionPlan } from '../plan/plan.ts'
import { createContainers } from './creating.ts'

/** The host has no containers of the project, so a changed network stops none. */
const UNATTENDED = { tell: (): void => {}, drainCopy: async (): Promise<void> => {} }

/** Gives a host without containers the networks of this version, in place of those of other versions. */
export function createNetworksAhead(
  context: CopyContext,
  plan: VersionPlan,
  signal: AbortSignal,
): Promise<void> {
  return ifPossible(context, signal, async () => {
    await renewNetworks(context, plan, UNATTENDED, signal)
    await removeNetworks(context, [plan], signal)
    await createNetworks(context, plan, plan.services, signal)
  })
}

/** Creates the containers of the current version on a host that a move has just made the holder of a pool. It starts none. */
export function createContainersAhead(
  context: CopyContext,
  plan: VersionPlan,
  signal: AbortSignal,
): Promise<void> {
  return ifPossible(context, signal, async () => {
    const { name, project, containers } = context
    // A new version may have empty volumes, which the images must fill in the order of the services' dependencies.
    if (!isPooled(project) || project.move?.step !== 'starting' || project.rollout !== null) return
    // A container that shares a namespace is created from the id of the other container.
    const services = plan.services.filter(({ joins, replicas }) => joins.length === 0 && replicas > 0)
    if (services.length === 0 || (await containers.list(signal)).length > 0) return
    const places = await context.openData(plan.version, signal)
    await renewNetworks(context, plan, UNATTENDED, signal)
    const bindings = { project: name, places, labels: context.fenceLabels, joined: new Map() }
    await createContainers(
      context,
      { plan, bindings },
      new Map(services.map((each) => [each, each.replicas])),
      signal,
    )
    // An update removes new containers that are not tracked, because Compose may not have finished them.
    await context.saved.track(
      (await containers.list(signal)).filter(({ inputs }) => inputs !== null),
      {},
    )
  })
}

async function ifPossible(
  context: CopyContext,
  signal: AbortSignal,
  work: () => Promise<void>,
): Promise<void> {
  await work().catch((error) => {
    signal.throwIfAborted()
    const reason = context.versions.redact(messageOf(error))
    context.with.log.debug(
      { project: context.name, reason },
      'networks or containers were not created ahead of their start',
    )
  })
}
