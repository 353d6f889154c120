import {
  type CallOptions,
  type ConsensusClient,
  type Consistency,
  type KvOperation,
  NOTIFY_PREFIX,
} from '../../../consensus/client.ts'
import { refused } from '../../../consensus/errors.ts'
import { Listeners } from '../../../runtime/listeners.ts'
import { type Breaker, type Change, type Entry, type Incident, isWaiting, type Records } from './records.ts'
import { StoredTable } from './stored-table.ts'

/** The holder of this lease sends. */
export const NOTIFIER_LEASE = 'notifier'

/** Where a sender keeps its records. */
export interface OutboxStore {
  read(): Promise<Records>
  /** Makes all changes or none. */
  write(changes: readonly Change[]): Promise<void>
  /** Returns the way to stop. */
  watch(listener: () => void): () => void
}

/** The records in the store. Its methods throw `ConsensusError`. */
export class ReplicatedOutboxStore implements OutboxStore {
  readonly #client: ConsensusClient
  readonly #fence: readonly KvOperation[]
  readonly #outbox = new StoredTable<Entry>('outbox')
  readonly #breakers = new StoredTable<Breaker>('breakers')
  readonly #incidents = new StoredTable<Incident>('incidents')

  /** @param guard if given, writes succeed only while this node holds the lease */
  constructor(client: ConsensusClient, guard?: KvOperation) {
    this.#client = client
    this.#fence = guard === undefined ? [] : [guard]
  }

  async read(consistency: Consistency = 'default'): Promise<Records> {
    const { view } = await this.#client.read(consistency)
    return {
      outbox: this.#outbox.read(view),
      breakers: this.#breakers.read(view),
      incidents: this.#incidents.read(view),
    }
  }

  async write(changes: readonly Change[], options?: CallOptions): Promise<void> {
    if (changes.length === 0) return
    const writes = changes.map(([table, name, record]): KvOperation => {
      const key = `${NOTIFY_PREFIX}${table}/${name}`
      return record === null
        ? { verb: 'delete', key }
        : { verb: 'set', key, value: new TextEncoder().encode(JSON.stringify(record)), flags: 0n }
    })
    const { ok } = await this.#client.propose(
      { type: 'kv.txn', operations: [...this.#fence, ...writes] },
      options,
    )
    if (!ok) throw refused(`this node no longer holds ${NOTIFIER_LEASE}`)
  }

  watch(listener: () => void): () => void {
    return this.#client.watch({ kind: 'prefix', prefix: NOTIFY_PREFIX }, listener)
  }
}

/** The records of a node that sends without a quorum. */
export class MemoryOutboxStore implements OutboxStore {
  readonly #tables = { outbox: new Map(), breakers: new Map(), incidents: new Map() }
  readonly #listeners = new Listeners()
  /** The threads of which somebody has got a notification. */
  readonly #heard = new Set<string>()

  async read(): Promise<Records> {
    const { outbox, breakers, incidents } = this.#tables
    return { outbox: new Map(outbox), breakers: new Map(breakers), incidents: new Map(incidents) }
  }

  async write(changes: readonly Change[]): Promise<void> {
    for (const [table, name, record] of changes) {
      if (record === null) this.#tables[table].delete(name)
      else this.#tables[table].set(name, record)
      if (table === 'outbox' && record !== null) this.#noteHeard(record)
    }
    if (changes.length > 0) this.#listeners.notify()
  }

  watch(listener: () => void): () => void {
    return this.#listeners.add(listener)
  }

  /**
   * Moves the notifications and the open incidents, so that the holder of the lease tells the ends. What nobody has heard is
   * dropped: it is how things looked without a quorum, and the holder finds by itself what is still wrong.
   */
  async moveTo(store: OutboxStore): Promise<void> {
    this.#dropUnheard()
    for (const table of ['outbox', 'incidents'] as const) {
      for (const [name, record] of this.#tables[table]) {
        await store.write([[table, name, record]])
        this.#tables[table].delete(name)
      }
    }
  }

  #noteHeard({ state, partly, message: { body } }: Entry): void {
    if (body.type !== 'events' && (state === 'sent' || partly !== undefined)) this.#heard.add(body.thread)
  }

  #dropUnheard(): void {
    const outbox: Map<string, Entry> = this.#tables.outbox
    for (const [name, entry] of outbox) {
      const { body } = entry.message
      if (body.type === 'events' || !isWaiting(entry)) continue
      const isOver = body.type === 'problem' && body.findings.includes('no-quorum')
      if (isOver || !this.#heard.has(body.thread)) outbox.delete(name)
    }
    for (const thread of this.#tables.incidents.keys())
      if (!this.#heard.has(thread)) this.#tables.incidents.delete(thread)
  }
}
