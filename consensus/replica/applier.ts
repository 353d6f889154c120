import type { Logger } from 'pino'
import type { ConsensusError } from '../errors.ts'
import type { Expiry } from '../expiry/expiry.ts'
import type { ReplicaMetrics } from '../metrics/metrics.ts'
import type { Raft } from '../raft/raft.ts'
import type { Entry, SnapshotMeta } from '../raft/types.ts'
import type { Snapshots } from '../snapshots/snapshots.ts'
import { decodeLogRecord } from '../state/codec.ts'
import { StateMachine } from '../state/state-machine.ts'
import type { CommandResult } from '../state/types.ts'
import { ApplyWaiters } from './apply-waiters.ts'
import type { Proposals } from './proposals.ts'
import type { ReadLease } from './read-lease.ts'
import { Watchers } from './watchers.ts'

interface ApplierCollaborators {
  readonly proposals: Pick<Proposals, 'applied'>
  readonly expiry: Pick<Expiry, 'applied'>
  readonly readLease: Pick<ReadLease, 'drop'>
  readonly snapshots: Pick<Snapshots, 'adopt' | 'count' | 'takeIfDue' | 'trim' | 'isPostponed'>
  readonly metrics: ReplicaMetrics | null
  readonly log: Logger
  /** A watcher threw. */
  readonly listenerFailed: (error: unknown) => void
  /** A snapshot of the state could not be saved. */
  readonly fail: (error: Error) => void
}

/** Applies committed entries to the replicated state, and tells those who proposed, watch or wait for them. */
export class Applier {
  readonly watchers: Watchers
  readonly #with: ApplierCollaborators
  readonly #waiters = new ApplyWaiters()
  #state = new StateMachine()
  /** Last index of the log at the start. Changes up to it happened before, and are logged quietly. */
  #replayedTo = 0

  constructor(collaborators: ApplierCollaborators) {
    this.#with = collaborators
    this.watchers = new Watchers(collaborators.listenerFailed)
  }

  get state(): StateMachine {
    return this.#state
  }

  /** Restores the state from the records of a stored snapshot; null = there is none. @throws CodecError */
  async restore(records: Iterable<Uint8Array> | AsyncIterable<Uint8Array> | null): Promise<void> {
    if (records !== null) this.#state = await StateMachine.restore(records)
  }

  /** Entries up to `index` were already in the log when the node started. */
  replays(index: number): void {
    this.#replayedTo = index
  }

  /**
   * Replaces the state by that of a received snapshot. Answers its records as of now, even if they are written later.
   */
  adopt(meta: SnapshotMeta): Iterable<Uint8Array> {
    this.#state = this.#with.snapshots.adopt(meta)
    this.watchers.notifyAll()
    this.#waiters.applied(this.#state.appliedIndex)
    return this.#state.snapshot()
  }

  /** Applies committed entries, in the order of the log. */
  apply(raft: Raft, entries: readonly Entry[]): void {
    const last = entries.at(-1)
    if (last === undefined) return
    const { snapshots, proposals, metrics, fail } = this.#with
    for (const entry of entries) {
      snapshots.count(entry.data)
      const result = this.#applyEntry(raft, entry)
      proposals.applied(entry.index, entry.term, result)
    }
    raft.applied(last.index)
    metrics?.applied(entries.length, last.index)
    this.#waiters.applied(this.#state.appliedIndex)
    snapshots.takeIfDue(raft, this.#state, fail)
  }

  /** One unit of time passed. A snapshot may be needed although nothing is applied. */
  tick(raft: Raft): void {
    const { snapshots, fail } = this.#with
    snapshots.trim(raft)
    if (raft.needsSnapshot || snapshots.isPostponed) snapshots.takeIfDue(raft, this.#state, fail)
  }

  #applyEntry(raft: Raft, entry: Entry): CommandResult | null {
    if (entry.type === 'config') {
      this.#applyConfiguration(raft, entry)
      return null
    }
    if (entry.data.length === 0) {
      this.#state.skip(entry.index)
      return null
    }
    const record = decodeLogRecord(entry.data)
    const { result, changes } = this.#state.apply(entry.index, record)
    this.#with.expiry.applied(record.command)
    this.watchers.notify(changes)
    return result
  }

  #applyConfiguration(raft: Raft, entry: Entry): void {
    const { readLease, metrics, log } = this.#with
    const configuration = raft.applyConfiguration(entry)
    // The nodes that granted the lease may no longer be enough to prevent another election.
    readLease.drop()
    this.#state.skip(entry.index)
    metrics?.configurationChanged()
    const level = entry.index <= this.#replayedTo ? 'debug' : 'info'
    log[level]({ configuration }, 'the configuration changed')
  }

  /**
   * Resolves once everything up to `index` is applied; rejects with `ended`, or when the node ends. `cancel` stops
   * waiting.
   */
  waitApplied(index: number, ended: ConsensusError | null): { promise: Promise<void>; cancel: () => void } {
    if (this.#state.appliedIndex >= index) return { promise: Promise.resolve(), cancel: () => {} }
    if (ended !== null) return { promise: Promise.reject(ended), cancel: () => {} }
    return this.#waiters.wait(index)
  }

  /** Rejects everybody who waits: nothing will be applied any more. */
  rejectWaiting(error: ConsensusError): void {
    this.#waiters.rejectAll(error)
  }
}
