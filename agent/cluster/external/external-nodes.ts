import type { Logger } from 'pino'
import type { Registry } from 'prom-client'
import { CATALOG_PREFIX, type ConsensusClient, type KvEntry, textToKey } from '../../../consensus/client.ts'
import { RecordMap } from '../../../consensus/records/record-map.ts'
import type { DeclaredNode, HealthCheck, ServiceInstance } from '../../../discovery/catalog/types.ts'
import { MetricGroup } from '../../../runtime/metrics.ts'
import { type ExternalKey, parseExternalKey } from './keys.ts'
import { decodeCheck, decodeHost, decodeService, type ExternalHost } from './values.ts'

interface ExternalNodesCollaborators {
  readonly client: Pick<ConsensusClient, 'read' | 'watch' | 'propose'>
  readonly catalog: { declare(name: string, declared: DeclaredNode | null): void }
  readonly log: Logger
  readonly metrics?: Registry
}

interface Parts {
  host: ExternalHost | null
  readonly services: Map<string, ServiceInstance>
  readonly checks: Map<string, HealthCheck>
}

/** Adds one declaration to the parts of its node. */
type Put = (parts: Parts) => void

/**
 * Copies declarations into the catalog of this node. A declaration describes a node without an agent, or a service or check
 * that no agent reports. It is replicated state: /v1/catalog/register writes it to keys of the store (`declaration.ts`, `keys.ts`).
 * Every node follows these keys in its own copy of the state and shows them in its catalog, so external services are found
 * without a leader too.
 */
export class ExternalNodes {
  readonly #with: ExternalNodesCollaborators
  readonly #parts = new Map<string, Parts>()
  readonly #records: RecordMap<Put>

  constructor(collaborators: ExternalNodesCollaborators) {
    this.#with = collaborators
    this.#records = new RecordMap(
      { prefix: CATALOG_PREFIX, decode },
      { ...collaborators, onChange: (names) => this.#follow(names) },
    )
    if (collaborators.metrics === undefined) return
    const catalog = new MetricGroup(collaborators.metrics, 'constellation_catalog_')
    catalog.readGauge(
      'declared_nodes',
      'Nodes that are external, or have an external service or check.',
      () => this.#parts.size,
    )
    catalog.readGauge(
      'declarations_unreadable',
      'Keys below constellation/catalog/ that hold no valid external registration.',
      () => this.#records.unreadable.size,
    )
  }

  start(): Promise<void> {
    return this.#records.start()
  }

  stop(): Promise<void> {
    return this.#records.stop()
  }

  /** Resolves when the catalog shows everything that this node has applied by now. */
  settled(): Promise<void> {
    return this.#records.refresh('stale')
  }

  #follow(names: ReadonlySet<string>): void {
    const touched = new Map<string, Parts>()
    for (const name of names) {
      const about = parseExternalKey(textToKey(CATALOG_PREFIX + name))
      if (about === null) continue
      const parts = this.#parts.get(about.node) ?? { host: null, services: new Map(), checks: new Map() }
      this.#parts.set(about.node, parts)
      touched.set(about.node, parts)
      remove(parts, about)
      this.#records.values.get(name)?.(parts)
    }
    for (const [node, parts] of touched) {
      const isEmpty = parts.host === null && parts.services.size + parts.checks.size === 0
      if (isEmpty) this.#parts.delete(node)
      this.#with.catalog.declare(node, isEmpty ? null : declaredNode(node, parts))
    }
  }
}

function declaredNode(name: string, { host, services, checks }: Parts): DeclaredNode {
  return {
    ...(host ?? { uuid: '', address: '', taggedAddresses: {}, meta: {} }),
    name,
    stands: host !== null,
    services: new Map(services),
    checks: new Map(checks),
  }
}

function remove(parts: Parts, about: ExternalKey): void {
  if (about.kind === 'node') parts.host = null
  else if (about.kind === 'service') parts.services.delete(about.id)
  else parts.checks.delete(about.id)
}

/** A key that no declaration can have written adds nothing. @throws CatalogError, SyntaxError, TypeError */
function decode({ key, value }: KvEntry): Put {
  const about = parseExternalKey(key)
  if (about === null) return () => {}
  if (about.kind === 'node') {
    const host = decodeHost(value)
    return (parts) => Object.assign(parts, { host })
  }
  if (about.kind === 'check') {
    const check = { ...decodeCheck(value), id: about.id }
    return ({ checks }) => checks.set(about.id, check)
  }
  const service = { ...decodeService(value), id: about.id }
  return ({ services }) => service.tagsOnly || services.set(about.id, service)
}
