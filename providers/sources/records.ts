import type { Logger } from 'pino'
import type { CallOptions, ConsensusClient, KvEntry, KvOperation } from '../../consensus/client.ts'
import { parseLike } from '../../consensus/records/json.ts'
import { RecordMap } from '../../consensus/records/record-map.ts'
import { Listeners } from '../../runtime/listeners.ts'
import { SourceError } from './errors.ts'
import { type FetchReport, SOURCE_NAME, type Source } from './source.ts'

interface RecordsCollaborators {
  readonly client: Pick<ConsensusClient, 'read' | 'watch' | 'propose'>
  readonly keys: { readonly backedUp: string; readonly transient: string }
  readonly log: Logger
}

/** What a change makes of a source: its new record or null to delete it, and what must commit with that. */
export interface SourceChange {
  readonly source: Source | null
  readonly operations?: readonly KvOperation[]
}

export const REMOVALS_MAX = 100

/** The sources and the reports of their fetches in the replicated state, as this node has them. */
export class SourceRecords {
  /** By name. */
  readonly sources: RecordMap<Source>
  /** By the name of the source. */
  readonly fetches: RecordMap<FetchReport>
  /** The sources that were removed last, by name. It tells a host that a record is not just missing after a restore. */
  readonly removals: RecordMap<{ readonly number: number }>
  /** Where the records of each kind lie. */
  readonly prefixes: Readonly<Record<'sources' | 'fetches' | 'removals', string>>
  readonly #client: RecordsCollaborators['client']
  readonly #listeners = new Listeners()

  constructor({ client, keys, log }: RecordsCollaborators) {
    this.#client = client
    this.prefixes = {
      sources: `${keys.backedUp}sources/`,
      fetches: `${keys.transient}fetches/`,
      removals: `${keys.transient}removals/`,
    }
    const records = <T>(prefix: string, example: object): RecordMap<T> => {
      // A name becomes that of a folder, and a restored archive may hold any.
      const decode = ({ value }: KvEntry, name: string): T | null =>
        SOURCE_NAME.test(name) ? (parseLike(example, value) as T | null) : null
      return new RecordMap({ prefix, decode }, { client, log, onChange: () => this.#listeners.notify() })
    }
    this.sources = records(this.prefixes.sources, { name: '', request: '', revisions: [{ id: '', at: '' }] })
    this.fetches = records(this.prefixes.fetches, { request: '', node: '', since: '' })
    this.removals = records(this.prefixes.removals, { number: 0 })
  }

  async start(): Promise<void> {
    await Promise.all([this.sources.start(), this.fetches.start(), this.removals.start()])
  }

  async stop(): Promise<void> {
    await Promise.all([this.sources.stop(), this.fetches.stop(), this.removals.stop()])
  }

  /** Resolves when the records show every write that has ended. @throws ConsensusError as `read` */
  async refresh(call: CallOptions): Promise<void> {
    await this.#client.read('consistent', call)
    await Promise.all([this.sources, this.fetches, this.removals].map((map) => map.refresh('stale', call)))
  }

  /** Calls `listener` when a record may have changed. Returns the function that ends the subscription. */
  onChange(listener: () => void): () => void {
    return this.#listeners.add(listener)
  }

  /**
   * Commits what `change` makes of the current record, by compare-and-set; nothing if it answers undefined. `change` is called
   * again after each lost race. Answers the record as it is afterwards.
   * @throws SourceError `SRC_BUSY` after ten lost races; ConsensusError as `read` and `propose`; what `change` throws
   */
  async change(
    name: string,
    change: (old: Source | null) => SourceChange | undefined | Promise<SourceChange | undefined>,
    call: CallOptions,
  ): Promise<Source | null> {
    const source = await this.sources.at(name).transact(async (old) => {
      const next = await change(old)
      if (next === undefined) return undefined
      const isRemoved = next.source === null
      const operations: readonly KvOperation[] = [
        ...(isRemoved ? [{ verb: 'delete', key: this.prefixes.fetches + name } as const] : []),
        ...(next.operations ?? []),
        ...this.#noteRemoval(name, isRemoved),
      ]
      return { value: next.source, operations }
    }, call)
    if (source !== undefined) return source
    throw new SourceError('SRC_BUSY', `others keep changing the source "${name}"; try again`)
  }

  #noteRemoval(name: string, isRemoved: boolean): readonly KvOperation[] {
    const { values } = this.removals
    const forget = (name: string): KvOperation => ({ verb: 'delete', key: this.prefixes.removals + name })
    if (!isRemoved) return values.has(name) ? [forget(name)] : []
    const newestFirst = [...values].sort(([, a], [, b]) => b.number - a.number)
    const value = Buffer.from(JSON.stringify({ number: (newestFirst[0]?.[1].number ?? 0) + 1 }))
    return [
      ...newestFirst.slice(REMOVALS_MAX - 1, REMOVALS_MAX + 1).map(([name]) => forget(name)),
      { verb: 'set', key: this.prefixes.removals + name, value, flags: 0n },
    ]
  }
}
