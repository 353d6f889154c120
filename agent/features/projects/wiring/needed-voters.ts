import type { RaftPeer } from '../../../../consensus/client.ts'
import type { Member } from '../../../../discovery/membership/types.ts'
import { DISK_FULL_META } from '../../../cluster/self-description.ts'

/** Returns the names of the voters whose loss would end the quorum. A voter with a full disk is alive, but acknowledges no write. */
export function neededVotersOf(
  peers: readonly Pick<RaftPeer, 'id' | 'voter'>[],
  members: readonly Pick<Member, 'id' | 'name' | 'status' | 'meta'>[],
): readonly string[] {
  const voters = new Set(peers.flatMap(({ id, voter }) => (voter ? id : [])))
  const working = members.filter(
    ({ id, status, meta }) =>
      voters.has(id) && (status === 'alive' || status === 'suspect') && !(DISK_FULL_META in meta),
  )
  return working.length - 1 > voters.size / 2 ? [] : working.map(({ name }) => name)
}
