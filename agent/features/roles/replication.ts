import type { LeaseInfo } from '../../../consensus/client.ts'
import { LeaseClaims } from '../../../consensus/leases/lease-claims.ts'
import { REPLICATE_LEASES, type SetRecords } from '../../../providers/roles/replication/records.ts'
import type { Replicator } from '../../../providers/roles/replication/replicator.ts'
import type { ReplicationProblem } from '../../../providers/roles/replication/types.ts'
import { roleWishOf } from '../../../providers/roles/wish.ts'
import { Loop } from '../../../runtime/loop.ts'
import { MetricGroup } from '../../../runtime/metrics.ts'
import { onFirstUse } from '../../../runtime/on-first-use.ts'
import { leaseRank, mayHoldLeases } from '../../cluster/lease-eligibility/eligibility.ts'
import type { Host } from '../../contract/host.ts'

const replicatorModule = onFirstUse<typeof import('../../../providers/roles/replication/replicator.ts')>(
  import.meta,
  '../../../providers/roles/replication/replicator.ts',
)

/**
 * Claims the lease `replicate/SERVICE` for each service of which this node has a copy with the label, and runs a replicator for each
 * one that it holds. A cluster without the label has no such lease, and no session for one.
 */
export class DatabaseReplication {
  readonly #host: Host
  readonly #records: SetRecords
  readonly #claims: LeaseClaims
  readonly #replicators = new Map<string, Replicator>()
  readonly #mayHold: (claimants: readonly string[]) => boolean
  readonly #onStep: (result: string) => void
  readonly #loop: Loop

  constructor(host: Host, records: SetRecords) {
    const { node, mesh, membership, client, catalog, clock, keys, log } = host
    const cluster = { membership, status: () => client.status() }
    this.#host = host
    this.#records = records
    this.#mayHold = (claimants) => mayHoldLeases(cluster, new Set(claimants))
    this.#claims = new LeaseClaims(
      {
        node,
        nodeId: mesh.id,
        prefix: REPLICATE_LEASES,
        // Each step is fenced, so the next holder need not wait for the last one to stop.
        lockDelayMs: 0,
        settleMs: 0,
        rank: (claimants) => leaseRank(cluster, new Set(claimants)),
        mayHold: this.#mayHold,
      },
      host,
    )
    const steps = new MetricGroup(host.metrics, 'constellation_replication_').counter(
      'steps_total',
      'Steps that this node has tried to form or extend the set of a database, by result: done, failed.',
      ['result'],
    )
    this.#onStep = (result) => steps.inc({ result })
    const wakeAll = (): void => {
      for (const replicator of this.#replicators.values()) replicator.wake()
    }
    this.#loop = new Loop(
      { retryMs: 1000 },
      {
        timers: clock,
        watch: (wake) => [
          catalog.local.onChange(wake),
          this.#claims.onChange(wake),
          client.watch({ kind: 'prefix', prefix: keys.backedUp }, wakeAll),
        ],
        step: () => this.#follow(),
        failed: (error) => log.error({ err: error }, 'the leases of replication could not be followed'),
      },
    )
  }

  async start(): Promise<void> {
    await this.#claims.start()
    this.#loop.start()
  }

  async stop(): Promise<void> {
    await this.#loop.stop()
    for (const service of [...this.#replicators.keys()]) await this.#end(service)
    for (const { name } of this.#claims.list()) this.#claims.release(name)
    await this.#claims.stop()
  }

  /** The problems of the services whose lease this node holds. */
  problems(): readonly (ReplicationProblem & { readonly service: string })[] {
    return [...this.#replicators].flatMap(([service, { problems }]) =>
      problems.map((each) => ({ ...each, service })),
    )
  }

  /** Sets `heldBySelf` in an entry of the cluster's list of leases, if this node holds that lease for replication. */
  annotate(lease: LeaseInfo): LeaseInfo {
    const isHeld = this.#claims
      .list()
      .some((own) => own.heldBySelf && own.fencingToken === lease.fencingToken)
    return isHeld ? { ...lease, heldBySelf: true } : lease
  }

  async #follow(): Promise<number> {
    const own = [...this.#host.catalog.local.record().services.values()]
    const wanted = new Set(own.filter((each) => roleWishOf(each).replicate !== null).map(({ name }) => name))
    this.#claims.claim(wanted)
    for (const { name, heldBySelf, claimants } of this.#claims.list()) {
      if (!heldBySelf) continue
      if (!wanted.has(name) || !this.#mayHold(claimants)) this.#claims.release(name)
      else if (!this.#replicators.has(name)) this.#begin(name)
    }
    for (const service of [...this.#replicators.keys()])
      if (!this.#claims.holds(service)) await this.#end(service)
    return Infinity
  }

  #begin(service: string): void {
    const { catalog, reports, clock, log } = this.#host
    const replicator = new (replicatorModule().Replicator)(service, {
      catalog: catalog.store,
      reports,
      records: this.#records,
      tokenOf: (name) => (this.#claims.holds(name) ? (this.#claims.get(name)?.fencingToken ?? null) : null),
      onStep: this.#onStep,
      timers: clock,
      log,
    })
    this.#replicators.set(service, replicator)
    replicator.start()
  }

  async #end(service: string): Promise<void> {
    await this.#replicators.get(service)?.stop()
    this.#replicators.delete(service)
  }
}
