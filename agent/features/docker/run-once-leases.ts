import type { ConsensusClient, LeaseInfo } from '../../../consensus/client.ts'
import type { LeaseClaims } from '../../../consensus/leases/lease-claims.ts'
import { claimsIn } from '../../../consensus/leases/lease-claims.ts'
import type { DockerRunOnce, RunOnceLeases } from '../../../providers/docker/run-once/run-once.ts'
import { type LeaseTiming, RUN_ONCE_TIMING } from '../../../providers/guard/timing.ts'
import {
  canHoldInstead,
  type EligibilityCollaborators,
  leaseRank,
  mayHoldLeases,
} from '../../cluster/lease-eligibility/eligibility.ts'
import type { Part } from '../../process/parts.ts'
import { type GuardedCollaborators, GuardedLeases } from './guard/guarded-leases.ts'

/**
 * The lease of a run-once service, of which one copy runs in the cluster, is the key
 * `constellation/lease/run-once/SERVICE`.
 */
const RUN_ONCE_PREFIX = 'run-once/'

interface RunOnceLeasesOptions {
  readonly node: string
  readonly nodeId: string
  /** Id of the agent's container, or its beginning; empty if it runs in none. */
  readonly ownContainer: string
  readonly timing?: LeaseTiming
}

/**
 * The leases of run-once services. Only nodes that have a copy of a service claim its lease, so a node ranks only among
 * them. A host that can have no guard runs its copy without one.
 */
export class ClusterRunOnceLeases implements RunOnceLeases {
  readonly #ownContainer: string
  readonly #with: EligibilityCollaborators & GuardedCollaborators
  readonly #leases: GuardedLeases
  readonly #claims: LeaseClaims

  constructor(options: RunOnceLeasesOptions, collaborators: EligibilityCollaborators & GuardedCollaborators) {
    this.#ownContainer = options.ownContainer
    this.#with = collaborators
    this.#leases = new GuardedLeases(
      {
        timing: RUN_ONCE_TIMING,
        ...options,
        prefix: RUN_ONCE_PREFIX,
        rank: (claimants) => leaseRank(collaborators, new Set(claimants)),
        mayHold: (claimants) => mayHoldLeases(collaborators, new Set(claimants)),
        containersOf: (service) => this.#containersOf(service),
      },
      collaborators,
    )
    this.#claims = this.#leases.claims
  }

  /** The runner and these leases as one part. If copies are handed over, the leases end after their containers. */
  around(runner: Pick<DockerRunOnce, 'start' | 'stop' | 'detach'>): Part {
    let stopping: Promise<void> | null = null
    const stop = async (): Promise<void> => {
      const canLeave = await this.#leases.canLeave()
      await (canLeave ? runner.detach() : runner.stop())
      await (canLeave ? this.#leases.leave() : this.#leases.stop())
    }
    return {
      start: async () => {
        stopping = null
        await this.#leases.start()
        await runner.start()
      },
      stop: () => (stopping ??= stop()),
    }
  }

  get known(): boolean {
    return this.#claims.known
  }

  annotate(lease: LeaseInfo): LeaseInfo {
    return this.#leases.annotate(lease)
  }

  claim(services: ReadonlySet<string>): void {
    this.#claims.claim(services)
  }

  held(): readonly string[] {
    return this.#leases.held()
  }

  mayStart(service: string): boolean {
    const { guard } = this.#with
    return this.#leases.isCovered(service) || guard.problem !== null || guard.isLost
  }

  holder(service: string): string | null {
    return this.#claims.get(service)?.holder ?? null
  }

  mayKeep(service: string): boolean {
    return mayHoldLeases(this.#with, this.#claimants(service))
  }

  othersCan(service: string): boolean {
    return canHoldInstead(this.#with, this.#claimants(service))
  }

  release(service: string): void {
    this.#leases.release(service)
  }

  onChange(listener: () => void): () => void {
    return this.#leases.onChange(listener)
  }

  #claimants(service: string): ReadonlySet<string> {
    return new Set(this.#claims.get(service)?.claimants)
  }

  #containersOf(service: string): readonly string[] | null {
    const { source } = this.#with
    if (!source.standing.connected) return null
    return source.fates().flatMap(({ translation: { runOnce, container } }) => {
      const isOwn = this.#ownContainer !== '' && container.id.startsWith(this.#ownContainer)
      return runOnce === service && !isOwn ? [container.id, `/${container.name}`] : []
    })
  }
}

/** Returns the ids of the nodes that claim the lease of each run-once service. It needs no leader. */
export async function runOnceClaimants(
  client: ConsensusClient,
): Promise<ReadonlyMap<string, ReadonlySet<string>>> {
  const claimants = new Map<string, Set<string>>()
  for (const { name, nodeId } of claimsIn((await client.read('stale')).view, RUN_ONCE_PREFIX))
    claimants.getOrInsertComputed(name, () => new Set()).add(nodeId)
  return claimants
}
