import { ImmutableMap } from '../../runtime/immutable-map.ts'
import { compareText } from '../../runtime/text.ts'
import type { PeerId } from '../mesh/types.ts'
import { joinInstance, type NodeView } from './node-view.ts'
import { Spellings } from './spellings.ts'
import type { CatalogInstance, ServiceInstance, ServiceMap } from './types.ts'

interface Group {
  /** Index of the last change that affected the service. */
  index: number
  readonly byNode: Map<PeerId, Set<string>>
  instances: readonly CatalogInstance[] | null
  tags: readonly string[] | null
  /** Built on the first query for a tag. */
  byTag: ReadonlyMap<string, readonly CatalogInstance[]> | null
}

const NONE: readonly CatalogInstance[] = Object.freeze([])
/** The map is brought up to date when this many services have changed, so that no reader has to do much. */
const UNMAPPED_MAX = 256

/** Instances by service name. Results are cached until the service changes. */
export class ServiceIndex {
  readonly #views: ReadonlyMap<PeerId, NodeView>
  readonly #groups = new Map<string, Group>()
  readonly #spellings = new Spellings()
  readonly #firstIndex: number
  #extinctionIndex: number
  #all: ReadonlyMap<string, readonly string[]> | null = null
  #map: ServiceMap = new ImmutableMap()
  readonly #unmapped = new Set<string>()

  /**
   * @param views the views of the shown nodes, kept up to date by the owner of this index
   * @param firstIndex the index of everything that has not changed yet
   */
  constructor(views: ReadonlyMap<PeerId, NodeView>, firstIndex: number) {
    this.#views = views
    this.#firstIndex = firstIndex
    this.#extinctionIndex = firstIndex
  }

  /** Replaces the view of a node. `touched`: the names of all services that differ. */
  update(id: PeerId, before: NodeView | null, after: NodeView | null, touched: ReadonlySet<string>): void {
    if (touched.size === 0) return
    for (const service of services(before)) if (touched.has(service.name)) this.#remove(id, service)
    for (const service of services(after)) if (touched.has(service.name)) this.#add(id, service)
  }

  /** Sets the index of the services that a change affected, and removes those that have no instances left. */
  stamp(touched: Iterable<string>, index: number): void {
    for (const name of touched) {
      const group = this.#groups.get(name)
      if (!group || group.byNode.size === 0) {
        this.#groups.delete(name)
        this.#spellings.delete(name)
        this.#extinctionIndex = index
      }
      // A query for a service covers all spellings of its name.
      for (const spelling of this.#spellings.of(name)) {
        const sibling = this.#groups.get(spelling)
        if (sibling) sibling.index = index
      }
      this.#unmapped.add(name)
    }
    if (this.#unmapped.size >= UNMAPPED_MAX) this.map()
  }

  /** Index of the last change of a service in any spelling. For an unknown one, of the last time a service disappeared. */
  indexOf(name: string): number {
    const [spelling] = this.#spellings.of(name)
    return (spelling === undefined ? undefined : this.#groups.get(spelling)?.index) ?? this.#extinctionIndex
  }

  /** Every spelling of a name, sorted. */
  spellings(name: string): readonly string[] {
    return this.#spellings.of(name)
  }

  /** Instances sorted by node name, then id. */
  instances(name: string): readonly CatalogInstance[] {
    const group = this.#groups.get(name)
    if (!group) return []
    group.instances ??= Object.freeze(this.#join(group))
    return group.instances
  }

  /** Instances with this tag, in the same order. */
  tagged(name: string, tag: string): readonly CatalogInstance[] {
    const group = this.#groups.get(name)
    if (!group) return NONE
    group.byTag ??= byTag(this.instances(name))
    return group.byTag.get(tag) ?? NONE
  }

  /** Service name → tags, both sorted. */
  names(): ReadonlyMap<string, readonly string[]> {
    if (this.#all !== null) return this.#all
    const all = new Map<string, readonly string[]>()
    for (const chunk of this.map().chunks) for (const [name] of chunk) all.set(name, this.#tags(name))
    this.#all = all
    return all
  }

  /** The instances of all services. */
  map(): ServiceMap {
    for (const name of this.#unmapped) {
      this.#map = this.#map.with(name, this.#groups.has(name) ? this.instances(name) : undefined)
      // Otherwise the first call of `names` would have to do this for all services at once.
      this.#tags(name)
    }
    this.#unmapped.clear()
    return this.#map
  }

  #join(group: Group): CatalogInstance[] {
    const out: CatalogInstance[] = []
    for (const [nodeId, ids] of group.byNode) {
      const view = this.#views.get(nodeId)
      for (const id of ids) {
        const service = view?.node.record.services.get(id)
        const indexed = view?.instances.get(id)
        if (view && service && indexed) out.push(joinInstance(view, service, indexed))
      }
    }
    return out.sort(compareInstances)
  }

  #tags(name: string): readonly string[] {
    const group = this.#groups.get(name)
    if (!group) return []
    group.tags ??= Object.freeze(
      [...new Set(this.instances(name).flatMap((instance) => instance.service.tags))].sort(compareText),
    )
    return group.tags
  }

  #add(nodeId: PeerId, service: ServiceInstance): void {
    const group = this.#groups.get(service.name) ?? {
      index: this.#firstIndex,
      byNode: new Map<PeerId, Set<string>>(),
      instances: null,
      tags: null,
      byTag: null,
    }
    this.#groups.set(service.name, group)
    this.#spellings.add(service.name)
    const ids = group.byNode.get(nodeId) ?? new Set<string>()
    group.byNode.set(nodeId, ids.add(service.id))
    this.#forget(group)
  }

  #remove(nodeId: PeerId, service: ServiceInstance): void {
    const group = this.#groups.get(service.name)
    const ids = group?.byNode.get(nodeId)
    if (!group || !ids) return
    ids.delete(service.id)
    if (ids.size === 0) group.byNode.delete(nodeId)
    this.#forget(group)
  }

  #forget(group: Group): void {
    group.instances = null
    group.tags = null
    group.byTag = null
    this.#all = null
  }
}

/** Orders by node name, then by instance id. */
export function compareInstances(a: CatalogInstance, b: CatalogInstance): number {
  return compareText(a.node.record.name, b.node.record.name) || compareText(a.service.id, b.service.id)
}

function byTag(instances: readonly CatalogInstance[]): ReadonlyMap<string, readonly CatalogInstance[]> {
  const out = new Map<string, CatalogInstance[]>()
  for (const instance of instances) {
    for (const tag of new Set(instance.service.tags)) {
      const tagged = out.get(tag)
      if (tagged === undefined) out.set(tag, [instance])
      else tagged.push(instance)
    }
  }
  return out
}

function services(view: NodeView | null): Iterable<ServiceInstance> {
  return view?.node.record.services.values() ?? []
}
