import type { ConsensusStatus } from '../../../consensus/client.ts'
import type { Member, Membership } from '../../../discovery/membership/types.ts'
import type { PeerNames } from '../../cluster/peer-names/peer-names.ts'
import { expectedMembers, isClosed, isOlder } from './announcement.ts'

interface MemberSources {
  readonly membership: Pick<Membership, 'members' | 'get' | 'local'>
  readonly peerNames?: Pick<PeerNames, 'get'> | undefined
}

/**
 * Returns the other members that had access control off when this node last heard of them, and so may be open to everybody. That includes
 * nodes of the Raft group which the membership has forgotten.
 */
export function unconfirmedMembers(
  { membership, peerNames }: MemberSources,
  status: Pick<ConsensusStatus, 'peers'>,
): readonly { readonly name: string; readonly isAway: boolean }[] {
  // A starting agent announces "off" until it has read its rules, and names no cluster until then.
  const isOpen = (member: Member): boolean =>
    member.meta.cluster || isOlder(member)
      ? !isClosed(member)
      : !(isClosed(member) || peerNames?.get(member.id)?.isClosed)
  const known = expectedMembers(membership, status)
    .filter((member) => member.id !== membership.local().id && isOpen(member))
    .map(({ name, status }) => ({ name, isAway: status === 'failed' || status === 'left' }))
  const forgotten = status.peers.flatMap(({ id }) => {
    const peer = membership.get(id) === undefined ? peerNames?.get(id) : undefined
    return peer?.isClosed === false ? { name: peer.name, isAway: true } : []
  })
  return [...known, ...forgotten]
}
