/*
 * The standby copies of one host. `model/standby.ts` describes the model.
 *
 * `Standbys` has a `PoolKeeper` (`pool-keeper.ts`) for each project with a standby, and connects it to the runner, moves and other hosts.
 * - `project-pool.ts` begins and ends epochs and creates snapshots, `layout.ts` maps data items to folders, and `pruning.ts` chooses
 *   the snapshots to delete.
 * - In a round `receiver.ts` asks and `sender.ts` answers. `sync-state.ts` remembers the result.
 * - `lineage.ts` knows which snapshots a holder has made, and `newer-data.ts` keeps a copy with writes that the holder lacks.
 * - Between the rounds, the standby of a project that confirms writes keeps a request open. `cycles.ts` has those who wait for it.
 * - `last-writes.ts` sends what a stopped project has written, and `shutdown-marks.ts` tells the cluster so at a shutdown.
 * - `switch-target.ts`, `snapshot-restore.ts` and `conversion.ts` take the target's steps of a move.
 */

import type { Socket } from 'node:net'
import { fieldsOf } from '../../../../runtime/json.ts'
import { Loop } from '../../../../runtime/loop.ts'
import { SerialQueue } from '../../../../runtime/serial-queue.ts'
import { divergenceText } from '../../model/divergence.ts'
import { NotYet, ProjectError, refused } from '../../model/errors.ts'
import { modeOf } from '../../model/mode.ts'
import type { PoolMoveKind } from '../../model/operation.ts'
import { dataHolderOf, epochOf, isPooled, type PooledProject } from '../../model/pooled.ts'
import type { Project } from '../../model/project.ts'
import type { PoolReport } from '../../model/standby.ts'
import type { ProjectStore } from '../../model/store.ts'
import { noData } from '../errors.ts'
import type { PoolHost } from '../host/data-host.ts'
import type { DataLocations } from '../places.ts'
import { isDeletionConfirmed } from '../places.ts'
import { notePools } from '../settle/notes.ts'
import { isWrittenSinceCopy, livePlaceOf } from '../settle/proofs.ts'
import type { MoveSteps } from '../transfer/steps.ts'
import type { Connect } from '../transfer/wire.ts'
import { Wire } from '../transfer/wire.ts'
import { trashSnapshot } from '../trash/pools.ts'
import { requireUnused, usersOf, userText } from '../usage/users.ts'
import type { PoolMoveAttempt } from './attempt.ts'
import { giveBack } from './giving-back.ts'
import { HolderSockets } from './holder-sockets.ts'
import { deliver, type StandbyContact, takeLastSnapshot } from './last-writes.ts'
import { laterItemsOf } from './later-items.ts'
import {
  awaitPool,
  openPool,
  type PoolOpening,
  renewDeploySnapshot,
  requireStillHolder,
  type TakeoverChecks,
} from './opening.ts'
import { PoolKeeper } from './pool-keeper.ts'
import { ProjectPool, poolsOf } from './project-pool.ts'
import { neededIn } from './pruning.ts'
import { type SnapshotRequest, sendSnapshot } from './sender.ts'
import { ShutdownMarks } from './shutdown-marks.ts'
import type { PoolStatus } from './status.ts'
import { POOL_STEPS } from './switch-target.ts'

interface StandbysCollaborators extends TakeoverChecks, StandbyContact {
  readonly store: Pick<ProjectStore, 'projects' | 'pools' | 'refresh' | 'onChange'>
  readonly connect: Connect
  /** Asks a host for the status of its btrfs pool of a project; null if it does not answer. */
  readonly statusOn: (node: string, project: string, signal: AbortSignal) => Promise<PoolStatus | null>
  /** Is called when this host's reports about its btrfs pools may have changed. */
  readonly onChange: () => void
}

/** A btrfs pool that its project no longer uses, and that is not deleted because it may have writes that exist nowhere else. */
export interface SparedPool {
  readonly project: Project
  /** The host folder that contains the btrfs pool's subvolumes. */
  readonly path: string
}

/** How often the reports about btrfs pools are recomputed. A replica can begin to lag without any event, as while a transfer hangs. */
const LOOK_MS = 2_000
const SWEEP_RETRY_MS = 30_000

/** Manages the btrfs pools of all projects on this host, and their replication to and from other hosts. */
export class Standbys {
  /** The `PoolKeeper` that maintains each project's btrfs pool, by the name of the project. */
  readonly keepers = new Map<string, PoolKeeper>()
  readonly shutdownMarks: ShutdownMarks
  readonly #host: PoolHost
  readonly #with: StandbysCollaborators
  readonly #sockets: HolderSockets
  readonly #following: Loop
  readonly #sweeping: Loop
  /** The btrfs pools given up by their projects that this run of the agent has deleted or decided to keep. After a failure a pool is tried again. */
  readonly #swept = new Set<string>()
  /** The btrfs pools that are no longer used but may have unique writes, by name. One is listed even while its marker file cannot be written. */
  readonly #spared = new Map<string, SparedPool>()
  readonly #dropping = new SerialQueue()
  /** Whether a Raft leader has confirmed the project records. Until then they may be old ones that this node replays from its log. */
  #isConfirmed = false

  constructor(host: PoolHost, collaborators: StandbysCollaborators) {
    this.#host = host
    this.#with = collaborators
    this.#sockets = new HolderSockets(collaborators.connect)
    this.shutdownMarks = new ShutdownMarks(host.node, collaborators)
    const failed = (err: unknown): void => host.log.debug({ err }, 'the pools cannot follow the records yet')
    const watch = (wake: () => void) => [collaborators.store.onChange(wake)]
    this.#following = new Loop({ retryMs: 500 }, { step: (signal) => this.#follow(signal), failed, watch })
    this.#sweeping = new Loop(
      { retryMs: SWEEP_RETRY_MS },
      { step: (signal) => this.#sweep(signal), failed, watch },
    )
  }

  start(): void {
    this.#following.start()
  }

  async stop(): Promise<void> {
    await this.#following.stop()
    await Promise.all([this.#sweeping.stop(), ...this.keepers.values().map((keeper) => keeper.stop())])
    this.keepers.clear()
    this.#sockets.close()
    this.#isConfirmed = false
  }

  /** This host's reports about its btrfs pools, by project. Null deletes the stored report, and a missing entry leaves it unchanged. */
  get reports(): ReadonlyMap<string, PoolReport | null> {
    const reports = new Map<string, PoolReport | null>()
    for (const project of this.#isConfirmed ? this.#with.store.projects.values.values() : []) {
      const { name, standby, retiredPools } = project
      const report = standby === undefined ? retiredPools && null : this.keepers.get(name)?.report
      if (report !== undefined) reports.set(name, report && this.shutdownMarks.addTo(report, project))
    }
    return reports
  }

  /** Checks a project's btrfs pool before a start, and returns the volumes and paths to mount. @throws ProjectError, PoolError, DockerError, NotYet */
  async open(opening: PoolOpening): Promise<DataLocations> {
    await this.#requireNewest(opening)
    await this.shutdownMarks.withdraw(opening.project.name, opening.isUnderLease)
    return openPool(this.keeperOf(opening.project).pool, opening).finally(this.#with.onChange)
  }

  /** Takes the snapshot from before a rollout again, so that it has the old version's last writes. Never rejects. */
  renewDeploySnapshot(project: PooledProject, signal: AbortSignal): Promise<void> {
    return renewDeploySnapshot(this.keeperOf(project).pool, project, signal)
  }

  /** Checks that a btrfs pool is current and linked to its Compose volume names and paths, before another project mounts those. @throws NotYet */
  async requireShown(project: PooledProject, signal: AbortSignal): Promise<void> {
    await this.#requireNewest({ project, isUnderLease: modeOf(project).isGuarded, signal })
    if (this.keepers.get(project.name)?.shownEpoch !== epochOf(project))
      throw new NotYet(`it mounts data of "${project.name}", whose pool is not mounted yet`)
    await this.shutdownMarks.withdraw(project.name, modeOf(project).isGuarded)
  }

  /**
   * Sends all that a project has written so far to its standby, and tells whether that is on the
   * standby's disk. It gives up if the standby is unreachable or `signal` aborts. Never rejects.
   */
  async sendLastSnapshot(name: string, signal: AbortSignal): Promise<boolean> {
    const { pool, project } = this.keepers.get(name) ?? {}
    if (pool === undefined || project === undefined || !isPooled(project)) return false
    try {
      return await deliver(project, await takeLastSnapshot(pool, project, signal), this.#with, signal)
    } catch (err) {
      this.#host.log.warn({ err, project: name }, 'the last writes of a project cannot be sent')
      return false
    }
  }

  /**
   * Sends a stopped project's last writes to its standby, and tells the cluster that no write will follow.
   * @throws ProjectError while a container can still write; PoolError, DockerError
   */
  async sendAtShutdown(name: string, signal: AbortSignal): Promise<boolean> {
    const { pool, project } = this.keepers.get(name) ?? {}
    if (pool === undefined || project === undefined || !isPooled(project))
      throw new ProjectError('PRJ_FAILED', `${this.#host.node} has not opened the pool`)
    await pool.requireNoWriter(signal).catch(async (error) => {
      await this.sendLastSnapshot(name, signal)
      throw error
    })
    const snapshot = await takeLastSnapshot(pool, project, signal)
    const [isSent] = await Promise.all([
      deliver(project, snapshot, this.#with, signal),
      this.shutdownMarks.set(project, snapshot),
    ])
    return isSent
  }

  /** Returns the status of the project's btrfs pool on its primary host; null if that host does not answer. */
  async holderStatus(project: PooledProject, signal: AbortSignal): Promise<PoolStatus | null> {
    const holder = dataHolderOf(project)
    return holder === this.#host.node
      ? this.keeperOf(project).status
      : this.#with.statusOn(holder, project.name, signal)
  }

  /** Tells whether another host or a backup is known to have writes that this host, the project's primary, lacks. */
  isOutdated(project: PooledProject): boolean {
    const keeper = this.keepers.get(project.name)
    return keeper?.divergence != null && epochOf(keeper.project) === epochOf(project)
  }

  /** Returns the name of the snapshot from which this host would take over; null if it has none. @throws PoolError, DockerError */
  copyName(name: string, signal: AbortSignal): Promise<string | null> {
    return this.#readCopy(name, signal, (pool, project) => pool.bestCopy(project)?.name ?? null)
  }

  /** Returns the age in milliseconds of this host's replica of a project's data; null if it has none. @throws PoolError, DockerError */
  async copyAgeMs(name: string, signal: AbortSignal): Promise<number | null> {
    const atMs = await this.#readCopy(name, signal, (pool, project) => pool.copiedAtMs(project))
    return atMs === null ? null : Math.max(0, this.#host.now().wallMs - atMs)
  }

  /** Returns the keys of the volumes and folders that a snapshot lacks, and that its restore would leave unchanged. @throws PoolError, DockerError */
  laterKeys(name: string, snapshot: string, signal: AbortSignal): Promise<readonly string[] | null> {
    return this.#readCopy(name, signal, async (pool, project) =>
      (await laterItemsOf(pool, project, snapshot, signal)).map(({ key }) => key),
    )
  }

  /** Returns the steps that this host takes as the target of a switchover, takeover, restore or conversion of a project's btrfs pool. */
  stepsOf(kind: PoolMoveKind, attempt: Omit<PoolMoveAttempt, 'keeper'>): MoveSteps {
    return POOL_STEPS[kind]({ ...attempt, keeper: this.keeperOf(attempt.project) })
  }

  /**
   * Deletes the btrfs pools of a project that is removed with its data, as far as the user has confirmed that. A pool stays if something else uses it, or if
   * the user's bind-mounted files cannot be copied out of it.
   * @throws ProjectError, PoolError, DockerError
   */
  async remove(project: Project, signal: AbortSignal): Promise<void> {
    const [{ name }, { node, log }] = [project, this.#host]
    await this.keepers.get(name)?.stop()
    for (const pool of await poolsOf(this.#host, name, signal)) {
      if (!isDeletionConfirmed(project, node, { pool: pool.name })) continue
      const [user] = await usersOf(this.#host, name, [{ path: pool.files.path }], signal)
      const wasLive = pool.name === project.standby?.pool && dataHolderOf(project) === node
      if (user === undefined)
        await pool.alone(signal, async () => {
          if (!wasLive || (await giveBack(pool, project, signal))) await pool.delete(signal, wasLive)
        })
      else log.warn({ project: name }, `the pool "${pool.name}" stays, since ${userText(user)} uses it`)
    }
  }

  /**
   * Deletes the btrfs pools that a project no longer uses, except those with writes that no other host has had.
   * @throws ProjectError, PoolError, DockerError
   */
  async dropRetired(project: Project, signal: AbortSignal): Promise<void> {
    for (const { pool, epoch } of project.retiredPools ?? [])
      await this.#dropping.run(() => this.#drop(project, pool, epoch, signal))
  }

  /** Returns the unused btrfs pools that `dropRetired` has kept for their unique writes, unless a user has deleted them or their project since. */
  async sparedPools(signal: AbortSignal): Promise<readonly SparedPool[]> {
    if (this.#spared.size === 0) return []
    // If the helper container does not answer, all btrfs pools that were kept are assumed to exist still, so that none is hidden from the user.
    const existing = await this.#host.pools.list(signal).catch(() => [...this.#spared.keys()])
    return existing.flatMap((name) => {
      const spared = this.#spared.get(name)
      const record = spared && this.#with.store.projects.values.get(spared.project.name)
      return spared && record?.retiredPools?.some(({ pool }) => pool === name) ? spared : []
    })
  }

  /** Puts a snapshot into the trash for a user. @throws ProjectError `PRJ_REFUSED` if the snapshot is in use; PoolError */
  async deleteSnapshot(name: string, snapshot: string, signal: AbortSignal, isDryRun = false): Promise<void> {
    const keeper = this.keepers.get(name)
    await keeper?.pool.alone(signal, async () => {
      const { pool, project } = keeper
      if (!pool.find(snapshot)) return
      if (!isPooled(project) || project.move !== null || neededIn(pool, project).has(snapshot))
        throw refused('that snapshot is needed for the next copy or for a move; try again later')
      await requireUnused(
        this.#host,
        name,
        [{ path: `${pool.files.path}/snapshots/${snapshot}` }],
        'take-away',
        signal,
      )
      if (!isDryRun) await trashSnapshot(pool, snapshot, signal)
    })
    this.#with.onChange()
  }

  /** Answers the snapshot requests that arrive on a replica's socket, one after the other. Never rejects. */
  async serve(replica: string, socket: Socket): Promise<void> {
    const wire = new Wire(socket)
    const closed = new AbortController()
    socket.once('close', () => closed.abort())
    try {
      while (!(await wire.reader.hasEnded())) {
        const request = fieldsOf(await wire.readJson()) as unknown as SnapshotRequest
        const keeper = this.keepers.get(request.project)
        if (keeper === undefined || !isPooled(keeper.project))
          throw new ProjectError('PRJ_FAILED', `${this.#host.node} has not opened the pool yet`)
        await sendSnapshot(keeper, replica, request, wire, closed.signal)
      }
    } catch (error) {
      await wire.writeError(error).catch(() => {})
    } finally {
      socket.end()
    }
  }

  /** Returns or creates the `PoolKeeper` of a project's btrfs pool. After a boot without a quorum, a primary uses its locally saved project record. */
  keeperOf(project: PooledProject): PoolKeeper {
    const { name, standby } = project
    const known = this.keepers.get(name)
    if (known?.pool.name === standby.pool) return known
    void known?.stop()
    const hasCurrentStandby = (each: PooledProject): boolean => {
      const report = this.#with.store.pools.values.get(`${name}/${each.standby.node}`)
      // The primary and the standby must also be alive, because a report of an up-to-date replica stays stored after its host has died.
      const areAlive = [dataHolderOf(each), each.standby.node ?? ''].every(this.#with.isAlive)
      return areAlive && report?.pool === standby.pool && report.currentEpoch === epochOf(each)
    }
    const keeper = new PoolKeeper(new ProjectPool(standby.pool, this.#host), project, {
      ...this.#with,
      sockets: this.#sockets,
      hasCurrentStandby,
      standbyReportOf: (each) => this.#standbyReportOf(each),
    })
    this.keepers.set(name, keeper)
    return keeper
  }

  /** Reads this host's btrfs pool of a project. It creates no `PoolKeeper`, which without a quorum would act on a possibly stale project record. */
  async #readCopy<T>(
    name: string,
    signal: AbortSignal,
    read: (pool: ProjectPool, project: PooledProject) => T | Promise<T>,
  ): Promise<T | null> {
    const project = this.#with.store.projects.values.get(name)
    if (project === undefined || !isPooled(project)) return null
    const pool = this.keepers.get(name)?.pool ?? new ProjectPool(project.standby.pool, this.#host)
    return pool.alone(signal, () => read(pool, project))
  }

  #standbyReportOf({ name, standby }: Project): PoolReport | undefined {
    const report = this.#with.store.pools.values.get(`${name}/${standby?.node}`)
    return this.#isConfirmed && report?.pool === standby?.pool ? report : undefined
  }

  /** Checks that no reachable host has writes of the project that this host lacks. @throws ProjectError `PRJ_NO_DATA`, PoolError, DockerError, NotYet */
  async #requireNewest(start: Pick<PoolOpening, 'project' | 'isUnderLease' | 'signal'>): Promise<void> {
    const { project, signal } = start
    const { node, pool: name } = project.standby
    const [status, objection] = await Promise.all([
      node === null ? null : this.#with.statusOn(node, project.name, signal),
      requireStillHolder(start, this.#with).catch((error: Error) => error),
    ])
    // A start may use an outdated project record, which must not replace the `PoolKeeper` that was created for a newer record.
    const keeper = objection ? this.keepers.get(project.name) : this.keeperOf(project)
    if (keeper?.pool.name === name && epochOf(keeper.project) === epochOf(project)) {
      const { pool } = keeper
      if (pool.exists === null) await pool.inRound(signal, () => {}).catch(awaitPool)
      if (node !== null && status?.path.includes(`/${name}/`)) keeper.compareWith(node, status.snapshots)
      if (keeper.divergence !== null) await takeLastSnapshot(pool, project, signal).catch(() => {})
      if (keeper.divergence !== null) throw noData(divergenceText(project, keeper.divergence))
    }
    if (objection) throw objection
  }

  async #follow(signal: AbortSignal): Promise<number> {
    const { store, onChange } = this.#with
    if (!this.#isConfirmed) await store.refresh({ signal })
    this.#isConfirmed = true
    this.#sweeping.start()
    for (const project of store.projects.values.values())
      if (project.standby !== undefined) this.keeperOf(project as PooledProject).take(project)
    for (const [name, keeper] of this.keepers) {
      void this.shutdownMarks.review(name, () => keeper.pool.files.writers(signal))
      if (store.projects.values.get(name)?.standby !== undefined) continue
      this.keepers.delete(name)
      await keeper.stop()
      // The btrfs pool's folders are unmounted from the user's paths now: after the project's removal nobody would remount them at the next boot.
      await keeper.pool
        .hideNames(signal)
        .catch((err) => this.#host.log.warn({ err, project: name }, 'the folders of a pool stay mounted'))
    }
    onChange()
    return this.keepers.values().some(({ pool }) => pool.exists !== false)
      ? LOOK_MS
      : Number.POSITIVE_INFINITY
  }

  async #sweep(signal: AbortSignal): Promise<number> {
    for (const project of [...this.#with.store.projects.values.values()])
      if (project.move === null) await this.dropRetired(project, signal)
    return Number.POSITIVE_INFINITY
  }

  async #drop(project: Project, name: string, epoch: number, signal: AbortSignal): Promise<void> {
    if (this.#swept.has(name)) return
    const pool = new ProjectPool(name, this.#host)
    await pool.alone(signal, async () => {
      const isUnique =
        pool.newestEpoch > epoch ||
        pool.unsent.length > 0 ||
        pool.live.some((each) => each !== epoch) ||
        (pool.live.includes(epoch) &&
          (await isWrittenSinceCopy(this.#host, project, livePlaceOf(pool.files, epoch), signal)))
      if (!isUnique) return pool.delete(signal)
      this.#spared.set(name, { project, path: pool.files.path })
      this.#host.log.warn(
        { pool: name, path: pool.files.path },
        'a pool that is no longer used stays, because it has unsent writes',
      )
      if (pool.newestEpoch <= epoch) await notePools(this.#host, project.name, [name], signal)
    })
    this.#swept.add(name)
  }
}
