import type { StateView } from '../../../../consensus/client.ts'
import type { Catalog } from '../../../../discovery/catalog/types.ts'
import {
  type Declaration,
  externalServiceOf,
  type Retraction,
} from '../../../cluster/external/declaration.ts'
import { partKey } from '../../../cluster/external/keys.ts'
import { decodeService } from '../../../cluster/external/values.ts'
import type { Need } from '../../base/permissions.ts'
import type { CatalogOperation } from '../store/txn-catalog.ts'

/**
 * The rights that the declarations of one request need. As in Consul, a node and its checks need the right on the node, a
 * service and its checks that on the name of the service. Whatever has the same id now counts too, because it is replaced.
 */
export class DeclarationNeeds {
  readonly #view: StateView
  readonly #catalog: Catalog
  /** The names of the services that the request has declared so far, by key. */
  readonly #added = new Map<string, string>()

  constructor(view: StateView, catalog: Catalog) {
    this.#view = view
    this.#catalog = catalog
  }

  toDeclare({ node, host, service, checks }: Declaration): readonly Need[] {
    return [
      ...(host === null ? [] : this.#onOwner(node, '', 'write')),
      ...(service === null ? [] : this.#toPutService(node, service.id, service.name)),
      ...checks.flatMap(({ id, serviceId }) => this.#toPutCheck(node, id, serviceId)),
    ]
  }

  toRetract({ node, serviceId, checkId }: Retraction): readonly Need[] {
    if (serviceId === '' && checkId !== '') return this.#onCheck(node, checkId, 'write')
    return this.#onOwner(node, serviceId, 'write')
  }

  /** Call it for the operations of a transaction in their order. */
  forOperation({ kind, verb, node, id, serviceId, value }: CatalogOperation): readonly Need[] {
    const puts = verb === 'set' || verb === 'cas'
    if (puts && kind === 'service') return this.#toPutService(node, id, decodeService(value).name)
    if (puts && kind === 'check') return this.#toPutCheck(node, id, serviceId)
    const level = verb === 'get' ? 'read' : 'write'
    const needs = kind === 'check' ? this.#onCheck(node, id, level) : this.#onOwner(node, id, level)
    // What does not exist may have any owner by the time the transaction is applied.
    return needs.length > 0 ? needs : [kind === 'check' ? [`node:${level}`, node] : [`service:${level}`]]
  }

  #toPutService(node: string, id: string, name: string): readonly Need[] {
    this.#added.set(partKey('service', node, id), name)
    return this.#onOwner(node, id, 'write')
  }

  #toPutCheck(node: string, id: string, serviceId: string): readonly Need[] {
    const owner = this.#onOwner(node, serviceId, 'write')
    return [...(owner.length > 0 ? owner : [['service:write'] as const]), ...this.#onCheck(node, id, 'write')]
  }

  #onCheck(node: string, id: string, level: 'read' | 'write'): readonly Need[] {
    const serviceId = externalServiceOf(this.#view, node, id)
    return serviceId === null ? [] : this.#onOwner(node, serviceId, level)
  }

  #onOwner(node: string, serviceId: string, level: 'read' | 'write'): readonly Need[] {
    if (serviceId === '') return [[`node:${level}`, node]]
    const key = partKey('service', node, serviceId)
    const shown = this.#catalog.node(node)?.record.services.get(serviceId)?.name
    const names = [this.#added.get(key), this.#declaredName(key), shown]
    return names.flatMap((name): Need[] => (name === undefined ? [] : [[`service:${level}`, name]]))
  }

  #declaredName(key: string): string | undefined {
    const entry = this.#view.kvGet(key)
    try {
      return entry && decodeService(entry.value).name
    } catch {
      // A value that cannot be read is in no view, so it belongs to no service.
      return undefined
    }
  }
}
