import type { Logger } from 'pino'
import type { ChangePosition, ConsensusClient, KvEntry, StateView } from '../../../consensus/client.ts'
import { Follower } from '../../../consensus/records/follower.ts'
import { parseLike } from '../../../consensus/records/json.ts'
import { parseJson } from '../../../runtime/json.ts'
import { KeptFile } from '../../../runtime/kept-file.ts'
import { isDefinition, type PreparedQuery } from './query.ts'
import { QueryTable } from './table.ts'

const FILE_EXAMPLE = { clusterId: '', index: 0, queries: [{ ID: '', CreateIndex: 0, ModifyIndex: 0 }] }
const SAVE_THROTTLE_MS = 100

interface CopyOptions {
  /** Of the keys of the feature. */
  readonly prefix: string
  readonly file: string
}

interface CopyCollaborators {
  readonly client: Pick<ConsensusClient, 'read' | 'watch' | 'status'>
  readonly log: Logger
}

/**
 * The queries as this node has them. They follow the replicated state and are also kept in a file, because after a restart without a
 * quorum that state is older than it was, and on a node outside the Raft group it is empty.
 */
export class OwnQueryCopy {
  table = new QueryTable([])
  /** The log index of the last change. */
  index = 0
  /** Whether the queries come from the file or from a leader, and not only from a part of the log. */
  isKnown = false
  /** The keys that hold no query any more, because its session has ended. */
  ended: readonly string[] = []
  /** The key of a query is this and its id. The session of a query holds the lock of that key. */
  readonly keyPrefix: string
  readonly #prefix: string
  readonly #with: CopyCollaborators
  readonly #file: KeptFile
  readonly #follower: Follower
  /** Null while the queries come from the file. */
  #position: ChangePosition | null = null
  /** A cluster that never had a query gets no file. */
  #hasFile = false

  constructor({ prefix, file }: CopyOptions, collaborators: CopyCollaborators) {
    this.#prefix = prefix
    this.keyPrefix = `${prefix}query/`
    this.#with = collaborators
    this.#file = new KeptFile({ path: file, throttleMs: SAVE_THROTTLE_MS }, collaborators)
    this.#follower = new Follower(
      { selector: { kind: 'prefix', prefix } },
      { ...collaborators, take: (view, isCurrent) => this.take(view, isCurrent) },
    )
  }

  /** Reads the file. Call it before anything else. */
  async load(): Promise<void> {
    const warning = `cannot use ${this.#file.path}: prepared queries may be missing until a leader is reached`
    await this.#file.load((text) => this.#load(text), warning)
  }

  /** Waits for no leader. */
  start(): Promise<void> {
    return this.#follower.start()
  }

  async stop(): Promise<void> {
    await this.#follower.stop()
    await this.#file.flush().catch(() => {
      // The file has logged why.
    })
  }

  /** Takes over a view, unless that is older than the file. `isCurrent`: a leader has confirmed it. */
  take(view: StateView, isCurrent: boolean): void {
    const before = this.#position
    if (before === null && !isCurrent && view.appliedIndex < this.index) return
    this.isKnown ||= isCurrent
    this.#position = { index: view.appliedIndex, ordinal: null }
    if (before !== null && view.kvChanges(before, this.#prefix, 1)?.changes.length === 0) return
    const queries: PreparedQuery[] = []
    const ended: string[] = []
    for (const entry of view.kvList(this.keyPrefix)) {
      const known = before === null ? undefined : this.table.withId(entry.key.slice(this.keyPrefix.length))
      const query = known?.ModifyIndex === entry.modifyIndex ? known : this.#decode(entry)
      if (query === null) continue
      if (query.Session !== '' && entry.session === null) ended.push(entry.key)
      else queries.push(query)
    }
    const index = view.kvPrefixIndex(this.#prefix)
    this.#hasFile ||= queries.length > 0
    if (this.#hasFile && index !== this.index) this.#save()
    this.table = new QueryTable(queries)
    this.ended = ended
    this.index = index
  }

  #decode({ key, value, session, createIndex, modifyIndex }: KvEntry): PreparedQuery | null {
    const definition = parseJson(Buffer.from(value).toString())
    if (isDefinition(definition)) {
      const ID = key.slice(this.keyPrefix.length)
      // A restore can put back a value with another session, or none, and leaves the lock as it is.
      const Session = session ?? definition.Session
      return { ...definition, ID, Session, CreateIndex: createIndex, ModifyIndex: modifyIndex }
    }
    this.#with.log.warn({ key }, 'a prepared query cannot be read and is ignored')
    return null
  }

  #save(): void {
    this.#file.save(() => {
      const { clusterId } = this.#with.client.status()
      return JSON.stringify({ clusterId, index: this.index, queries: this.table.all })
    })
  }

  #load(text: string): void {
    this.#hasFile = true
    const kept = parseLike(FILE_EXAMPLE, text)
    if (kept === null || !kept.queries.every(isDefinition)) throw new Error('it holds no list of queries')
    if (kept.clusterId !== this.#with.client.status().clusterId) throw new Error('it is from another cluster')
    this.table = new QueryTable(kept.queries as PreparedQuery[])
    this.index = kept.index
    this.isKnown = true
  }
}
