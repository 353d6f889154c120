import type { CatalogInstance } from '../../../discovery/catalog/types.ts'
import { isObject, parseJson } from '../../../runtime/json.ts'
import { byKey, compareText } from '../../../runtime/text.ts'
import type { Contribution } from '../instance/contribution.ts'

/** What is remembered of a service: each set of labels of its instances, and the nodes on which they ran. */
interface RememberedService {
  readonly name: string
  readonly sets: readonly {
    readonly labels: Readonly<Record<string, string>>
    readonly nodes: readonly string[]
  }[]
}

/** A remembered service, as it is stored. */
export interface Remembered extends RememberedService {
  readonly text: string
  /** Its last instance has gone. The service is forgotten after a while. */
  readonly leaving: boolean
}

/** Text longer than this is not remembered. */
const TEXT_CHARS_MAX = 64 * 1024

/**
 * The text by which to remember a service, made from the contributions of all its instances. Equal labels and nodes give
 * equal text. Null if the service has no routes.
 */
export function textToRemember(contributions: readonly Contribution[]): string | null {
  const sets = new Map<string, Set<string>>()
  for (const { instance, labels, declared } of contributions) {
    if (declared.length === 0 || !instance.service.name.isWellFormed()) continue
    const text = JSON.stringify(Object.fromEntries(labels))
    const nodes = sets.get(text) ?? new Set()
    sets.set(text, nodes.add(instance.node.record.name))
  }
  if (sets.size === 0) return null
  const sorted = [...sets].sort(byKey)
  const text = JSON.stringify({
    sets: sorted.map(([labels, nodes]) => ({
      labels: JSON.parse(labels),
      nodes: [...nodes].sort(compareText),
    })),
  })
  return text.length <= TEXT_CHARS_MAX ? text : null
}

/** Reads a text of {@link textToRemember}; null if it is not valid. */
export function readRemembered(name: string, text: string): RememberedService | null {
  const value = parseJson(text)
  const sets = isObject(value) ? value.sets : undefined
  if (!Array.isArray(sets)) return null
  const good = sets.every(
    (set) =>
      isObject(set) &&
      isObject(set.labels) &&
      Object.values(set.labels).every((label) => typeof label === 'string') &&
      Array.isArray(set.nodes) &&
      set.nodes.every((node) => typeof node === 'string'),
  )
  return good ? { name, sets: sets as RememberedService['sets'] } : null
}

/** Stand-ins for the lost instances of a service. They are critical, on nodes that are not alive. */
export function standIns({ name, sets }: RememberedService): readonly CatalogInstance[] {
  return sets.flatMap(({ labels, nodes }, at) => nodes.map((node) => standIn(name, labels, node, at)))
}

function standIn(
  name: string,
  labels: Readonly<Record<string, string>>,
  node: string,
  at: number,
): CatalogInstance {
  const id = `${name} (gone, ${at})`
  const service = {
    id,
    name,
    tags: [],
    address: '127.0.0.1',
    // Any port will do, as nothing is sent there.
    port: 1,
    meta: {},
    weights: { passing: 1, warning: 1 },
    enableTagOverride: false,
    taggedAddresses: {},
    labels,
  }
  const record = {
    id: `gone:${node}`,
    name: node,
    address: '127.0.0.1',
    version: { incarnation: 0, sequence: 0 },
    meta: {},
    services: new Map([[id, service]]),
    checks: new Map(),
  }
  const indexed = { createIndex: 1, modifyIndex: 1 }
  return {
    ...indexed,
    node: { ...indexed, record, alive: false, cordoned: false },
    service,
    checks: [],
    status: 'critical',
  }
}
