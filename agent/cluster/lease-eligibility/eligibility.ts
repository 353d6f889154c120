/*
 * A lease lets one node at a time do a task, such as writing DNS records. `consensus/leases` grants and renews them; this folder
 * decides which node should hold them. The lower the rank of a node (`leaseRank`), the sooner it takes a free lease, so the
 * preferred one gets it. `mayHoldLeases` says whether a node may take or keep one at all. `LeaseYield` stops the tasks of a node
 * that has met another cluster. Services that run once in the cluster have a lease each (`agent/features/docker/run-once-leases.ts`).
 */

import type { ConsensusStatus } from '../../../consensus/client.ts'
import type { Member, Membership } from '../../../discovery/membership/types.ts'

/** What decides whether a node should hold leases. */
export interface EligibilityCollaborators {
  readonly membership: Pick<Membership, 'local' | 'members'>
  readonly status: () => Pick<ConsensusStatus, 'cordoned' | 'draining'>
}

/**
 * How many living members are preferred over this one as holders of leases. Cordoned ones come last; otherwise priority decides,
 * then the name.
 * @param among count only members with these ids; default: all
 */
export function leaseRank(
  { membership, status }: EligibilityCollaborators,
  among?: ReadonlySet<string>,
): number {
  const own = membership.local()
  const cordoned = new Set(status().cordoned)
  return othersAlive(membership, among).filter((member) => {
    const byCordon = Number(cordoned.has(member.id)) - Number(cordoned.has(own.id))
    const difference = byCordon || priority(member) - priority(own)
    return difference < 0 || (difference === 0 && member.name < own.name)
  }).length
}

/**
 * Whether this node may hold leases. A draining node may not. A cordoned one may only if every other living node is cordoned too,
 * because a cordon must not stop a task.
 * @param among count only others with these ids; default: all
 */
export function mayHoldLeases(eligibility: EligibilityCollaborators, among?: ReadonlySet<string>): boolean {
  const { cordoned, draining } = eligibility.status()
  const { id } = eligibility.membership.local()
  if (draining.includes(id)) return false
  return !cordoned.includes(id) || !canHoldInstead(eligibility, among)
}

/** Whether there is another living node that is not cordoned. @param among count only nodes with these ids; default: all */
export function canHoldInstead(
  { membership, status }: EligibilityCollaborators,
  among?: ReadonlySet<string>,
): boolean {
  const { cordoned } = status()
  return othersAlive(membership, among).some((member) => !cordoned.includes(member.id))
}

/**
 * Returns the living member that would take a free lease first.
 * @param among only members with these ids; default: all
 */
export function preferredHolder(
  { membership, status }: EligibilityCollaborators,
  among?: ReadonlySet<string>,
): Member | undefined {
  const members = membership.members()
  const ranked = members.flatMap((member) => {
    if (member.status !== 'alive' || among?.has(member.id) === false) return []
    const there = { status, membership: { local: () => member, members: () => members } }
    return mayHoldLeases(there, among) ? { member, rank: leaseRank(there, among) } : []
  })
  return ranked.sort((a, b) => a.rank - b.rank)[0]?.member
}

function othersAlive(
  membership: EligibilityCollaborators['membership'],
  among: ReadonlySet<string> | undefined,
): Member[] {
  const own = membership.local()
  return membership
    .members()
    .filter(({ id, status }) => id !== own.id && status === 'alive' && (among?.has(id) ?? true))
}

/** The `node.priority` of a member. */
export function priority(member: Member): number {
  return Number(member.meta.priority ?? '100')
}
