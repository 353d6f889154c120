import type { Logger } from 'pino'
import type { Clock } from '../../runtime/clock.ts'
import { isConsensusError } from '../errors.ts'
import type { ReplicaMetrics } from '../metrics/metrics.ts'
import { composeMessage } from '../raft/outgoing.ts'
import type { Raft } from '../raft/raft.ts'
import { invariant, type Message, type NodeId, type SnapshotMeta } from '../raft/types.ts'
import { isBinaryRecord } from '../state/binary-record.ts'
import type { StateMachine } from '../state/state-machine.ts'
import type { LogStore } from '../storage/log-store.ts'
import type { SnapshotProgress } from '../transport/rpc.ts'
import type { Transport } from '../transport/transport.ts'
import { beforeTail, isSnapshotDue, sparingFollowers, trimLog } from './retention.ts'
import { type ReceivedSnapshot, SnapshotReceiver } from './snapshot-receiver.ts'
import { type SnapshotPart, type SnapshotSubject, sendSnapshot } from './snapshot-transfer.ts'

/** When snapshots are taken, and the pause before one is sent again. */
interface SnapshotOptions {
  readonly snapshotEntries: number
  readonly snapshotBytes: number
  readonly snapshotPauseMs: number
  readonly keepEntries: number
  readonly retryMs: number
}

interface SnapshotCollaborators {
  readonly store: LogStore
  readonly transport: Transport
  readonly log: Logger
  readonly clock: Clock
  readonly metrics: ReplicaMetrics | null
}

/** Approximate bytes of an entry besides its data. */
const ENTRY_OVERHEAD_BYTES = 32

/** A binary record counts about as much as its JSON would, so that a log of small writes is compacted as often. */
const BINARY_SAVES_BYTES = 200

/** Maximum bytes of applied entries that are kept in case somebody lags. */
const TAIL_BYTES = 16 << 20
/** In a burst, the log may grow to so many times `snapshotEntries`. That must stay below `REWRITE_MAX` of the store. */
const BURST_FACTOR = 6

/** Counts the bytes of records as they are read. Reading throws once `signal` has aborted. */
class CountedRecords implements Iterable<Uint8Array> {
  readonly #records: Iterable<Uint8Array>
  readonly #signal: AbortSignal
  bytes = 0

  constructor(records: Iterable<Uint8Array>, signal: AbortSignal) {
    this.#records = records
    this.#signal = signal
  }

  *[Symbol.iterator](): Generator<Uint8Array> {
    for (const record of this.#records) {
      this.#signal.throwIfAborted()
      this.bytes += record.length
      yield record
    }
  }
}

/** The records of the stored snapshot from the beginning. @throws Error if another snapshot has replaced it */
async function* read(store: LogStore, meta: SnapshotMeta): AsyncGenerator<Uint8Array> {
  const snapshot = store.readSnapshot()
  if (snapshot === null) throw new Error('there is no snapshot')
  // The check is inside the loop, because leaving the loop closes what `readSnapshot` has opened.
  for await (const record of snapshot.records) {
    if (snapshot.meta.index !== meta.index || snapshot.meta.term !== meta.term) {
      throw new Error(`snapshot ${snapshot.meta.index} took its place`)
    }
    yield record
  }
}

/**
 * The snapshots of one replica. It takes them of its own state, sends them to followers, and receives and adopts those
 * of a leader.
 */
export class Snapshots {
  readonly #options: SnapshotOptions
  readonly #with: SnapshotCollaborators
  readonly #receiver = new SnapshotReceiver()
  /** Peers to which a snapshot is being sent. */
  readonly #sendingTo = new Set<NodeId>()
  /** The received snapshot on offer, while the protocol decides whether it accepts it. */
  #offered: ReceivedSnapshot | null = null
  readonly #stopping = new AbortController()
  #bytesSince = 0
  #takenAt = Number.NEGATIVE_INFINITY
  #isPostponed = false
  /** After a full disk, no snapshot is taken before this time. */
  #notBefore = 0
  #saving: Promise<void> | null = null

  constructor(options: SnapshotOptions, collaborators: SnapshotCollaborators) {
    this.#options = options
    this.#with = collaborators
  }

  /** True while a snapshot is due, and waits because the last one is too recent. */
  get isPostponed(): boolean {
    return this.#isPostponed
  }

  /** Counts an applied entry with this data. */
  count(data: Uint8Array): void {
    this.#bytesSince += data.length + ENTRY_OVERHEAD_BYTES + (isBinaryRecord(data) ? BINARY_SAVES_BYTES : 0)
  }

  /**
   * Saves a snapshot of the applied state if enough entries were applied since the last one, or a follower needs
   * one. Reports a failure to `onError`.
   */
  takeIfDue(raft: Raft, state: StateMachine, onError: (error: Error) => void): void {
    const { snapshotEntries, snapshotBytes, snapshotPauseMs, keepEntries } = this.#options
    const index = state.appliedIndex
    const since = { entries: index - raft.latestSnapshot.index, bytes: this.#bytesSince }
    const least = { entries: snapshotEntries, bytes: snapshotBytes }
    const due = raft.needsSnapshot || isSnapshotDue(since, least, state)
    const term = raft.log.termAt(index)
    const { clock, log, metrics, store } = this.#with
    // All nodes take a snapshot at about the same entry, so each one holds up the writes of the whole cluster.
    const hasRoom = since.entries < BURST_FACTOR * snapshotEntries && since.bytes < snapshotBytes
    this.#isPostponed = due && hasRoom && !raft.needsSnapshot && clock.now() - this.#takenAt < snapshotPauseMs
    if (this.#isPostponed) return
    if (!due || this.#saving !== null || term === undefined || clock.now() < this.#notBefore) return
    this.#bytesSince = 0
    const meta: SnapshotMeta = { index, term, configuration: raft.configuration }
    const compactTo = beforeTail(raft.log, { entries: keepEntries, bytes: TAIL_BYTES })
    const started = clock.now()
    this.#takenAt = started
    const records = new CountedRecords(state.snapshot(), this.#stopping.signal)
    this.#saving = store
      .saveSnapshot(meta, records, compactTo)
      .then(() => {
        raft.snapshotSaved(meta, sparingFollowers(raft, compactTo))
        const { bytes } = records
        const ms = clock.now() - started
        metrics?.snapshots.done('taken', { index, bytes, ms, wallMs: clock.wall() })
        log.info({ index, bytes, ms: Math.round(ms) }, 'took a snapshot')
      })
      .catch((error: Error) => {
        if (this.#stopping.signal.aborted) return
        metrics?.snapshots.failed('taken')
        if (!isConsensusError(error, 'CST_DISK_FULL')) return onError(error)
        this.#notBefore = clock.now() + this.#options.retryMs
        log.warn({ index }, 'no snapshot was taken: the disk is full')
      })
      .finally(() => {
        this.#saving = null
      })
  }

  /** Drops the entries from memory that nobody is likely to ask for. */
  trim(raft: Raft): void {
    const { snapshotEntries, keepEntries } = this.#options
    trimLog(raft, { entries: snapshotEntries + keepEntries, bytes: TAIL_BYTES })
  }

  /** Gives up the snapshot that is being saved. The store keeps the previous one and the log after it. */
  stop(): void {
    this.#stopping.abort()
  }

  /** Resolves when no snapshot is being saved. */
  async saved(): Promise<void> {
    await this.#saving
  }

  /**
   * Sends the last saved snapshot, and continues where an earlier attempt ended. Answers whether it arrived; after a
   * failure the answer comes after a pause. Answers null if one is already being sent to this peer: a second would make
   * the peer drop the first, whose failure would start a third, and so on.
   */
  async send(to: NodeId, about: SnapshotSubject): Promise<boolean | null> {
    if (this.#sendingTo.has(to)) return null
    this.#sendingTo.add(to)
    const { log, store, transport, clock, metrics } = this.#with
    const { index } = about.meta
    const started = clock.now()
    let ok = false
    try {
      log.info({ to, index }, 'sending a snapshot')
      const open = () => read(store, about.meta)
      const { retryMs } = this.#options
      const { parts, bytes } = await sendSnapshot(transport, to, about, open, { retryMs })
      const ms = clock.now() - started
      metrics?.snapshots.done('sent', { index, bytes, ms, wallMs: clock.wall() })
      log.info({ to, index, parts, bytes, ms: Math.round(ms) }, 'a snapshot arrived')
      ok = true
    } catch (error) {
      metrics?.snapshots.failed('sent')
      log.warn({ to, err: error }, 'a snapshot could not be delivered; it will be sent again')
      await new Promise((resolve) => setTimeout(resolve, this.#options.retryMs))
    }
    this.#sendingTo.delete(to)
    return ok
  }

  /** How much of a snapshot from `from` has arrived. @throws ConsensusError */
  progress(from: NodeId, about: SnapshotSubject): Promise<Omit<SnapshotProgress, 'done'>> {
    return this.#receiver.progress(from, about)
  }

  /** Takes one part. Calls `deliver` with the snapshot once it is complete. @throws ConsensusError, CodecError */
  async receive(
    from: NodeId,
    part: SnapshotPart,
    deliver: (received: ReceivedSnapshot) => void,
  ): Promise<void> {
    try {
      await this.#receiver.add(from, part, this.#with.clock.now(), deliver)
    } catch (error) {
      this.#with.log.warn({ from, part: part.part, err: error }, 'a part of a snapshot was refused')
      this.#with.metrics?.snapshots.failed('installed')
      throw error
    }
  }

  /** Drops a transfer whose sender has fallen silent. */
  expire(now: number): void {
    this.#receiver.expire(now)
  }

  /** Offers `received` while `decide` runs, in which the protocol may accept it and `adopt` is called. */
  offer(received: ReceivedSnapshot, decide: () => void): void {
    this.#offered = received
    decide()
    this.#offered = null
  }

  /** The state of the offered snapshot, which the protocol has accepted. */
  adopt(meta: SnapshotMeta): StateMachine {
    const offered = this.#offered
    invariant(
      offered !== null && offered.meta.index === meta.index && offered.meta.term === meta.term,
      `the data of snapshot ${meta.index} is there`,
    )
    this.#bytesSince = 0
    const { clock, metrics, log } = this.#with
    const { bytes, startedAt } = offered
    const { index } = meta
    metrics?.snapshots.done('installed', { index, bytes, ms: clock.now() - startedAt, wallMs: clock.wall() })
    log.info({ index, bytes }, 'took over a snapshot')
    return offered.state
  }
}

/** The message by which the protocol learns of a complete snapshot. The data has arrived in parts. */
export function snapshotMessage(from: NodeId, to: NodeId, term: number, snapshot: SnapshotMeta): Message {
  return composeMessage('snapshot', from, to, term, { snapshot })
}
