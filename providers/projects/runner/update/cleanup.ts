import { messageOf } from '../../../../runtime/errors.ts'
import type { Version } from '../../version.ts'
import type { ProjectContainer } from '../containers.ts'
import type { Site } from '../copy-context.ts'
import { comingBack } from '../decisions.ts'
import { isPassing } from '../errors.ts'
import { removeNetworks } from '../networks/networks.ts'

/**
 * After an update has failed: removes the containers that never got healthy, and brings back those that were stopped for them.
 * Services that are updated stay so until the cluster rolls back, unless the copy has replaced one of plain Compose: no version
 * leads back to that, so it returns at once. @throws DockerError
 */
export async function retreat(site: Site, version: Version, signal: AbortSignal): Promise<void> {
  site.isDrained = false
  const all = await site.containers.list(signal)
  if (site.project.current === null && plainOf(site, all).length > 0) return withdraw(site, signal)
  const unproven = all.filter((each) => each.inputs !== null && !site.tracked(each)?.isProven)
  await site.remove(unproven, signal)
  const left = all.map((each) => ({ ...each, tracked: site.tracked(each) }))
  const back = comingBack(left, new Set(version.shape.services.map(({ name }) => name)))
  for (const container of back) await site.restoreName(container, signal)
  const ours = back.filter(({ inputs }) => inputs !== null)
  await site.memory.track(ours, { isKept: true })
  await site.steer(ours, null)
  await giveBack(site, plainOf(site, back), signal)
}

/** Drains and removes the containers of the copy. Those of plain Compose that a first version has stopped run again. */
export async function withdraw(site: Site, signal: AbortSignal): Promise<void> {
  await site.oneOffs.endAll(`"${site.name}" stops on this host`)
  const all = await site.containers.list(signal)
  const { current, wanted } = site.project
  const back = current === null && wanted !== 'removed-with-data' ? plainOf(site, all) : []
  const leaving = all.filter((each) => each.inputs !== null || (site.tracked(each) && !back.includes(each)))
  await site.drain(leaving, signal)
  await site.remove(leaving, signal)
  site.isDrained = false
  await giveBack(site, back, signal)
  await site.memory.change({ containers: {}, done: [] })
  await site.steer([], null)
  await removeNetworks(site, [], signal)
}

/** Removes the containers of plain Compose that the copy has replaced. */
export async function dropPlain(site: Site, signal: AbortSignal): Promise<void> {
  const known = Object.entries(site.memory.now.containers).filter(([, { plainPolicy }]) => plainPolicy)
  if (known.length === 0) return
  await site.remove(plainOf(site, await site.containers.list(signal)), signal)
  await site.memory.forget(known.map(([id]) => id))
}

function plainOf(site: Site, containers: readonly ProjectContainer[]): ProjectContainer[] {
  return containers.filter((each) => site.tracked(each)?.plainPolicy !== undefined)
}

/** Compose has created them in the order of their dependencies, and that is the order of the list. */
async function giveBack(
  site: Site,
  containers: readonly ProjectContainer[],
  signal: AbortSignal,
): Promise<void> {
  for (const container of containers) {
    const { plainPolicy = {}, isProven = false } = site.tracked(container) ?? {}
    try {
      await site.restoreName(container, signal)
      await site.containers.setPolicy(container, plainPolicy, signal)
      if (isProven && site.project.wanted !== 'stopped') await site.start(container, signal)
    } catch (error) {
      if (signal.aborted || isPassing(error)) throw error
      site.with.log.warn(`the container "${container.name}" does not run as before: ${messageOf(error)}`)
    }
  }
  await site.memory.forget(containers.map(({ id }) => id))
  await site.steer([], null)
}
