import { isDeepStrictEqual } from 'node:util'
import type { Logger } from 'pino'
import {
  type ConsensusClient,
  type HeldLease,
  type KvOperation,
  textToKey,
} from '../../../consensus/client.ts'
import { isConsensusError } from '../../../consensus/errors.ts'
import type { Project } from '../project.ts'
import type { ProjectStore } from '../store.ts'
import { eventsBetween } from './changes.ts'
import { type Cluster, statusOf } from './cluster.ts'
import { reconcile } from './step.ts'
import { Stopwatch } from './stopwatch.ts'

interface SchedulerCollaborators {
  readonly store: ProjectStore
  readonly client: Pick<ConsensusClient, 'propose'>
  readonly lease: HeldLease
  readonly log: Logger
  /** Monotonic milliseconds. */
  readonly now: () => number
  readonly clusterOf: () => Cluster
  /** Resolves when `clusterOf` shows every write that has ended. */
  readonly refresh: (signal: AbortSignal) => Promise<void>
  readonly cpuOf: (project: string) => ReadonlyMap<string, number>
}

/** How often it looks while it waits for some time to pass. */
const TICK_MS = 500
const SWEPT_MAX = 32

/** Applies `step` to the records, during one tenure of the lease. */
export class Scheduler {
  readonly #with: SchedulerCollaborators
  #stopwatches = new Map<string, Stopwatch>()

  constructor(collaborators: SchedulerCollaborators) {
    this.#with = collaborators
  }

  /** Takes a step for each project. Answers after how many milliseconds the next is due if nothing changes. @throws ConsensusError */
  async round(signal: AbortSignal): Promise<number> {
    const { clusterOf, log } = this.#with
    const cluster = clusterOf()
    const before = this.#stopwatches
    this.#stopwatches = new Map(
      cluster.projects.map(({ name }) => [name, before.get(name) ?? new Stopwatch()]),
    )
    let hasFailed = false
    for (const project of cluster.projects) {
      await this.#schedule(project, cluster, signal).catch((err: unknown) => {
        if (isConsensusError(err) || signal.aborted) throw err
        // One record that cannot be handled must not hold up the others.
        hasFailed = true
        log.warn({ err, project: project.name }, 'a project could not be scheduled')
      })
    }
    await this.#sweep(clusterOf(), signal)
    const isWaiting =
      !cluster.isSettled ||
      cluster.nodes.some(({ status }) => status === 'away') ||
      this.#stopwatches.values().some(({ isRunning }) => isRunning)
    return isWaiting || hasFailed ? TICK_MS : Number.POSITIVE_INFINITY
  }

  async #schedule(project: Project, seen: Cluster, signal: AbortSignal): Promise<void> {
    const { store, lease, now, clusterOf, refresh, cpuOf, log } = this.#with
    const { name } = project
    const lasted = this.#stopwatches.get(name)?.lap(now()) ?? (() => 0)
    const reconcileIn = (cluster: Cluster): Project | null =>
      reconcile(project, { ...cluster, lasted, cpu: cpuOf(name) })
    if (reconcileIn(seen) === project) return
    // What is written rests on reports, secrets and leases that are at least as new as the record.
    await refresh(signal)
    const next = reconcileIn(clusterOf())
    if (next === project) return
    const operations = [lease.guard, ...(next === null ? this.#forgetting(name) : [])]
    const stored = await store.change(
      name,
      (old) => (lease.holds() && isDeepStrictEqual(old, project) ? { project: next, operations } : undefined),
      { signal },
    )
    if (stored !== next) return
    for (const { text } of eventsBetween(project, next))
      log.info({ project: name, decision: text }, 'a project was scheduled')
  }

  #forgetting(name: string): readonly KvOperation[] {
    const { prefixes } = this.#with.store
    return [
      { verb: 'delete-tree', key: textToKey(`${prefixes.reports}${name}/`) },
      { verb: 'delete', key: textToKey(prefixes.moves + name) },
    ]
  }

  /** Deletes the reports of hosts that are gone, and those about projects without a record, as a restore leaves them. */
  async #sweep(cluster: Cluster, signal: AbortSignal): Promise<void> {
    const { store, client, lease } = this.#with
    const { prefixes, projects } = store
    const isUnknown = (name: string): boolean => !projects.values.has(name) && !projects.unreadable.has(name)
    const forget = (name: string): readonly KvOperation[] => [
      { verb: 'check-not-exists', key: textToKey(prefixes.projects + name) },
      ...this.#forgetting(name),
    ]
    const reports = [...store.reports.values]
    const unknown = new Set(
      [...reports.map(([, { project }]) => project), ...store.moves.values.keys()].filter(isUnknown),
    )
    const ofGone = reports.filter(([, { node }]) => statusOf(cluster, node) === 'gone')
    const operations = [
      ...[...unknown].map(forget),
      ...ofGone.map(([key]): readonly KvOperation[] => [
        { verb: 'delete', key: textToKey(prefixes.reports + key) },
      ]),
    ].slice(0, SWEPT_MAX)
    if (operations.length > 0 && cluster.isSettled)
      await client.propose({ type: 'kv.txn', operations: [lease.guard, ...operations.flat()] }, { signal })
  }
}
