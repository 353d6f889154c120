import type { Member } from '../../../discovery/membership/types.ts'
import type { LeasePolicy } from '../../cluster/lease-eligibility/cluster-leases.ts'
import type { EligibilityCollaborators } from '../../cluster/lease-eligibility/eligibility.ts'

/** Who may hold `dns_writer`. */
export function writerPolicy(cluster: EligibilityCollaborators): LeasePolicy {
  return {
    among: { ids: () => bestDnsWriters(cluster), otherwise: 'can write fewer DNS zones than another node' },
  }
}

/**
 * Ids of the nodes among which `dns_writer` belongs: those that can write the most zones, as each announces in its meta. If
 * none can write, they are the nodes with DNS settings, which can say what is wrong. If none has settings, they are all.
 */
function bestDnsWriters({ membership, status }: EligibilityCollaborators): ReadonlySet<string> {
  const { draining } = status()
  const { cluster } = membership.local().meta
  const living = membership
    .members()
    .filter((each) => each.status === 'alive' && each.meta.cluster === cluster && !draining.includes(each.id))
  const most = Math.max(...living.map(writableZones))
  return new Set(
    membership
      .members()
      .filter((member) => writableZones(member) >= most)
      .map(({ id }) => id),
  )
}

/** Returns how many zones a member says that it can write; -1 if it has no DNS settings. */
export function writableZones({ meta }: Member): number {
  return meta.dns === undefined ? -1 : Number(meta.dns) || 0
}
