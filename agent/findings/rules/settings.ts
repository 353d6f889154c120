import type { Member } from '../../../discovery/membership/types.ts'
import { compareText } from '../../../runtime/text.ts'
import { announcementOf, schemaHash } from '../../cluster/settings/announcement.ts'
import type { Effective } from '../../cluster/settings/effective.ts'
import { groupsOf } from '../../cluster/settings/groups.ts'
import { type ConfigProblem, formatProblem } from '../../config/errors.ts'
import type { Schema } from '../../config/types.ts'
import type { Code } from '../catalog.ts'
import { type Finding, finding } from '../finding.ts'

/** The largest state that a node takes from another, in a Raft snapshot or as a client. */
export const TRANSFER_BYTES_MAX = 1 << 30

/** Whether the store can grow, or has grown, beyond what a new node can get. `bytesMax`: `kv.store_bytes_max`. */
export function storeSizeFindings(bytes: number, bytesMax: number): readonly Finding[] {
  if (Math.max(bytes, bytesMax) < TRANSFER_BYTES_MAX) return []
  const isReached = bytes >= TRANSFER_BYTES_MAX
  const size = isReached ? `the store holds ${bytes} bytes` : `kv.store_bytes_max is ${bytesMax}`
  return [
    finding('store-too-large', {
      node: null,
      severity: isReached ? 'fail' : 'warn',
      seen: `${size}, but a node that is new or far behind cannot catch up with a store of 1 GiB or more`,
    }),
  ]
}

/** What a node knows about its own settings. `pending`: those that wait for a restart. */
export function ownSettingFindings(
  { config, overridden, unusable }: Effective,
  pending: readonly string[],
): readonly Finding[] {
  const node = config.node.name
  const about = (code: Code, problem: ConfigProblem): Finding =>
    finding(code, { node, subject: problem.key ?? '', seen: `on ${node}, ${formatProblem(problem)}` })
  const found = [
    ...overridden.map((problem) => about('setting-overridden', problem)),
    ...unusable.map((problem) => about('setting-not-applied', problem)),
  ]
  if (config.cluster.ignoreSettings)
    found.push(finding('settings-ignored', { node, seen: `${node} ignores the settings of the cluster` }))
  if (pending.length > 0)
    found.push(
      finding('restart-pending', { node, seen: `${node} needs a restart for ${pending.join(', ')}` }),
    )
  return found
}

/** What gossip shows about the settings of the living members. `isAnySet`: the cluster has committed a setting. */
export function deviationFindings(
  schema: Schema,
  members: readonly Pick<Member, 'name' | 'status' | 'meta'>[],
  isAnySet: boolean,
): readonly Finding[] {
  const living = members
    .filter(({ status }) => status === 'alive')
    .map(({ name, meta }) => ({ node: name, told: announcementOf(meta) }))
    .sort((a, b) => compareText(a.node, b.node))
  const found = living
    .filter(({ told }) => told === null && isAnySet)
    .map(({ node }) =>
      finding('setting-not-applied', {
        node,
        seen: `${node} is too old to follow the settings of the cluster`,
      }),
    )
  const hash = schemaHash(schema)
  const comparable = living.filter(({ told }) => told?.schema === hash && !told.ignores)
  for (const [i, { name: subject }] of groupsOf(schema).entries()) {
    const camps = Map.groupBy(comparable, ({ told }) => told?.hashes[i])
    camps.delete('')
    const [most = [], ...others] = [...camps.values()].sort((a, b) => b.length - a.length)
    const than = most[0]?.node + (most.length > 1 ? ` and ${most.length - 1} more` : '')
    for (const { node } of others.flat())
      found.push(
        finding('settings-differ', {
          node,
          subject,
          seen: `${node} has other settings of ${subject} than ${than}`,
        }),
      )
  }
  return found
}
