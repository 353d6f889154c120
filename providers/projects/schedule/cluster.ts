import type { Assignment, Project } from '../project.ts'
import type { CopyReport, MoveReport } from '../report.ts'
import type { SecretRecord } from '../store.ts'

/** A member of the cluster, as placement sees it. */
export interface Node {
  readonly name: string
  /** `up`: it is alive and runs projects. `away`: it does not, but may be back in a moment. `lost`: its copies are replaced. */
  readonly status: 'up' | 'away' | 'lost'
  /** Whether its agent answers, even if it runs no projects. */
  readonly isAlive: boolean
  /** Whether it is set up to run projects, whatever it does now. */
  readonly isSetUp?: boolean
  /** Of its engine, such as `linux/amd64`; null if it runs no projects. */
  readonly platform: string | null
  /** Whether its containers can mount sources. */
  readonly mountsSources?: boolean
  /** Its engine has no addresses left for another network. */
  readonly lacksAddresses?: boolean
  /** The lowest is preferred. */
  readonly priority: number
  /** Its `node.meta`; null until the catalog has that. */
  readonly meta: Readonly<Record<string, string>> | null
  /** Also while it is drained. */
  readonly isCordoned: boolean
}

/** All that a decision about a project rests on, besides its record. */
export interface Cluster {
  /** Milliseconds since 1970. */
  readonly nowMs: number
  readonly nodes: readonly Node[]
  /** False shortly after a start or a long time without a leader, when members may be missing from `nodes` or only seem dead. */
  readonly isSettled: boolean
  readonly projects: readonly Project[]
  /** By name. */
  readonly secrets: ReadonlyMap<string, SecretRecord>
  /** Whether this node can decrypt the sealed value with this name. True while it does not know the sealed values yet. */
  canRead(sealedName: string): boolean
  /** By node. */
  reportsOf(project: string): ReadonlyMap<string, CopyReport>
  moveOf(project: string): MoveReport | null
  /** The node that holds the lease of a guarded project. */
  holderOf(project: string): string | null
}

/** The cluster as the scheduler sees it, which has watched it for some time. */
export interface SchedulerView extends Cluster {
  /** For how many milliseconds each step for this project has asked about `condition`; 0 if the last one has not. */
  lasted(condition: string): number
  /** The latest load of each copy in percent of one core, by node. */
  readonly cpu: ReadonlyMap<string, number>
}

export function nodeOf(cluster: Cluster, name: string): Node | undefined {
  return cluster.nodes.find((node) => node.name === name)
}

/** `gone`: the membership has forgotten it. */
export function statusOf(cluster: Cluster, name: string): Node['status'] | 'gone' {
  return nodeOf(cluster, name)?.status ?? (cluster.isSettled ? 'gone' : 'away')
}

/** Whether the cluster has stopped waiting for a node. */
export function isLost(cluster: Cluster, name: string): boolean {
  const status = statusOf(cluster, name)
  return status === 'lost' || status === 'gone'
}

/** What a host says about this very assignment; null while it has said nothing about it. */
export function currentReport(project: Project, assignment: Assignment, cluster: Cluster): CopyReport | null {
  const report = cluster.reportsOf(project.name).get(assignment.node)
  return report?.generation === assignment.generation ? report : null
}

/** Whether a host is up and has done all that it was assigned, even if that is to run nothing. */
export function hasDone(project: Project, assignment: Assignment, cluster: Cluster): boolean {
  return (
    statusOf(cluster, assignment.node) === 'up' &&
    currentReport(project, assignment, cluster)?.state === 'ready'
  )
}

/** Whether a host is up and runs a healthy copy. */
export function serves(project: Project, assignment: Assignment, cluster: Cluster): boolean {
  return assignment.version !== null && hasDone(project, assignment, cluster)
}

/** The report of a host that cannot do what it was assigned, or has become sick; else null. */
export function troubleOf(project: Project, assignment: Assignment, cluster: Cluster): CopyReport | null {
  const report = currentReport(project, assignment, cluster)
  return report === null || report.state === 'ready' || report.state === 'working' ? null : report
}
