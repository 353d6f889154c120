import type {
  ByteKey,
  CallOptions,
  ConsensusClient,
  Consistency,
  KvEntry,
  KvOperation,
  StateView,
} from '../client.ts'

interface RecordOptions<T> {
  readonly key: ByteKey
  /** Answers null for a value of another form: a user or another release may have written it. */
  readonly decode: (entry: KvEntry) => T | null
  /** Default: JSON. */
  readonly encode?: (value: T) => Uint8Array
}

/** A record at one moment. */
export interface Versioned<T> {
  /** Null if the key is missing or cannot be decoded. */
  readonly value: T | null
  /** ModifyIndex; 0 if the key is missing. */
  readonly index: number
}

/** The new value of a record, or null to delete it, and the operations that must commit together with that. */
interface RecordChange<T> {
  readonly value: T | null
  readonly operations: readonly KvOperation[]
}

/** How often an update starts again because another write came between its read and its write. */
const ATTEMPTS_MAX = 10

/** One value in one key of the replicated state. */
export class ReplicatedRecord<T> {
  readonly #options: RecordOptions<T>
  readonly #client: Pick<ConsensusClient, 'read' | 'propose'>

  constructor(
    options: RecordOptions<T>,
    { client }: { readonly client: Pick<ConsensusClient, 'read' | 'propose'> },
  ) {
    this.#options = options
    this.#client = client
  }

  /** The record as a view has it. */
  in(view: StateView): Versioned<T> {
    const entry = view.kvGet(this.#options.key)
    return { value: entry ? this.#options.decode(entry) : null, index: entry?.modifyIndex ?? 0 }
  }

  /** @throws ConsensusError as `ConsensusClient.read` */
  async read(consistency: Consistency, call: CallOptions): Promise<Versioned<T>> {
    return this.in((await this.#client.read(consistency, call)).view)
  }

  /** With `cas` it writes only if that is the index of the record, and answers false otherwise. @throws ConsensusError as `propose` */
  async write(value: T, call: CallOptions, cas?: number): Promise<boolean> {
    const { key } = this.#options
    const bytes = this.#encode(value)
    const condition = cas === undefined ? {} : { cas }
    return (await this.#client.propose({ type: 'kv.set', key, value: bytes, flags: 0n, ...condition }, call))
      .ok
  }

  /**
   * Writes what `change` makes of the current record, by compare-and-set; nothing if it answers undefined. `change` is called
   * again after each lost race. Answers false if it has lost ten in a row.
   * @throws ConsensusError as `read` and `propose`, what `change` throws
   */
  async update(
    change: (old: Versioned<T>) => T | undefined | Promise<T | undefined>,
    call: CallOptions,
  ): Promise<boolean> {
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      const old = await this.read('consistent', call)
      const value = await change(old)
      if (value === undefined || (await this.write(value, call, old.index))) return true
    }
    return false
  }

  /**
   * Like `update`, but in a transaction, so that `change` can delete the record and add other operations. A failed condition among
   * those counts as a lost race. Returns the value that the record has afterwards, or undefined after ten lost races.
   * @throws as `update`
   */
  async transact(
    change: (old: T | null) => RecordChange<T> | undefined | Promise<RecordChange<T> | undefined>,
    call: CallOptions,
  ): Promise<T | null | undefined> {
    const { key } = this.#options
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      const { value: old, index } = await this.read('consistent', call)
      const next = await change(old)
      if (next === undefined) return old
      const write: KvOperation =
        next.value === null
          ? { verb: 'delete-cas', key, index }
          : { verb: 'cas', key, index, value: this.#encode(next.value), flags: 0n }
      const operations = [write, ...next.operations]
      if ((await this.#client.propose({ type: 'kv.txn', operations }, call)).ok) return next.value
    }
    return undefined
  }

  #encode(value: T): Uint8Array {
    return this.#options.encode?.(value) ?? Buffer.from(JSON.stringify(value))
  }
}
