import type { InstanceAccess } from '../../../providers/roles/places.ts'
import type {
  ObservedCopy,
  ReplicationInput,
  ReplicationPlan,
  SetRecord,
} from '../../../providers/roles/replication/types.ts'

/** A node at 10.0.0.1 without containers and logins. */
export const ACCESS: InstanceAccess = {
  nodeAddress: () => '10.0.0.1',
  isBehindNat: () => false,
  containerPlace: () => null,
  containerNetwork: () => null,
  loginDir: () => null,
}

/** The copy `nN/db` at 10.0.0.N. */
export function copy<State>(
  n: number,
  state: State,
  more: Partial<ObservedCopy<State>> = {},
): ObservedCopy<State> {
  const flags = { isBridged: false, isOnEveryHost: false, hasLogin: false, nat: 'none' } as const
  const addresses = { address: at(n), sentinelAddress: `10.0.0.${n}:2` }
  return { key: `n${n}/db`, node: `n${n}`, ...addresses, ...flags, failure: '', state, ...more }
}

/** The address of that copy. */
export function at(n: number): string {
  return `10.0.0.${n}:1`
}

/** A service that waits for three copies. */
export function input<State>(
  copies: readonly ObservedCopy<State>[],
  more: Partial<ReplicationInput<State>> = {},
): ReplicationInput<State> {
  const wish = { database: 'mongodb', copies: 3, isDryRun: false, sentinelPort: 2 } as const
  return { service: 'db', wish, record: null, copies, unseen: [], ...more }
}

/** The record of a set that began on n1, n2 and n3. */
export function record(stage: SetRecord['stage'], id = ''): SetRecord {
  return { database: 'mongodb', stage, founders: ['n1/db', 'n2/db', 'n3/db'], id }
}

/** A copy whose host is away. */
export const AWAY = [{ key: 'n9/db', node: 'n9', why: 'its host does not answer', isAway: true }]

/** The steps that would be taken now, as "follow n2/db" or "record forming". */
export function due({ steps, waiting }: ReplicationPlan<{ readonly action: string }>): readonly string[] {
  if (waiting !== null) return []
  return steps.map((step) =>
    'record' in step ? `record ${step.record.stage}` : `${step.order.action} ${step.copy}`,
  )
}
