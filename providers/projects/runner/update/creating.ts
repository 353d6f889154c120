import type { CopyContext } from '../copy-context.ts'
import { createNetworks } from '../networks/networks.ts'
import { creationOf, type HostBindings } from '../plan/creation.ts'
import type { ServicePlan, VersionPlan } from '../plan/plan.ts'
import { type ImageCheck, withStartInterval } from '../plan/start-interval.ts'

/**
 * Creates containers and their networks in one run of Compose, and starts none.
 * @param scales for each service, the number of its existing containers plus the number to add
 * @throws ProjectError, DockerError, NotYet
 */
export async function createContainers(
  context: CopyContext,
  { plan, bindings }: { readonly plan: VersionPlan; readonly bindings: HostBindings },
  scales: ReadonlyMap<ServicePlan, number>,
  signal: AbortSignal,
): Promise<void> {
  await context.versions.create(async () => {
    await createNetworks(context, plan, [...scales.keys()], signal)
    const networks = new Set((await context.containers.networks(signal)).map(({ name }) => name))
    const model = { services: {}, networks: {}, volumes: {} }
    for (const [planned, scale] of scales) {
      const service = await inCgroupOfPool(context, await withEarlyChecks(context, planned, signal), signal)
      const part = creationOf(plan, service, bindings, { scale, networks })
      for (const section of ['services', 'networks', 'volumes'] as const)
        Object.assign(model[section], part[section])
    }
    return model
  }, signal)
}

/**
 * Returns the service, with early health checks if its data come from a snapshot. On empty data, an early check could pass against
 * the temporary server with which a database image initialises itself.
 */
async function withEarlyChecks(
  context: CopyContext,
  service: ServicePlan,
  signal: AbortSignal,
): Promise<ServicePlan> {
  const { engine, hasStartInterval } = context.with
  if (context.project.standby?.epochs.at(-1)?.base == null || !hasStartInterval()) return service
  const { Config } = await engine.use(signal, (client, abortSignal) =>
    client.getImage(service.definition.image ?? '').inspect({ abortSignal } as object),
  )
  const check = (Config as { Healthcheck?: ImageCheck } | null)?.Healthcheck ?? {}
  return { ...service, definition: withStartInterval(service.definition, check) }
}

/** Returns the service with the control group that snapshots freeze, unless the file chooses its own. */
async function inCgroupOfPool(
  context: CopyContext,
  service: ServicePlan,
  signal: AbortSignal,
): Promise<ServicePlan> {
  const parent = await context.with.data.cgroupParentOf(context.project, signal)
  return parent === null
    ? service
    : { ...service, definition: { cgroup_parent: parent, ...service.definition } }
}
