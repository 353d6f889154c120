import type { Logger } from 'pino'
import type {
  ByteKey,
  CallOptions,
  ChangePosition,
  ConsensusClient,
  Consistency,
  KvEntry,
  StateView,
} from '../client.ts'
import { keyToText, textToKey } from '../state/keys.ts'
import { Follower } from './follower.ts'
import { ReplicatedRecord } from './record.ts'

interface RecordMapOptions<T> {
  /** The name of a record is the rest of its key. */
  readonly prefix: string
  /** Answers null, or throws, for a value of another form. Such a key is logged once and counts as missing. */
  readonly decode: (entry: KvEntry, name: string) => T | null
}

interface RecordMapCollaborators {
  readonly client: Pick<ConsensusClient, 'read' | 'watch' | 'propose'>
  readonly log: Logger
  /** Hears the names of the records that may have been added, changed or removed. If it throws, it hears them again. */
  readonly onChange?: (names: ReadonlySet<string>) => void
}

const BATCH = 1024

/** The records below a prefix, decoded, as this node has them. It needs no leader, and decodes only what has changed. */
export class RecordMap<T> {
  readonly #options: RecordMapOptions<T>
  readonly #with: RecordMapCollaborators
  readonly #prefix: ByteKey
  readonly #follower: Follower
  readonly #values = new Map<string, T>()
  readonly #unreadable = new Set<string>()
  #changed = new Set<string>()
  #position: ChangePosition | null = null

  constructor(options: RecordMapOptions<T>, collaborators: RecordMapCollaborators) {
    this.#options = options
    this.#with = collaborators
    this.#prefix = textToKey(options.prefix)
    this.#follower = new Follower(
      { selector: { kind: 'prefix', prefix: this.#prefix } },
      { ...collaborators, take: (view) => this.#take(view) },
    )
  }

  /** By name. The order differs from node to node. */
  get values(): ReadonlyMap<string, T> {
    return this.#values
  }

  /** The names of the keys that `decode` has refused. */
  get unreadable(): ReadonlySet<string> {
    return this.#unreadable
  }

  /** As `Follower.start`. */
  start(): Promise<void> {
    return this.#follower.start()
  }

  stop(): Promise<void> {
    return this.#follower.stop()
  }

  /** Resolves when `values` is as fresh as asked. @throws ConsensusError as `read`, what `onChange` throws */
  refresh(consistency: Consistency, call?: CallOptions): Promise<void> {
    return this.#follower.refresh(consistency, call)
  }

  /** One record, to write it as JSON. */
  at(name: string): ReplicatedRecord<T> {
    const decode = (entry: KvEntry): T | null => this.#options.decode(entry, name)
    return new ReplicatedRecord({ key: this.#prefix + textToKey(name), decode }, this.#with)
  }

  #take(view: StateView): void {
    if (!this.#advance(view)) this.#reload(view)
    if (this.#changed.size > 0) this.#with.onChange?.(this.#changed)
    this.#changed = new Set()
  }

  /** Applies the changes since the last view. False if the state no longer knows them all. */
  #advance(view: StateView): boolean {
    for (;;) {
      const step = this.#position && view.kvChanges(this.#position, this.#prefix, BATCH)
      if (step === null) return false
      this.#position = step.position
      for (const { key, entry } of step.changes) this.#apply(this.#nameOf(key), entry)
      if (step.changes.length < BATCH) return true
    }
  }

  #reload(view: StateView): void {
    const entries = new Map(view.kvList(this.#prefix).map((entry) => [this.#nameOf(entry.key), entry]))
    for (const name of new Set([...this.#values.keys(), ...this.#unreadable, ...entries.keys()]))
      this.#apply(name, entries.get(name) ?? null)
    this.#position = { index: view.appliedIndex, ordinal: null }
  }

  #apply(name: string, entry: KvEntry | null): void {
    const wasUnreadable = this.#unreadable.delete(name)
    this.#values.delete(name)
    this.#changed.add(name)
    if (entry === null) return
    let err: unknown
    try {
      const value = this.#options.decode(entry, name)
      if (value !== null) return void this.#values.set(name, value)
    } catch (error) {
      err = error
    }
    this.#unreadable.add(name)
    const { prefix } = this.#options
    if (!wasUnreadable)
      this.#with.log.warn({ err, key: prefix + name }, `a key below ${prefix} cannot be read and is ignored`)
  }

  #nameOf(key: ByteKey): string {
    return keyToText(key.slice(this.#prefix.length))
  }
}
