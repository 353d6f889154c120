import type { Member } from '../../../../discovery/membership/types.ts'
import type { OrderSettings } from '../../../../providers/certificates/ordering/settings.ts'
import type { LeasePolicy } from '../../../cluster/lease-eligibility/cluster-leases.ts'
import type { EligibilityCollaborators } from '../../../cluster/lease-eligibility/eligibility.ts'

/** What decides how fit a node is to order. */
interface Fitness {
  readonly settings: Pick<OrderSettings, 'problem'>
  /** The node cannot decrypt some certificates, and would order them again. */
  readonly hasLocked: boolean
  /** The node runs the Traefik provider, without which it cannot see the names of routers. */
  readonly seesRouters: boolean
}

/** The score of a node on which ordering was turned off. The node stays a candidate for the lease, but yields to any other. */
export const TURNED_OFF_META = { acme: '-1' } as const

/** Encodes this node's fitness as a score for its gossip metadata; higher is better. Releases without ordering publish no score. */
export function fitnessMeta({ settings, hasLocked, seesRouters }: Fitness): { readonly acme: string } {
  return {
    acme: String(4 * Number(settings.problem === null) + 2 * Number(!hasLocked) + Number(seesRouters)),
  }
}

/**
 * Returns the policy that keeps the lease among the live nodes with the highest score. If no node can order, one of them still
 * holds the lease and reports why.
 */
export function orderingPolicy({ membership, status }: EligibilityCollaborators): LeasePolicy {
  const ids = (): ReadonlySet<string> => {
    const { cluster } = membership.local().meta
    const { draining } = status()
    const told = membership
      .members()
      .filter(({ meta }) => meta.acme !== undefined && meta.cluster === cluster)
    const living = told.filter((member) => member.status === 'alive' && !draining.includes(member.id))
    const best = Math.max(...living.map(({ meta }) => Number(meta.acme) || 0))
    return new Set(told.filter(({ meta }) => Number(meta.acme) >= best).map(({ id }) => id))
  }
  return { among: { ids, otherwise: 'lacks a file, a key or a release that ordering needs' } }
}

/** Tells by its score whether a member has `certificates.email`. */
export function hasOrderingOn({ meta }: Member): boolean {
  return Number(meta.acme) >= 0
}

/** Tells by its score whether a member has usable settings and can decrypt all certificates. */
export function canOrder({ meta }: Member): boolean {
  const least = fitnessMeta({ settings: { problem: null }, hasLocked: false, seesRouters: false })
  return Number(meta.acme) >= Number(least.acme)
}
