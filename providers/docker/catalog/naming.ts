import type { ServiceInstance } from '../../../discovery/catalog/types.ts'
import { compareText } from '../../../runtime/text.ts'

/** A container that needs an id in the catalog. */
interface Nameless {
  readonly containerId: string
  readonly containerName: string
  readonly service: string
}

/**
 * Gives instances their ids: `service@node`, then `service@node#2` and so on if a node has several. A container keeps its
 * id. One that was created anew takes over the id of the container with the same name.
 * @param known the instances that the node already has in its catalog, from any source
 * @returns ids by id of the container
 */
export function nameInstances(
  node: string,
  containers: readonly Nameless[],
  known: Iterable<ServiceInstance>,
): ReadonlyMap<string, string> {
  const ids = new Map<string, string>()
  const taken = new Set<string>()
  const ours: ServiceInstance[] = []
  for (const instance of known) {
    if (instance.source?.kind === 'docker') ours.push(instance)
    else taken.add(instance.id)
  }
  const sorted = containers.toSorted(
    (a, b) =>
      compareText(a.service, b.service) ||
      compareText(a.containerName, b.containerName) ||
      compareText(a.containerId, b.containerId),
  )
  const keep = (isSame: (instance: ServiceInstance, container: Nameless) => boolean) => {
    for (const container of sorted) {
      if (ids.has(container.containerId)) continue
      const found = ours.find(
        (instance) =>
          !taken.has(instance.id) && instance.name === container.service && isSame(instance, container),
      )
      if (found === undefined) continue
      ids.set(container.containerId, found.id)
      taken.add(found.id)
    }
  }
  keep(({ source }, { containerId }) => source?.id === containerId)
  keep(({ source }, { containerName }) => source?.name === containerName)
  for (const { containerId, service } of sorted) {
    if (ids.has(containerId)) continue
    let id = `${service}@${node}`
    for (let n = 2; taken.has(id); n++) id = `${service}@${node}#${n}`
    ids.set(containerId, id)
    taken.add(id)
  }
  return ids
}
