import type { Member } from '../../../discovery/membership/types.ts'
import type { NamedPeer } from '../../cluster/peer-names/peer-names.ts'
import type { HttpContext } from '../collaborators.ts'

/** Who knows the names of nodes. */
export type Names = Pick<HttpContext, 'membership' | 'peerNames'>

/** The member with this id, or what is remembered of it. A name that another member has taken belongs to that one alone. */
export function knownNode({ membership, peerNames }: Names, id: string): Member | NamedPeer | undefined {
  const member = membership.get(id)
  if (member !== undefined) return member
  const peer = peerNames?.get(id)
  return membership.members().some(({ name }) => name === peer?.name) ? undefined : peer
}
