import { randomUUID } from 'node:crypto'
import {
  type CallOptions,
  type ConsensusClient,
  isAgentSession,
  type KvOperation,
  type StateView,
} from '../../../consensus/client.ts'
import { INVALID_SESSION } from '../../../runtime/consul-texts.ts'
import { SerialQueue } from '../../../runtime/serial-queue.ts'
import { pause } from '../../../runtime/wait.ts'
import { HttpError, refused } from '../../http/base/errors.ts'
import type { Submitted } from './definition.ts'
import type { OwnQueryCopy } from './own-copy.ts'
import { type Definition, isNamed, type PreparedQuery, QUERIES_MAX } from './query.ts'
import type { StoredTokens } from './stored-tokens.ts'

/** How long a change may wait for its turn, and try again because those of other nodes came first. */
const PATIENCE_MS = 10_000
const RETRY_PAUSE_MS_MAX = 20
/** Most keys of ended queries and unused tokens that one change removes on its way. */
const SWEPT_MAX = 64

interface WriterCollaborators {
  readonly client: Pick<ConsensusClient, 'read' | 'propose'>
  readonly copy: OwnQueryCopy
  readonly tokens: StoredTokens
  /** Milliseconds that never go back. */
  readonly now: () => number
}

/** One change of one query. */
export interface QueryChange {
  readonly id: string
  /** Null deletes it. */
  readonly after: Submitted | null
  /** Throws to refuse. It gets the present query and state, and is called again after each lost race. */
  readonly judge: (before: PreparedQuery | undefined, view: StateView) => void
}

/** Changes queries. Every change writes one key with check-and-set, so names stay unique and the bound holds whoever writes. */
export class QueryWriter {
  readonly #revisionKey: string
  readonly #with: WriterCollaborators
  /** The changes of one node need not race each other. */
  readonly #queue = new SerialQueue()

  constructor(prefix: string, collaborators: WriterCollaborators) {
    this.#revisionKey = `${prefix}revision`
    this.#with = collaborators
  }

  /** @throws HttpError with Consul's texts, 507 beyond `QUERIES_MAX`; ConsensusError as `propose`; what `judge` throws */
  write(change: QueryChange, call: CallOptions & { readonly signal: AbortSignal }): Promise<void> {
    const { client, now } = this.#with
    const deadline = now() + PATIENCE_MS
    return this.#queue.run(async () => {
      while (now() < deadline && !call.signal.aborted) {
        const { view } = await client.read('consistent', call)
        const operations = this.#operations(change, view)
        if ((await client.propose({ type: 'kv.txn', operations }, call)).ok) return
        await pause(Math.random() * RETRY_PAUSE_MS_MAX, call.signal)
      }
      throw refused('Too many prepared queries are changed at once: nothing was written, try again')
    })
  }

  #operations({ id, after, judge }: QueryChange, view: StateView): readonly KvOperation[] {
    const { copy, tokens } = this.#with
    copy.take(view, true)
    const before = copy.table.withId(id)
    judge(before, view)
    const others: readonly Definition[] = copy.table.all.filter((query) => query !== before)
    if (after !== null) this.#requireRoom(after.definition, before, view)
    const key = copy.keyPrefix + id
    const swept: readonly KvOperation[] = [
      ...copy.ended.map((key) => ({ verb: 'delete' as const, key })),
      ...tokens.removingAllBut(after === null ? others : [...others, after.definition], view),
    ]
    const index = view.kvGet(this.#revisionKey)?.modifyIndex ?? 0
    return [
      { verb: 'cas', key: this.#revisionKey, value: Buffer.from(randomUUID()), flags: 0n, index },
      ...(after === null
        ? [{ verb: 'delete' as const, key }]
        : [...storing(key, after.definition, before?.Session ?? ''), ...tokens.storing(after.token)]),
      ...swept.slice(0, SWEPT_MAX),
    ]
  }

  #requireRoom(definition: Definition, before: PreparedQuery | undefined, view: StateView): void {
    const { table } = this.#with.copy
    const { Name: name, Session: id } = definition
    const namesake = isNamed(definition) ? table.named(name) : undefined
    if (namesake !== undefined && namesake !== before) {
      throw refused(
        name === ''
          ? 'a query template with an empty name already exists'
          : `name '${name}' aliases an existing query name`,
      )
    }
    if (table.withId(name) !== undefined) throw refused(`name '${name}' aliases an existing query ID`)
    const session = view.session(id)
    if (id !== '' && (session === undefined || isAgentSession(session)))
      throw refused(`${INVALID_SESSION} ${JSON.stringify(id)}`)
    if (before === undefined && table.all.length >= QUERIES_MAX) {
      const text = `There are ${QUERIES_MAX} prepared queries, which is the limit: delete some, or replace similar ones by a template`
      throw new HttpError('HTTP_STORE_FULL', 507, text)
    }
  }
}

/** The session locks the key. So its end changes the key in the same log entry, on every node and in every release. */
function storing(key: string, definition: Definition, heldBy: string): readonly KvOperation[] {
  const write = { key, value: Buffer.from(JSON.stringify(definition)), flags: 0n }
  const session = definition.Session
  return [
    ...(heldBy === '' || heldBy === session ? [] : [{ ...write, verb: 'unlock' as const, session: heldBy }]),
    session === '' ? { ...write, verb: 'set' } : { ...write, verb: 'lock', session },
  ]
}
