import type { Member } from '../../../discovery/membership/types.ts'
import { mayHoldLeases, type StandingCollaborators } from '../../cluster/lease-eligibility/eligibility.ts'

/**
 * Ids of the nodes among which `dns_writer` belongs: those that can write the most zones, as each announces in its meta. If
 * none can write, they are the nodes with DNS settings, which can say what is wrong. If none has settings, they are all.
 */
export function bestDnsWriters({ membership, status }: StandingCollaborators): ReadonlySet<string> {
  const { draining } = status()
  const { cluster } = membership.local().meta
  const living = membership
    .members()
    .filter((each) => each.status === 'alive' && each.meta.cluster === cluster && !draining.includes(each.id))
  const most = Math.max(...living.map(zonesOf))
  return new Set(
    membership
      .members()
      .filter((member) => zonesOf(member) >= most)
      .map(({ id }) => id),
  )
}

/** Whether this node may take or keep `dns_writer`. */
export function mayWriteDns(standing: StandingCollaborators): boolean {
  const best = bestDnsWriters(standing)
  return best.has(standing.membership.local().id) && mayHoldLeases(standing, best)
}

function zonesOf({ meta }: Member): number {
  return meta.dns === undefined ? -1 : Number(meta.dns) || 0
}
