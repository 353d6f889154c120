import type { CatalogNode } from '../../discovery/catalog/types.ts'
import type { Member } from '../../discovery/membership/types.ts'
import type { EligibilityCollaborators } from '../cluster/lease-eligibility/eligibility.ts'
import type { Consequence } from './consequence.ts'

/** The cluster after a supposed loss of hosts. In its `membership` they have failed, so the rules for leases can judge it. */
export interface Loss extends EligibilityCollaborators {
  /** The names of the hosts that fail, and of those that this cuts off from the quorum. */
  readonly lost: ReadonlySet<string>
  /** The other living members, by name. */
  readonly remaining: ReadonlyMap<string, Member>
  readonly hasQuorum: boolean
}

/** Tells what a loss would do. `earlier` has the consequences of the kinds that come before its own in `SUBJECT_KINDS`. */
export type Forecast = (
  loss: Loss,
  earlier: readonly Consequence[],
) => readonly Consequence[] | Promise<readonly Consequence[]>

/** Gathers the facts for all losses of one request. It changes nothing, and needs no leader. If it rejects, the outcome is `unknown`. */
export type ForecastSource = (signal: AbortSignal) => Promise<Forecast>

/** The host at which visitors arrive under an ingress lease. */
export interface IngressHolder {
  readonly name: string
  /** What keeps visitors from being served there; null if nothing does. */
  readonly fault: string | null
  /** Most visitors are served, even if there is a fault. */
  readonly serves: boolean
}

/** Tells whether a node of the catalog is still there after a loss. One without an agent always is. */
export function outlives({ record }: CatalogNode, { remaining }: Loss): boolean {
  return record.declared !== undefined || remaining.has(record.name)
}
