import type { NodeRecord } from '../../../../discovery/catalog/types.ts'
import type { Registration } from '../../../../discovery/health/registration.ts'
import type { CheckDefinition } from '../../../../discovery/health/types.ts'
import type { Need } from '../../base/permissions.ts'

/** The right on the service with this id, or for '' on the node. */
export function onOwner(record: NodeRecord, serviceId: string, level: 'read' | 'write'): Need {
  return serviceId === ''
    ? [`node:${level}`, record.name]
    : [`service:${level}`, record.services.get(serviceId)?.name]
}

/** What it needs to change the service with this id; nothing if there is none. */
export function toChangeService(record: NodeRecord, id: string): readonly Need[] {
  return record.services.has(id) ? [onOwner(record, id, 'write')] : []
}

/** What it needs to change the check with this id; nothing if there is none. */
export function toChangeCheck(record: NodeRecord, id: string): readonly Need[] {
  const check = record.checks.get(id)
  return check === undefined ? [] : [onOwner(record, check.serviceId, 'write')]
}

/** What it needs to put a check in place, besides the right on its owner. */
export function toRunCheck(record: NodeRecord, { id, kind }: CheckDefinition): readonly Need[] {
  const replaced = toChangeCheck(record, id)
  // A program runs as the agent, so it can read the cluster key and make itself any token.
  if (kind.type === 'script' || kind.type === 'docker') return [...replaced, ['acl:write']]
  if (kind.type !== 'alias') return replaced
  // An alias shows the state and the output of other checks.
  if (kind.node === '' || kind.node === record.name)
    return [...replaced, onOwner(record, kind.service, 'read')]
  return [...replaced, ['node:read', kind.node], ...(kind.service === '' ? [] : [['service:read'] as const])]
}

/** What it needs to register a service: the rights on it, and on whatever has its ids now. */
export function toRegister(record: NodeRecord, { service, checks }: Registration): readonly Need[] {
  return [
    ['service:write', service.name],
    ...toChangeService(record, service.id),
    ...checks.flatMap((check) => toRunCheck(record, check)),
  ]
}
