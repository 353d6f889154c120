import { zoneIn } from '../../../runtime/zones.ts'
import type { Assignment, Project } from '../model/project.ts'
import type { CopyReport, MoveReport, Sickness } from '../model/report.ts'
import type { PoolReport } from '../model/standby.ts'
import type { SecretRecord } from '../model/version.ts'
import type { LatestVisit, VisitRequest } from './route-visits.ts'

/** A member of the cluster, as placement sees it. */
export interface Node {
  readonly name: string
  /**
   * `up`: the node is alive and runs projects. `away`: it is not up, and the scheduler waits for it. `lost`: the scheduler has stopped
   * waiting (see `presence.ts`).
   */
  readonly status: 'up' | 'away' | 'lost'
  /** Whether the node's agent answers, even if the node runs no projects. */
  readonly isAlive: boolean
  /** Whether the node is set up to run projects, even if its Docker does not work now. */
  readonly isSetUp?: boolean
  /** The platform of the node's Docker, such as `linux/amd64`; null if the node runs no projects. */
  readonly platform: string | null
  /** Whether containers on the node can mount sources, the file trees that the cluster distributes to its hosts. */
  readonly mountsSources?: boolean
  /** The node's Docker has no addresses left for another network. */
  readonly lacksAddresses?: boolean
  /** The subnets in which the node can add a project's dedicated IP address, such as `10.0.0.1/24`. Absent if it may not add addresses. */
  readonly networks?: readonly string[]
  /** The total memory of the node's host. Absent if it runs a release before 0.5.0, which does not announce it. */
  readonly memoryBytes?: number
  /** The node's `node.priority`. Lower values are preferred. */
  readonly priority: number
  /** The node's key-value labels (`node.meta`); null until the service catalog has received them. */
  readonly meta: Readonly<Record<string, string>> | null
  /** The node's address in the cluster, and its public addresses. Absent until the catalog has them. */
  readonly addresses?: { readonly own: string; readonly ipv4: string | null; readonly ipv6: string | null }
  /** True for a cordoned or drained node. */
  readonly isCordoned: boolean
  /** The node's host is shutting down, so it gets no new work. If another host stays, the node drains itself a moment later. */
  readonly isShuttingDown?: boolean
  /** The node's agent has stopped cleanly. The host and its containers may still run. */
  readonly hasLeft?: boolean
}

/** The names of the two hosts in a cluster that has exactly two. */
export interface HostPair {
  /** The name of the host on which this code runs. */
  readonly own: string
  readonly other: string
  /** In a cluster of two hosts: this host has booted, and starts no project until it hears from the other host. */
  readonly isWaiting?: boolean
}

/** A snapshot of everything that decisions about a project depend on, apart from the project's record. */
export interface Cluster {
  /** The present time, in milliseconds since 1970. */
  readonly nowMs: number
  readonly nodes: readonly Node[]
  /** The hosts that are set up to run projects. Unlike `nodes`, the list keeps an unreachable host until a user runs `forget` on it. */
  readonly projectHosts?: readonly string[]
  /** Whether the member list is reliable. False shortly after a start or a long time without a leader, when members may be missing or seem dead. */
  readonly isSettled: boolean
  /** Whether Raft keeps its quorum if any one voter fails. Absent voters count too, so that an outage never changes whether a project uses a lease. */
  readonly survivesVoterLoss: boolean
  /** The two hosts; absent unless the cluster has exactly two hosts and keeps its own Raft log. */
  readonly pair?: HostPair
  /** The living voters, listed only if the loss of one more voter would end the quorum. */
  readonly neededVoters?: readonly string[]
  /** A message naming the members of a former cluster that still dial this host, which may have been reinstalled and founded a second cluster. */
  readonly formerClusterCalls?: string
  /** Whether all cluster members run a release that can undo a move or a restore after which the project fails to start. */
  readonly undoesFailedStarts?: boolean
  readonly projects: readonly Project[]
  /** The cluster's secrets without their values, by name. */
  readonly secrets: ReadonlyMap<string, SecretRecord>
  /** Tells whether this node can decrypt the named encrypted value in the cluster's state. True while it has not loaded those values yet. */
  canRead(sealedName: string): boolean
  /** Returns each node's latest status report about a project, including stale reports. */
  reportsOf(project: string): ReadonlyMap<string, CopyReport>
  /** Returns each node's latest report about its btrfs pool for a project. */
  poolsOf(project: string): ReadonlyMap<string, PoolReport>
  moveOf(project: string): MoveReport | null
  /** Returns the node that holds a project's lease, which only one host at a time can have; null if none does. */
  holderOf(project: string): string | null
  /** Returns for how many milliseconds this node has at least not heard from another; undefined if that one answers. */
  silentMsOf?(node: string): number | undefined
}

/** The cluster, plus the timers and measurements that exist only in the scheduler's memory. A new scheduler starts without them. */
export interface SchedulerView extends Cluster {
  /**
   * Returns for how many milliseconds a condition has held. The first call with a key starts its timer and returns 0. A
   * scheduling round that does not call it with that key resets the timer, so call it only while the condition is true.
   */
  lasted(condition: string): number
  /** The latest CPU load of each of the project's replicas in percent of one core, by node. */
  readonly cpu: ReadonlyMap<string, number>
  /**
   * Returns the latest result of probing the project's URLs; undefined until the first requests have ended. They are repeated for as
   * long as each scheduling round calls this for the same occasion. Absent when the scheduler only forecasts its decisions.
   */
  readonly visited?: ((wish: VisitRequest) => LatestVisit | undefined) | undefined
}

export function nodeOf(cluster: Cluster, name: string): Node | undefined {
  return cluster.nodes.find((node) => node.name === name)
}

/** An index of the projects by host. Without it, placing one replica would take time in proportion to hosts times projects. */
const PROJECTS_BY_HOST = new WeakMap<Cluster['projects'], ReadonlyMap<string, readonly Project[]>>()

/** Returns the projects that have an assignment on a host, or are bound to get one there. */
export function projectsOn({ projects }: Cluster, name: string): readonly Project[] {
  return PROJECTS_BY_HOST.getOrInsertComputed(projects, byHost).get(name) ?? []
}

function byHost(projects: readonly Project[]): ReadonlyMap<string, readonly Project[]> {
  const index = new Map<string, Project[]>()
  for (const project of projects) {
    const { assignments, homes, placement, standby, move } = project
    // `placement.on` may be missing in a damaged project record, which must not keep the other projects from being placed.
    const named = placement.on?.kind === 'nodes' ? placement.on.nodes : []
    const hosts = [...assignments, ...homes]
      .map(({ node }) => node)
      .concat(named, standby?.node ?? [], move?.to ?? [])
    for (const host of new Set(hosts)) index.getOrInsert(host, []).push(project)
  }
  return index
}

/** Returns the zone of a node; `''` if it has none, or is unknown. */
export function zoneOf(cluster: Cluster, name: string): string {
  return zoneIn(nodeOf(cluster, name)?.meta)
}

/** Returns the status of a node, or `gone` if it is no longer a member. */
export function statusOf(cluster: Cluster, name: string): Node['status'] | 'gone' {
  return nodeOf(cluster, name)?.status ?? (cluster.isSettled ? 'gone' : 'away')
}

/** Tells whether the host of a node has begun an orderly shutdown, and has not booted since. */
export function isShuttingDown(cluster: Cluster, name: string): boolean {
  return nodeOf(cluster, name)?.isShuttingDown === true
}

/** Tells whether the cluster has stopped waiting for a node. */
export function isLost(cluster: Cluster, name: string): boolean {
  const status = statusOf(cluster, name)
  return status === 'lost' || status === 'gone'
}

/** Returns a host's status report if it answers the host's current assignment (same generation number); null if it is stale or missing. */
export function currentReport(project: Project, assignment: Assignment, cluster: Cluster): CopyReport | null {
  const report = cluster.reportsOf(project.name).get(assignment.node)
  return report?.generation === assignment.generation ? report : null
}

/** Tells whether a host is up and has done all that it was assigned, even if that is to run nothing. */
export function hasDone(project: Project, assignment: Assignment, cluster: Cluster): boolean {
  return (
    statusOf(cluster, assignment.node) === 'up' &&
    currentReport(project, assignment, cluster)?.state === 'ready'
  )
}

/** Tells whether a host is up and runs a healthy replica of the project. */
export function serves(project: Project, assignment: Assignment, cluster: Cluster): boolean {
  return assignment.version !== null && hasDone(project, assignment, cluster)
}

/** Returns the host's current report if its state is `sick`, `failed` or `no-data`; otherwise null. */
export function troubleOf(project: Project, assignment: Assignment, cluster: Cluster): CopyReport | null {
  const report = currentReport(project, assignment, cluster)
  return report === null || report.state === 'ready' || report.state === 'working' ? null : report
}

/** Returns what a living host says about a failure of its Docker or its disk. */
export function sicknessOf(project: Project, node: string | null, cluster: Cluster): Sickness | undefined {
  const sickness = cluster.reportsOf(project.name).get(node ?? '')?.sickness
  return sickness && nodeOf(cluster, node ?? '')?.isAlive ? sickness : undefined
}
