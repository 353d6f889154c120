import { FRAMES } from '../../../../runtime/framed-socket.ts'
import { countGarbage } from '../../../../runtime/garbage.ts'
import { SerialQueue } from '../../../../runtime/serial-queue.ts'
import { pause } from '../../../../runtime/wait.ts'
import { PoolError } from '../../../pools/errors.ts'
import { hasKeptCopy } from '../../model/divergence.ts'
import type { ProjectError } from '../../model/errors.ts'
import { refused } from '../../model/errors.ts'
import { dataHolderOf, epochOf, type PooledProject } from '../../model/pooled.ts'
import { historyIn, type PoolSnapshot, snapshotsIn } from '../../model/snapshots.ts'
import type { Wire } from '../transfer/wire.ts'
import type { HolderSockets } from './holder-sockets.ts'
import { keepCopy, newestCopyIn } from './newer-data.ts'
import type { ProjectPool } from './project-pool.ts'
import {
  isBadIncrement,
  type SnapshotEnd,
  type SnapshotOffer,
  type SnapshotReceipt,
  type SnapshotRequest,
} from './sender.ts'

type RequestOptions = Pick<SnapshotRequest, 'wants' | 'isFinal' | 'isFull' | 'waitMs'>

/** How often a replica asks the primary host for a snapshot when it may open no further long poll there. */
const POLL_MS = 250

/** Fetches a project's snapshots from the primary host to this replica. Methods throw ProjectError, PoolError, DockerError or a socket's error. */
export class PoolReceiver {
  /** The compressed bytes that have arrived of the snapshot in transit; null if none is. */
  receivedBytes: number | null = null
  /** While true, this replica acknowledges no snapshot, since it may have offered to take over from an older one, perhaps before the agent restarted. */
  isFenced = true
  readonly #pool: ProjectPool
  readonly #sockets: HolderSockets
  /** Runs one snapshot transfer at a time, since a switchover pulls snapshots alongside the regular polls. */
  readonly #transfers = new SerialQueue()
  #labelled: readonly string[] = []
  /** Whether the primary host runs a release that supports long polls for snapshots. */
  #canWait = false
  /** How many snapshot fetches are running or queued. */
  #pulls = 0
  /** Aborts the long poll that is waiting at the primary host; null once that host has answered. */
  #openRequest: AbortController | null = null

  constructor(pool: ProjectPool, sockets: HolderSockets) {
    this.#pool = pool
    this.#sockets = sockets
  }

  /** Fetches a snapshot of the primary host's present data, and returns its name once it is on this host's disk. */
  pull(project: PooledProject, isFinal: boolean, signal: AbortSignal): Promise<string> {
    return this.#ahead(async () => (await this.#fetchPresent(project, { isFinal }, signal)) as string)
  }

  /** Tells whether this replica can long-poll the primary host, and may acknowledge snapshots. */
  get canListen(): boolean {
    return this.#canWait && !this.isFenced
  }

  /** Long-polls the primary host for up to `waitMs`, and fetches a snapshot if it offers one. `pull` or `interrupt` ends the wait. */
  async listen(project: PooledProject, waitMs: number, signal: AbortSignal): Promise<void> {
    const mayWait = this.#sockets.mayWaitAt(dataHolderOf(project))
    const open = new AbortController()
    const ended = AbortSignal.any([signal, open.signal])
    this.#openRequest = open
    if (!mayWait) await pause(Math.min(waitMs, POLL_MS), ended)
    if (this.#pulls > 0) return this.#transfers.idle
    await this.#transfers
      .run(() => this.#fetchPresent(project, { waitMs: mayWait ? waitMs : 0 }, ended))
      .catch((error) => {
        if (!open.signal.aborted) throw error
      })
  }

  /** Cancels the long poll at the primary host. A snapshot transfer that has begun goes on. */
  interrupt(): void {
    this.#openRequest?.abort()
  }

  /** Fetches the newest of the primary's pre-deploy and pre-restore snapshots that this replica lacks. Returns false if it has fetched none. */
  pullLabelled(project: PooledProject, signal: AbortSignal): Promise<boolean> {
    const pool = this.#pool
    return this.#ahead(async () => {
      if (this.#labelled.every((name) => pool.find(name))) return false
      const all = snapshotsIn([...new Set([...pool.snapshots.map(({ name }) => name), ...this.#labelled])])
      const wants = historyIn(all, pool.host.now().wallMs).findLast(({ name }) => !pool.find(name))?.name
      if (wants === undefined || (pool.space?.pressure ?? 'none') !== 'none') return false
      try {
        await this.#fetch(project, { wants }, signal)
        return true
      } catch (err) {
        // Failing to fetch an older snapshot is only logged: the standby's data are current without it, and the next poll tries again.
        pool.host.log.debug({ err, project: project.name }, 'an older snapshot could not be fetched')
        return false
      }
    })
  }

  #ahead<T>(pull: () => Promise<T>): Promise<T> {
    this.#pulls++
    this.interrupt()
    return this.#transfers.run(() => pull().finally(() => this.#pulls--))
  }

  #fetchPresent(
    project: PooledProject,
    options: RequestOptions,
    signal: AbortSignal,
  ): Promise<string | null> {
    return this.#fetch(project, options, signal).catch((err) => {
      if (!isBadIncrement(err)) throw err
      this.#pool.host.log.warn(
        { err, project: project.name },
        'an increment has failed, so the standby fetches a full copy',
      )
      return this.#fetch(project, { ...options, isFull: true }, signal)
    })
  }

  async #fetch(project: PooledProject, options: RequestOptions, signal: AbortSignal): Promise<string | null> {
    const pool = this.#pool
    const { node, now } = pool.host
    const epoch = epochOf(project)
    if (options.isFinal) pool.doubtContents()
    await pool.inRound(signal, async () => {
      if (pool.newestEpoch > epoch || hasKeptCopy(pool.unsent, epoch)) throw newerThanHolder(node)
      await pool.retire(project, signal)
    })
    const [has, own] = [pool.snapshots.map(({ name }) => name), newestCopyIn(pool.snapshots)]
    const request = {
      project: project.name,
      pool: pool.name,
      epoch,
      has,
      hasReceipt: true,
      keepsCopy: true,
      ...options,
    }
    const { bootId, uptimeMs, wallMs } = now()
    return this.#sockets.ask(dataHolderOf(project), request, signal, async (offer, wire) => {
      const { name, labelled, waitedMs = 0 } = offer
      this.#openRequest = null
      this.#labelled = labelled
      this.#canWait = offer.waitedMs !== undefined
      if (own !== undefined && isUnknownTo(offer, own, request)) {
        await pool.inRound(signal, () => keepCopy(pool, own, signal))
        if (own.epoch === epoch) throw newerThanHolder(node)
      }
      if (!has.includes(name)) await this.#receive(project, offer, wire, signal)
      // The snapshot counts as current at the request's time plus the long poll's wait. The primary read its data later, so the age is never understated.
      const moment = { bootId, uptimeMs: uptimeMs + waitedMs, wallMs: wallMs + waitedMs }
      if (options.wants === undefined) pool.sync.confirm({ ...moment, epoch, snapshot: name })
      // The snapshot is safe to acknowledge: it is already in the btrfs pool, so a takeover that begins after this line finds it.
      const isBinding = !this.isFenced && pool.bestCopy(project)?.name === name
      const receipt: SnapshotReceipt = { acknowledged: isBinding ? name : null }
      // A failure to send the receipt is ignored: the received snapshot is valid even if the primary host never hears of it.
      if (this.#canWait) await wire.writeJson(FRAMES.result, receipt).catch(() => {})
      return name
    })
  }

  async #receive(
    project: PooledProject,
    { name, parent, usedBytes, hasSmallNodes }: SnapshotOffer,
    wire: Wire,
    signal: AbortSignal,
  ): Promise<void> {
    const pool = this.#pool
    try {
      if (!pool.exists) await pool.host.pools.create(pool.name, usedBytes, signal, !hasSmallNodes)
      await pool.files.receive(name, parent, this.#counted(wire.read()), signal)
      pool.host.log[parent === null ? 'info' : 'debug'](
        { project: project.name, snapshot: name, parent, bytes: this.receivedBytes },
        'a snapshot has arrived',
      )
      await pool.inRound(signal, () => pool.noteSnapshot(name))
    } catch (error) {
      pool.doubtContents()
      throw error
    } finally {
      this.receivedBytes = null
    }
  }

  async *#counted(frames: AsyncGenerator<Buffer, unknown>): AsyncGenerator<Buffer> {
    let frame = await frames.next()
    for (; !frame.done; frame = await frames.next()) {
      this.receivedBytes = (this.receivedBytes ?? 0) + frame.value.length
      countGarbage(frame.value.length)
      yield frame.value
    }
    const end = frame.value as SnapshotEnd
    if (end !== null) throw new PoolError('POOL_BAD_INCREMENT', end.badIncrement)
  }
}

function newerThanHolder(node: string): ProjectError {
  return refused(`${node} has newer data than the holder`)
}

/** Tells whether a replica's newest snapshot is one that the primary host never made. A primary before 0.9.0 shows that by sending from a different parent. */
function isUnknownTo(
  { name, parent, lacks }: SnapshotOffer,
  own: PoolSnapshot,
  { epoch, isFull }: SnapshotRequest,
): boolean {
  if (lacks !== undefined) return lacks === own.name
  return own.epoch === epoch && !isFull && name !== own.name && parent !== own.name
}
