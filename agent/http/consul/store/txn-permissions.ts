import type { KvOperation, TransactionOutcome } from '../../../../consensus/client.ts'
import type { Caller } from '../../../security/access/caller.ts'
import { denied, type Need } from '../../base/permissions.ts'
import { isUserKey } from '../../reads/user-keys.ts'
import type { CatalogOperation } from './txn-catalog.ts'
import { isReadOnly } from './txn-definition.ts'

/** An error for each operation of a transaction that the caller may not do. `sessions`: from `sessionNeeds`. */
export function deniedOperations(
  caller: Caller,
  asked: readonly (KvOperation | CatalogOperation)[],
  sessions: ReadonlyMap<string, Need>,
  needsOf: (operation: CatalogOperation) => readonly Need[] = () => [],
): TransactionOutcome['errors'] {
  if (caller.kind === 'open') return []
  const onlyReads = isReadOnly(asked)
  return asked.flatMap((operation, at) => {
    const lacking =
      'kind' in operation
        ? needsOf(operation).find((need) => !caller.may(...need))
        : (lackingForKey(caller, operation, onlyReads) ??
          sessionsUsed([operation])
            .map((id) => sessions.get(id))
            .find((need) => need !== undefined && !caller.may(...need)))
    return lacking === undefined ? [] : [{ operation: at, what: denied(caller, lacking).message }]
  })
}

/** The ids of the sessions with which these operations lock or unlock. */
export function sessionsUsed(asked: readonly (KvOperation | CatalogOperation)[]): readonly string[] {
  return asked.flatMap((each) => (each.verb === 'lock' || each.verb === 'unlock' ? each.session : []))
}

/** A `get` fails if its key is missing. That must not tell a caller who may not read the key whether it exists. */
export function withoutProbes(caller: Caller, operations: readonly KvOperation[]): readonly KvOperation[] {
  return operations.map((operation) => {
    const { verb, key } = operation
    return verb === 'get' && !mayHaveResult(caller, key) ? { verb: 'get-or-empty', key } : operation
  })
}

/** Whether a result is shown. One with a key of the cluster comes from an operation that was allowed as a whole. */
export function mayHaveResult(caller: Caller, key: string): boolean {
  return !isUserKey(key) || caller.may('key:read', key)
}

function lackingForKey(caller: Caller, operation: KvOperation, onlyReads: boolean): Need | undefined {
  const { verb, key } = operation
  // As in Consul, the results of reads are filtered. But among writes a `get` is a condition, and cannot be left out.
  if (verb.startsWith('get') && isUserKey(key) && (onlyReads || verb !== 'get')) return undefined
  const right = isReadOnly([operation]) ? 'key:read' : 'key:write'
  const isAllowed = verb.endsWith('-tree') ? caller.mayBelow(right, key) : caller.may(right, key)
  return isAllowed ? undefined : [right, key]
}
