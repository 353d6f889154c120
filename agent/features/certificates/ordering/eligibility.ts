import type { OrderSettings } from '../../../../providers/certificates/ordering/settings.ts'
import type { LeasePolicy } from '../../../cluster/lease-eligibility/cluster-leases.ts'
import type { EligibilityCollaborators } from '../../../cluster/lease-eligibility/eligibility.ts'

/** What decides how fit a node is to order. */
interface Fitness {
  readonly settings: Pick<OrderSettings, 'problem'>
  /** It would order anew what it cannot decrypt. */
  readonly hasLocked: boolean
  /** Without the Traefik provider it sees no routers. */
  readonly seesRouters: boolean
}

/** What a node tells the others. A node of an earlier release tells nothing. */
export function fitnessMeta({ settings, hasLocked, seesRouters }: Fitness): { readonly acme: string } {
  return {
    acme: String(4 * Number(settings.problem === null) + 2 * Number(!hasLocked) + Number(seesRouters)),
  }
}

/** The lease belongs among the fittest of the living nodes. If none can order, one of them holds it and says why. */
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
