import { ApplyWaiters } from '../replica/apply-waiters.ts'
import { mayChangeRules } from '../replica/rules-fence.ts'
import type { Watchers } from '../replica/watchers.ts'
import { CodecError, decodeRecord } from '../state/codec.ts'
import { StateMachine } from '../state/state-machine.ts'
import type { CommandResult } from '../state/types.ts'
import type { Stored } from './keyspace.ts'
import type { Batch, EtcdEntry, Group, Position } from './layout.ts'
import type { Snapshot } from './snapshots.ts'

const KINDS: Readonly<Record<EtcdEntry['kind'], true>> = {
  command: true,
  join: true,
  remove: true,
  doubt: true,
  stand: true,
  lead: true,
  allowBatches: true,
  cut: true,
}

interface LogCopyCollaborators {
  readonly watchers: Watchers
  /** Hears of the entries of a batch in their order. `result`: null if the entry was void. */
  readonly onEntry: (key: string, entry: EtcdEntry, result: CommandResult | null) => void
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
  readonly #revisionWaiters = new ApplyWaiters()

  constructor(collaborators: LogCopyCollaborators) {
    this.#with = collaborators
  }

  waitApplied(index: number): ReturnType<ApplyWaiters['wait']> {
    if (this.state.appliedIndex >= index) return { promise: Promise.resolve(), cancel: () => {} }
    return this.#waiters.wait(index)
  }

  /** Resolves once the copy has all that etcd stored up to a revision. Nobody knows the index of that before. */
  async reach(revision: number): Promise<void> {
    if ((this.position?.revision ?? 0) < revision) await this.#revisionWaiters.wait(revision).promise
  }

  /** Rejects everybody who waits. */
  interrupt(reason: Error): void {
    this.#waiters.rejectAll(reason)
    this.#revisionWaiters.rejectAll(reason)
  }

  replace({ state, group, position }: Snapshot): void {
    this.state = state
    this.group = group
    this.position = position
    this.tail = { after: state.appliedIndex, entries: 0, bytes: 0 }
    this.#with.onReplaced()
    this.#with.watchers.notifyAll()
    this.#waiters.applied(state.appliedIndex)
    this.#revisionWaiters.applied(position.revision)
  }

  /** Applies the next key of the log. @throws CodecError if it cannot be read; then nothing has changed */
  apply({ key, value, revision }: Stored): void {
    const { position } = this
    if (position === null) throw new Error('an entry came before the first snapshot')
    const entries = decodeEntries(value)
    // An index rises by as much as the revision does, and by one for each further entry of a batch.
    let index = this.state.appliedIndex + revision - position.revision
    const generation = position.generation + Number(entries[0]?.kind === 'cut')
    this.position = { ...position, revision, generation, count: position.count + 1 }
    this.tail.entries += entries.length
    this.tail.bytes += value.length
    for (const entry of entries) this.#applyEntry(key, entry, index++)
    this.#waiters.applied(this.state.appliedIndex)
    this.#revisionWaiters.applied(revision)
  }

  #applyEntry(key: string, entry: EtcdEntry, index: number): void {
    const group = groupAfter(this.group, entry, index)
    const applied = group !== null && entry.kind === 'command' ? this.state.apply(index, entry.record) : null
    this.state.skip(index)
    this.group = group ?? this.group
    if (entry.kind === 'cut') this.tail = { after: index, entries: 0, bytes: 0 }
    this.#with.onEntry(key, entry, group === null ? null : (applied?.result ?? { index, ok: true }))
    if (applied !== null) this.#with.watchers.notify(applied.changes)
  }
}

/** @throws CodecError */
function decodeEntries(value: Uint8Array): readonly EtcdEntry[] {
  const stored = decodeRecord(value) as EtcdEntry | Batch
  const entries =
    stored.kind === 'batch' ? stored.entries.map((each) => decodeRecord(each) as EtcdEntry) : [stored]
  if (entries.every(({ kind }) => Object.hasOwn(KINDS, kind))) return entries
  throw new CodecError('the log holds an entry of a newer release; upgrade this node')
}

function isVoid({ term, takesBatches, rulesIndex = 0 }: Group, entry: EtcdEntry): boolean {
  if (entry.kind === 'command' && entry.rulesIndex !== undefined)
    return !takesBatches || entry.rulesIndex < rulesIndex
  return entry.term !== undefined && entry.term !== term
}

/** Null if the entry is void. */
function groupAfter(group: Group, entry: EtcdEntry, index: number): Group | null {
  if (isVoid(group, entry)) return null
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
    case 'allowBatches':
      return { ...group, takesBatches: true, rulesIndex: index }
    case 'cut':
      return group.takesBatches && !entry.keepsBatches ? { ...group, takesBatches: false } : group
    case 'command':
      return group.takesBatches && mayChangeRules(entry.record.command)
        ? { ...group, rulesIndex: index }
        : group
    case 'doubt':
      return group
  }
}
