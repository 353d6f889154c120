import type { LeaseInfo } from '../../../consensus/client.ts'
import { LeaseClaims, type LeaseClaimsOptions } from '../../../consensus/leases/lease-claims.ts'
import type { RunOnceLeases } from '../../../providers/docker/run-once.ts'
import {
  canHoldInstead,
  type EligibilityCollaborators,
  leaseRank,
  mayHoldLeases,
} from '../../cluster/lease-eligibility/eligibility.ts'

/**
 * The lease of a run-once service, of which one copy runs in the cluster, is the key
 * `constellation/lease/run-once/SERVICE`.
 */
const RUN_ONCE_PREFIX = 'run-once/'

type RunOnceLeasesCollaborators = EligibilityCollaborators & ConstructorParameters<typeof LeaseClaims>[1]

/** The identity of this node, and how long leases last. The defaults are those of `LeaseClaims`. */
type RunOnceLeasesOptions = Pick<LeaseClaimsOptions, 'node' | 'nodeId' | 'ttlMs' | 'lockDelayMs' | 'settleMs'>

/**
 * The leases of run-once services. Only nodes that have a copy of a service claim its lease, so a node ranks only among
 * them.
 */
export class ClusterRunOnceLeases implements RunOnceLeases {
  readonly claims: LeaseClaims
  readonly #eligibility: EligibilityCollaborators

  constructor(options: RunOnceLeasesOptions, collaborators: RunOnceLeasesCollaborators) {
    const { membership, status } = collaborators
    const eligibility = { membership, status }
    this.#eligibility = eligibility
    this.claims = new LeaseClaims(
      {
        ...options,
        prefix: RUN_ONCE_PREFIX,
        rank: (claimants) => leaseRank(eligibility, new Set(claimants)),
        mayHold: (claimants) => mayHoldLeases(eligibility, new Set(claimants)),
      },
      collaborators,
    )
  }

  get known(): boolean {
    return this.claims.known
  }

  /** Sets `heldBySelf` in a lease of the cluster's list if this node holds it, which the keeper does not know. */
  annotate(lease: LeaseInfo): LeaseInfo {
    const isHeld = this.claims.list().some((own) => own.heldBySelf && own.fencingToken === lease.fencingToken)
    return isHeld ? { ...lease, heldBySelf: true } : lease
  }

  claim(services: ReadonlySet<string>): void {
    this.claims.claim(services)
  }

  held(): readonly string[] {
    return this.claims.list().flatMap(({ name, heldBySelf }) => (heldBySelf ? [name] : []))
  }

  holder(service: string): string | null {
    return this.claims.get(service)?.holder ?? null
  }

  mayKeep(service: string): boolean {
    return mayHoldLeases(this.#eligibility, this.#claimants(service))
  }

  othersCan(service: string): boolean {
    return canHoldInstead(this.#eligibility, this.#claimants(service))
  }

  release(service: string): void {
    this.claims.release(service)
  }

  onChange(listener: () => void): () => void {
    return this.claims.onChange(listener)
  }

  #claimants(service: string): ReadonlySet<string> {
    return new Set(this.claims.get(service)?.claimants)
  }
}
