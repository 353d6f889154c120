import type { ConsensusClient } from '../../../consensus/client.ts'
import type { Membership } from '../../../discovery/membership/types.ts'
import type { PeerNames } from '../../cluster/peer-names/peer-names.ts'
import { absentVoterFindings } from '../../findings/rules/absent-voters.ts'
import type { FindingSource } from '../../findings/source.ts'

interface VoterParts {
  readonly client: Pick<ConsensusClient, 'status'>
  readonly membership: Pick<Membership, 'get' | 'onChange'>
  readonly peerNames: Pick<PeerNames, 'get'>
}

/** Voters that stay away without a cordon. For one that went before this agent started, the time counts from that start. */
export function absentVoterSource(
  { client, membership, peerNames }: VoterParts,
  now: () => number,
): FindingSource {
  const startedAt = now()
  const goneAt = new Map<string, number>()
  const isThere = (status: string | undefined): boolean => status === 'alive' || status === 'suspect'
  membership.onChange((member, previous) => {
    if (!isThere(previous?.status) || isThere(member.status)) return
    const { peers } = client.status()
    goneAt.set(member.id, now())
    for (const id of goneAt.keys()) if (!peers.some((peer) => peer.id === id)) goneAt.delete(id)
  })
  return {
    isShared: true,
    find: () => {
      const { peers, etcd } = client.status()
      // With etcd no majority of the agents is needed.
      const voters = etcd === undefined ? peers.filter(({ voter, cordoned }) => voter && !cordoned) : []
      return absentVoterFindings(
        voters
          .filter(({ id }) => !isThere(membership.get(id)?.status))
          .map(({ id }) => ({
            name: (membership.get(id) ?? peerNames.get(id))?.name ?? id,
            awayMs: now() - (goneAt.get(id) ?? startedAt),
          })),
      )
    },
  }
}
