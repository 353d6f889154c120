import type { ConsensusStatus } from '../../../consensus/client.ts'
import type { Member, Membership } from '../../../discovery/membership/types.ts'

/** The member meta in which a node tells how it stands. A node of a release without access control lacks it. */
export const ACCESS_META = 'acl'

/** The log index at which access control was switched on, or 0; with `!` on a node that has `access.required`. */
export function accessMeta(onSince: number | null, isRequired: boolean): string {
  return `${onSince ?? 0}${isRequired ? '!' : ''}`
}

/** What a member has announced. */
export function announced({ meta }: Member): { readonly onSince: number; readonly isRequired: boolean } {
  const text = meta[ACCESS_META] ?? ''
  return { onSince: Number.parseInt(text, 10) || 0, isRequired: text.endsWith('!') }
}

/** Whether a member says that it enforces access control. */
export function isClosed(member: Member): boolean {
  const { onSince, isRequired } = announced(member)
  return onSince > 0 || isRequired
}

/** The members that run or may come back. A stopped agent has left the membership, but keeps its place in the Raft group. */
export function expectedMembers(
  membership: Pick<Membership, 'members'>,
  { peers }: Pick<ConsensusStatus, 'peers'>,
): readonly Member[] {
  return membership
    .members()
    .filter(({ id, status }) => status !== 'left' || peers.some((peer) => peer.id === id))
}

/** Whether a member runs a release that lets everybody do everything. */
export function isOlder({ meta }: Member): boolean {
  return meta[ACCESS_META] === undefined
}
