import { ApplyWaiters } from '../replica/apply-waiters.ts'
import type { Watchers } from '../replica/watchers.ts'
import { CodecError, decodeRecord } from '../state/codec.ts'
import { StateMachine } from '../state/state-machine.ts'
import type { CommandResult } from '../state/types.ts'
import type { Stored } from './keyspace.ts'
import type { Entry, Group, Position } from './layout.ts'
import type { Snapshot } from './snapshots.ts'

interface LogCopyCollaborators {
  readonly watchers: Watchers
  /** `result`: null if the entry was void. */
  readonly onEntry: (key: string, entry: Entry, result: CommandResult | null) => void
  readonly onReplaced: () => void
}

/** What this node has applied of the log in etcd. The same entries give the same copy on every node. */
export class LogCopy {
  state = new StateMachine()
  group: Group = { members: [], term: 0, leader: '', run: '', stoodAt: 0 }
  /** Null until the first snapshot is loaded. */
  position: Position | null = null
  /** The entries since the last cut or snapshot, which was at the index `after`. */
  tail = { after: 0, entries: 0, bytes: 0 }
  readonly #with: LogCopyCollaborators
  readonly #waiters = new ApplyWaiters()

  constructor(collaborators: LogCopyCollaborators) {
    this.#with = collaborators
  }

  /** Indexes and revisions differ by an offset, which the first snapshot of a log fixes. */
  indexOf(revision: number): number {
    return revision + this.state.appliedIndex - (this.position?.revision ?? 0)
  }

  waitApplied(index: number): ReturnType<ApplyWaiters['wait']> {
    if (this.state.appliedIndex >= index) return { promise: Promise.resolve(), cancel: () => {} }
    return this.#waiters.wait(index)
  }

  /** Rejects everybody who waits. */
  interrupt(reason: Error): void {
    this.#waiters.rejectAll(reason)
  }

  replace({ state, group, position }: Snapshot): void {
    this.state = state
    this.group = group
    this.position = position
    this.tail = { after: state.appliedIndex, entries: 0, bytes: 0 }
    this.#with.onReplaced()
    this.#with.watchers.notifyAll()
    this.#waiters.applied(state.appliedIndex)
  }

  /** Applies the next entry. @throws CodecError if it cannot be read; then nothing has changed */
  apply({ key, value, revision }: Stored): void {
    if (this.position === null) throw new Error('an entry came before the first snapshot')
    const entry = decodeRecord(value) as Entry
    const index = this.indexOf(revision)
    const group = groupAfter(this.group, entry, index)
    const applied = group !== null && entry.kind === 'command' ? this.state.apply(index, entry.record) : null
    this.state.skip(index)
    this.group = group ?? this.group
    const generation = this.position.generation + Number(entry.kind === 'cut')
    this.position = { ...this.position, revision, generation, count: this.position.count + 1 }
    this.tail.entries++
    this.tail.bytes += value.length
    if (entry.kind === 'cut') this.tail = { after: index, entries: 0, bytes: 0 }
    this.#with.onEntry(key, entry, group === null ? null : (applied?.result ?? { index, ok: true }))
    if (applied !== null) this.#with.watchers.notify(applied.changes)
    this.#waiters.applied(index)
  }
}

/** Null if the entry is void. */
function groupAfter(group: Group, entry: Entry, index: number): Group | null {
  if (entry.term !== undefined && entry.term !== group.term) return null
  switch (entry.kind) {
    case 'join':
      return { ...group, members: [...new Set([...group.members, entry.node])].sort() }
    case 'remove':
      return { ...group, members: group.members.filter((id) => id !== entry.node) }
    case 'stand':
      return { ...group, stoodAt: index }
    case 'lead':
      if (group.stoodAt > (entry.doubtedAt ?? index)) return null
      return { ...group, term: group.term + 1, leader: entry.node, run: entry.run }
    case 'command':
    case 'doubt':
    case 'cut':
      return group
    default:
      throw new CodecError('the log holds an entry of a newer release; upgrade this node')
  }
}
