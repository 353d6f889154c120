import type { KvOperation, StateView } from '../../../consensus/client.ts'
import type { HealthCheck } from '../../../discovery/catalog/types.ts'
import { nodeKey, partKey, partPrefix } from './keys.ts'
import { decodeCheck, type ExternalHost, type ExternalService, encodeDeclaration } from './values.ts'

/** What one registration declares. */
export interface Declaration {
  readonly node: string
  /** Null leaves the node as it is. */
  readonly host: ExternalHost | null
  readonly service: ExternalService | null
  readonly checks: readonly HealthCheck[]
}

/**
 * What to take back: one service with its checks if `serviceId` is set, one check if `checkId` is, else the node with everything
 * declared on it.
 */
export interface Retraction {
  readonly node: string
  readonly serviceId: string
  readonly checkId: string
}

/**
 * The operations of the transaction that makes a declaration. It fails if a check names a service that is neither declared nor
 * known. `isKnownService`: whether the catalog has this service on the node.
 */
export function declareOperations(
  { node, host, service, checks }: Declaration,
  isKnownService: (id: string) => boolean,
): KvOperation[] {
  const out: KvOperation[] = []
  if (host !== null) out.push(set(nodeKey(node), encodeDeclaration(host)))
  if (service !== null) out.push(set(partKey('service', node, service.id), encodeDeclaration(service)))
  for (const check of checks) {
    const { serviceId } = check
    if (serviceId !== '' && serviceId !== service?.id && !isKnownService(serviceId)) {
      out.push({ verb: 'get', key: partKey('service', node, serviceId) })
    }
    out.push(set(partKey('check', node, check.id), encodeDeclaration(check)))
  }
  return out
}

/** The operation that declares a node. It fails if the node is declared already. */
export function createHostOperation(host: ExternalHost): KvOperation {
  return { verb: 'cas', key: nodeKey(host.name), value: encodeDeclaration(host), flags: 0n, index: 0 }
}

/** The operations that take something back. Taking back what is not declared is no error. */
export function retractOperations(view: StateView, { node, serviceId, checkId }: Retraction): KvOperation[] {
  if (serviceId !== '') return retractService(view, node, serviceId)
  if (checkId !== '') return [{ verb: 'delete', key: partKey('check', node, checkId) }]
  return [
    { verb: 'delete', key: nodeKey(node) },
    { verb: 'delete-tree', key: partPrefix('service', node) },
    { verb: 'delete-tree', key: partPrefix('check', node) },
  ]
}

function retractService(view: StateView, node: string, id: string): KvOperation[] {
  const checks = view.kvList(partPrefix('check', node)).filter(({ value }) => serviceOf(value) === id)
  return [
    { verb: 'delete', key: partKey('service', node, id) },
    ...checks.map(({ key }): KvOperation => ({ verb: 'delete', key })),
  ]
}

/** The service that an external check belongs to, "" for a check of the node; null if there is no such check. */
export function externalServiceOf(view: StateView, node: string, checkId: string): string | null {
  const entry = view.kvGet(partKey('check', node, checkId))
  return entry === undefined ? null : serviceOf(entry.value)
}

function serviceOf(value: Uint8Array): string | null {
  try {
    return decodeCheck(value).serviceId
  } catch {
    // A value that cannot be read is in no view, so it belongs to no service.
    return null
  }
}

function set(key: string, value: Uint8Array): KvOperation {
  return { verb: 'set', key, value, flags: 0n }
}
