import { ProjectError } from '../../errors.ts'
import type { CopyContext } from '../copy-context.ts'
import { digestOf } from '../folders.ts'
import type { ServicePlan, VersionPlan } from '../plan/plan.ts'

/** What a step calls before it stops containers. */
export interface StopNotices {
  readonly tell: (text: string) => void
  /** Stops routing requests to the whole copy, if a copy on another host can take them. */
  readonly drainCopy: (signal: AbortSignal) => Promise<void>
}

/** Creates the missing networks of these services, except those that `Subnets` leaves to Compose. @throws ProjectError, DockerError */
export function createNetworks(
  context: CopyContext,
  plan: VersionPlan,
  services: readonly ServicePlan[],
  signal: AbortSignal,
): Promise<void> {
  const keys = new Set(services.flatMap(({ definition }) => Object.keys(definition.networks ?? {})))
  return context.with.subnets.create(context.name, plan, [...keys], signal)
}

/**
 * Removes the project's networks whose definition has changed, together with their containers, because the engine cannot modify a
 * network. The update then recreates them. A network that plain Compose created is adopted unchanged. Returns the monotonic time at
 * which containers were stopped; null if none were.
 * @throws ProjectError if containers of others are in such a network; DockerError
 */
export async function renewNetworks(
  context: CopyContext,
  plan: VersionPlan,
  { tell, drainCopy }: StopNotices,
  signal: AbortSignal,
): Promise<number | null> {
  const { containers, saved } = context
  const existing = await containers.networks(signal)
  let stoppedMs: number | null = null
  for (const { name = '', external, ...definition } of Object.values(plan.networks)) {
    const [was, is] = [saved.now.networks[name], digestOf(definition)]
    if (external || was === is) continue
    if (was !== undefined && existing.some((each) => each.name === name && each.isOwn)) {
      await context.oneOffs.endAll(`an update changes the network "${name}"`)
      const all = await containers.list(signal)
      const members = await containers.membersOf(name, signal)
      if (members.some((id) => !all.some((each) => each.id === id))) {
        const what = `the network "${name}" has changed, and containers of others are in it`
        throw new ProjectError('PRJ_FAILED', `${what}; disconnect them, or give it another name`)
      }
      const inside = all.filter(({ networks }) => networks.some((each) => each.name === name))
      const joining = all.filter(({ joins }) => inside.some(({ id }) => joins.includes(id)))
      tell(`stopping all in the network "${name}", which has changed`)
      await drainCopy(signal)
      if (members.length > 0) stoppedMs ??= context.with.timers.now()
      await context.remove([...new Set([...inside, ...joining])], signal)
      await containers.removeNetwork(name, signal)
    }
    await saved.change({ networks: { ...saved.now.networks, [name]: is } })
  }
  return stoppedMs
}

/** Removes the project's networks that neither these versions nor the project's containers use, unless other containers are attached. */
export async function removeNetworks(
  context: CopyContext,
  plans: readonly VersionPlan[],
  signal: AbortSignal,
): Promise<void> {
  const { containers, saved } = context
  const planned = plans.flatMap(({ networks }) => Object.values(networks))
  const used = (await containers.list(signal)).flatMap(({ networks }) => networks)
  const needed = new Set([...planned, ...used].map(({ name }) => name))
  for (const { name, isOwn } of await containers.networks(signal)) {
    if (!isOwn || needed.has(name) || !(name in saved.now.networks)) continue
    if ((await containers.membersOf(name, signal)).length > 0) continue
    await containers.removeNetwork(name, signal)
    const { [name]: _, ...networks } = saved.now.networks
    await saved.change({ networks })
  }
}
