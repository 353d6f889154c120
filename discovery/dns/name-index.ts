import { compareText } from '../../runtime/text.ts'
import type { Catalog, CatalogNode, NodeRecord } from '../catalog/types.ts'
import { addressToHex } from './address.ts'

/**
 * Indexes that the catalog lacks: nodes and services by parts of their names and by address. They are updated on a lookup,
 * from the records that have changed.
 */
export class NameIndex {
  readonly #catalog: Catalog
  readonly #seen = new Map<string, CatalogNode>()
  /** Ids of nodes by name in lower case. */
  readonly #nodes = new CountedSets()
  /** By the part after a dot of the name: "rack" for "n2.rack". */
  readonly #aboveNodes = new CountedSets()
  readonly #aboveServices = new CountedSets()
  /** By address in hex, as `addressToHex` writes it. */
  readonly #nodesAt = new CountedSets()
  readonly #servicesAt = new CountedSets()
  #index = 0

  constructor(catalog: Catalog) {
    this.#catalog = catalog
  }

  /** @param name in lower case */
  node(name: string): CatalogNode | undefined {
    return this.#catalog.node(name) ?? this.#find(this.#nodes, name)[0]
  }

  /** Whether a node's name ends with this after a dot. */
  isAboveNode(name: string): boolean {
    this.#follow()
    return this.#aboveNodes.get(name).length > 0
  }

  /** Whether a service's name ends with this after a dot. */
  isAboveService(name: string): boolean {
    this.#follow()
    return this.#aboveServices.get(name).length > 0
  }

  /** Nodes with this address, sorted by name. */
  nodesAt(hex: string): readonly CatalogNode[] {
    return this.#find(this.#nodesAt, hex)
  }

  /** Names of services that have an instance registered with this address. */
  servicesAt(hex: string): readonly string[] {
    this.#follow()
    return this.#servicesAt.get(hex)
  }

  #find(sets: CountedSets, key: string): CatalogNode[] {
    this.#follow()
    const found = sets.get(key).flatMap((id) => this.#seen.get(id) ?? [])
    return found.sort((a, b) => compareText(a.record.name, b.record.name))
  }

  #follow(): void {
    if (this.#index === this.#catalog.index) return
    this.#index = this.#catalog.index
    const gone = new Set(this.#seen.keys())
    for (const node of this.#catalog.nodes()) {
      const { id } = node.record
      const before = this.#seen.get(id)
      gone.delete(id)
      this.#seen.set(id, node)
      if (before?.record === node.record) continue
      if (before !== undefined) this.#change(before.record, -1)
      this.#change(node.record, 1)
    }
    for (const id of gone) {
      const before = this.#seen.get(id)
      if (before !== undefined) this.#change(before.record, -1)
      this.#seen.delete(id)
    }
  }

  #change(record: NodeRecord, by: 1 | -1): void {
    const lower = record.name.toLowerCase()
    this.#nodes.change(lower, record.id, by)
    for (const suffix of suffixes(lower)) this.#aboveNodes.change(suffix, record.id, by)
    const hex = addressToHex(record.address)
    if (hex !== null) this.#nodesAt.change(hex, record.id, by)
    for (const { name, address } of record.services.values()) {
      for (const suffix of suffixes(name.toLowerCase())) this.#aboveServices.change(suffix, name, by)
      const own = address === '' ? null : addressToHex(address)
      if (own !== null) this.#servicesAt.change(own, name, by)
    }
  }
}

/** Sets of texts by key, with a count of how often each text was added. */
class CountedSets {
  readonly #sets = new Map<string, Map<string, number>>()

  get(key: string): string[] {
    return [...(this.#sets.get(key)?.keys() ?? [])].sort()
  }

  change(key: string, value: string, by: 1 | -1): void {
    const set = this.#sets.get(key) ?? new Map<string, number>()
    const count = (set.get(value) ?? 0) + by
    if (count > 0) set.set(value, count)
    else set.delete(value)
    if (set.size > 0) this.#sets.set(key, set)
    else this.#sets.delete(key)
  }
}

function suffixes(name: string): string[] {
  const found: string[] = []
  for (let dot = name.indexOf('.'); dot !== -1; dot = name.indexOf('.', dot + 1))
    found.push(name.slice(dot + 1))
  return found
}
