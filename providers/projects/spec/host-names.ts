/* The names by which containers find each other. They are in lower case here, because Docker's name server ignores case. */

import { fieldOf, itemsOf, scalarText } from '../../compose/values.ts'
import type { LoadedProject, LoadedService } from './load.ts'
import { joinedBy } from './networks.ts'

/** A name at which a service answers in one network. */
export interface HostName {
  readonly name: string
  readonly service: string
  /** The key of the network in the files. */
  readonly network: string
  /** The service whose `links` give this name; absent for a name of the service itself. */
  readonly linkOf?: string
}

/** Lists the names of all services, with those that `links` give them. */
export function hostNamesOf({ services }: LoadedProject): readonly HostName[] {
  return [...services.values()].flatMap((service) => [
    ...ownNames(service),
    ...itemsOf(fieldOf(service.tree, 'links')).flatMap((link): HostName[] => {
      const [target = '', alias] = scalarText(link).split(':')
      const tree = services.get(target)?.tree
      if (alias === undefined || tree === undefined) return []
      const named = { name: alias.toLowerCase(), service: target, linkOf: service.name }
      return [...joinedBy(tree).keys()].map((network) => ({ ...named, network }))
    }),
  ])
}

/** Returns the names of `links` that would lead some service to two others if they were aliases in the whole network. */
export function ambiguousLinks(loaded: LoadedProject): readonly string[] {
  const all = hostNamesOf(loaded)
  const linkNames = new Set(all.flatMap(({ name, linkOf }) => (linkOf === undefined ? [] : [name])))
  const candidates = all.filter(({ name }) => linkNames.has(name))
  const found = new Set<string>()
  for (const caller of loaded.services.values()) {
    const networks = joinedBy(caller.tree)
    const visible = candidates.filter(({ network }) => networks.has(network))
    for (const [name, same] of Map.groupBy(visible, (each) => each.name)) {
      const linked = same.filter(({ linkOf }) => linkOf === caller.name)
      const meant = linked.length > 0 ? linked : same.filter(({ linkOf }) => linkOf === undefined)
      const targets = new Set(meant.map(({ service }) => service))
      if (targets.size > 0 && same.some(({ service }) => !targets.has(service))) found.add(name)
    }
  }
  return [...found].sort()
}

function ownNames({ name: service, containerName, tree }: LoadedService): HostName[] {
  const everywhere = [service, containerName, scalarText(fieldOf(tree, 'hostname'))].filter(Boolean)
  return [...joinedBy(tree)].flatMap(([network, entry]) =>
    [...everywhere, ...itemsOf(fieldOf(entry, 'aliases')).map(scalarText)].map((name) => ({
      name: name.toLowerCase(),
      service,
      network,
    })),
  )
}
