import { CORDONS, cordonedByShutdown, type RaftPeer } from '../../../../consensus/client.ts'
import { Follower } from '../../../../consensus/records/follower.ts'
import { publicAddresses } from '../../../../discovery/catalog/node-facts.ts'
import { SHUTDOWN_META } from '../../../../discovery/membership/shutdown.ts'
import type { Member } from '../../../../discovery/membership/types.ts'
import { PROJECT_LEASE_KEYS, projectLeaseHolder } from '../../../../providers/guard/fence.ts'
import type { CopyReport } from '../../../../providers/projects/model/report.ts'
import type { ProjectStore } from '../../../../providers/projects/model/store.ts'
import type { Cluster } from '../../../../providers/projects/schedule/cluster.ts'
import { Presence } from '../../../../providers/projects/schedule/presence.ts'
import { Listeners } from '../../../../runtime/listeners.ts'
import { LEVEL } from '../../../cluster/levels/table.ts'
import { DISK_FULL_META } from '../../../cluster/self-description.ts'
import type { Host } from '../../../contract/host.ts'

type ViewCollaborators = Pick<
  Host,
  | 'catalog'
  | 'client'
  | 'clock'
  | 'membership'
  | 'levels'
  | 'secrets'
  | 'log'
  | 'projectHosts'
  | 'node'
  | 'peerNames'
  | 'formerClusterCalls'
>

/**
 * Gathers the cluster members, project records, hosts' status reports and leases that the scheduler decides
 * on. It runs on every node, so that a new scheduler already knows how long a host has been away.
 */
export class ClusterView {
  readonly #with: ViewCollaborators
  readonly #store: ProjectStore
  readonly #presence = new Presence()
  readonly #listeners = new Listeners()
  readonly #leases: Follower
  #holders: ReadonlyMap<string, string | null> = new Map()
  readonly #cordons: Follower
  #cordonedByShutdown: readonly string[] = []
  #stops: readonly (() => void)[] = []

  constructor(collaborators: ViewCollaborators, store: ProjectStore) {
    this.#with = collaborators
    this.#store = store
    this.#cordons = new Follower(
      { selector: CORDONS },
      {
        ...collaborators,
        take: (view) => {
          const before = this.#cordonedByShutdown
          this.#cordonedByShutdown = cordonedByShutdown(view)
          if (before.join() !== this.#cordonedByShutdown.join()) this.#listeners.notify()
        },
      },
    )
    this.#leases = new Follower(
      { selector: PROJECT_LEASE_KEYS },
      {
        ...collaborators,
        alsoOn: (wake) => store.onChange(wake),
        take: (view) => {
          const before = this.#holders
          this.#holders = new Map(
            store.projects.values.keys().map((name) => [name, projectLeaseHolder(view, name)]),
          )
          if (this.#holders.entries().some(([name, holder]) => before.get(name) !== holder))
            this.#listeners.notify()
        },
      },
    )
  }

  async start(): Promise<void> {
    const { client, membership, clock } = this.#with
    const notify = (): void => this.#listeners.notify()
    this.#presence.seeLeader(client.status().leader !== null, clock.now())
    for (const member of membership.members()) this.#presence.see(member, clock.now())
    this.#stops = [
      membership.onChange((member) => {
        this.#presence.see(member, clock.now())
        notify()
      }),
      client.onStatus(({ leader }) => {
        this.#presence.seeLeader(leader !== null, clock.now())
        notify()
      }),
      client.watch(CORDONS, notify),
      this.#store.onChange(notify),
    ]
    await Promise.all([this.#leases.start(), this.#cordons.start()])
  }

  async stop(): Promise<void> {
    for (const stop of this.#stops) stop()
    await Promise.all([this.#leases.stop(), this.#cordons.stop()])
  }

  /** Calls `listener` when the cluster state from `now()` may have changed, other than by the passing of time. Returns a function to unsubscribe. */
  onChange(listener: () => void): () => void {
    return this.#listeners.add(listener)
  }

  /** Resolves once the cluster state from `now()` reflects every write committed before this call. @throws ConsensusError as `read` */
  async refresh(signal: AbortSignal): Promise<void> {
    await this.#store.refresh({ signal })
    // A project's record commits together with its encrypted files and secrets. Read those after it, or a new version would seem to lack its files.
    await this.#with.secrets.refresh({ signal })
    await this.#leases.refresh('stale', { signal })
    await this.#cordons.refresh('stale', { signal })
  }

  /** The cluster as this node sees it. It needs no leader. */
  now(): Cluster {
    const { catalog, client, membership, levels, clock } = this.#with
    const { projects, secrets, moves, pools } = this.#store
    const { cordoned, peers, etcd, pair } = client.status()
    const other = pair && (membership.get(pair.other) ?? this.#with.peerNames.get(pair.other))?.name
    const setUp = new Set(this.#with.projectHosts())
    const factsOf = ({ id, name, meta }: Member) => {
      const record = catalog.store.node(name)?.record
      // Ignore the cordon that a host's shutdown has set once the host is back: it is about to lift that cordon, so no project must move because of it.
      const isBack = this.#cordonedByShutdown.includes(id) && !(SHUTDOWN_META in meta)
      // Treat a host whose release is too old for the cluster as cordoned, because it would never receive the scheduler's assignments.
      const isCordoned = (cordoned.includes(id) && !isBack) || levels.keepsOut({ meta })
      const told = record?.id === id && {
        meta: record.meta,
        addresses: { own: record.address, ...publicAddresses(record) },
      }
      return { meta: null, ...told, isCordoned, isSetUp: setUp.has(name) }
    }
    const reports = new Map<string, Map<string, CopyReport>>()
    for (const report of this.#store.reports.values.values())
      reports.set(report.project, (reports.get(report.project) ?? new Map()).set(report.node, report))
    const formerClusterCalls = this.#with.formerClusterCalls()
    return {
      nowMs: clock.wall(),
      nodes: this.#presence.nodes(membership.members(), factsOf, clock.now()),
      projectHosts: [...setUp],
      isSettled: this.#presence.isSettled(clock.now()),
      // When the cluster keeps its replicated log in etcd, the quorum does not depend on the agents.
      survivesVoterLoss: etcd !== undefined || peers.filter(({ voter }) => voter).length >= 3,
      ...(other && { pair: { own: this.#with.node, other, isWaiting: pair?.standing === 'waiting' } }),
      neededVoters: etcd === undefined ? neededVotersOf(peers, membership.members()) : [],
      ...(formerClusterCalls && { formerClusterCalls }),
      undoesFailedStarts: levels.refusal(LEVEL.dataNames) === null,
      projects: [...projects.values.values()],
      secrets: secrets.values,
      canRead: (name) => this.#store.canRead(name),
      reportsOf: (name) => reports.get(name) ?? new Map(),
      poolsOf: (name) =>
        new Map(
          pools.values
            .values()
            .flatMap((report) => (report.project === name ? [[report.node, report] as const] : [])),
        ),
      moveOf: (name) => moves.values.get(name) ?? null,
      holderOf: (name) => this.#holders.get(name) ?? null,
      silentMsOf: (name) => this.#presence.silentMsOf(name, clock.now()),
    }
  }
}

/** Returns the names of the voters whose loss would end the quorum. A voter with a full disk is alive, but acknowledges no write. */
export function neededVotersOf(
  peers: readonly Pick<RaftPeer, 'id' | 'voter'>[],
  members: readonly Pick<Member, 'id' | 'name' | 'status' | 'meta'>[],
): readonly string[] {
  const voters = new Set(peers.flatMap(({ id, voter }) => (voter ? id : [])))
  const working = members.filter(
    ({ id, status, meta }) =>
      voters.has(id) && (status === 'alive' || status === 'suspect') && !(DISK_FULL_META in meta),
  )
  return working.length - 1 > voters.size / 2 ? [] : working.map(({ name }) => name)
}
