/*
 * A reinstalled host knows nothing of its former cluster, so `init` creates a second one there. The members of the former cluster keep
 * dialling the host, which is how it can tell. They prove nothing, so this only ever leads to a warning.
 */
import type { ConsensusClient } from '../../../consensus/client.ts'
import type { Membership } from '../../../discovery/membership/types.ts'
import { abridged } from '../../../runtime/text.ts'

const NAMED_MAX = 3

/** What a person does about a host that the members of another cluster dial. */
export const FORMER_CLUSTER_REMEDY =
  'If this host was reinstalled, deploy and restore nothing here, because the other hosts may still run its projects with newer data. Run `sudo constellation invite` on one of them, and here the line that it prints, with `--replace`. If that cluster is over, stop its agents.'

interface CallerSources {
  readonly client: Pick<ConsensusClient, 'status'>
  readonly membership: Pick<Membership, 'members'>
  readonly mesh: { strangers(): readonly string[] }
}

/** Says which agents of another cluster dial this host while it is a cluster of its own; null if none does. */
export function formerClusterCalls({ client, membership, mesh }: CallerSources): string | null {
  const { clusterId, peers } = client.status()
  const callers = mesh.strangers()
  if (callers.length === 0 || clusterId === null || peers.length > 1 || membership.members().length > 1)
    return null
  return `this host is a cluster of its own, but agents of another cluster look for a member at its address, from ${abridged(callers, NAMED_MAX)}`
}
