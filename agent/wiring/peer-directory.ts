import type { PeerDirectory, PeerInfo } from '../../consensus/members/formation.ts'
import type { Member, Membership } from '../../discovery/membership/types.ts'

/** The epoch (`era`) that a member tells; null for a release that knows only Raft. */
export function eraOf({ meta }: Member): number | null {
  return /^\d{1,9}$/.test(meta.era ?? '') ? Number(meta.era) : null
}

function peerInfo(member: Member, isKeptOut: boolean): PeerInfo {
  const expect = Number(member.meta.expect ?? '0')
  return {
    id: member.id,
    alive: !isKeptOut && (member.status === 'alive' || member.status === 'suspect'),
    clusterId: member.meta.cluster || null,
    era: eraOf(member) ?? 0,
    isClient: member.meta.fed !== undefined,
    bootstrapExpect: Number.isInteger(expect) && expect > 0 ? expect : 0,
  }
}

/** The membership in the form that the formation of a cluster needs. A member that is kept out counts as dead. */
export function peerDirectory(membership: Membership, isKeptOut: (member: Member) => boolean): PeerDirectory {
  return {
    peers: () => {
      const own = membership.local().id
      return membership
        .members()
        .filter((member) => member.id !== own)
        .map((member) => peerInfo(member, isKeptOut(member)))
    },
    seeds: () => membership.seeds(),
  }
}
