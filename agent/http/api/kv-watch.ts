import type { FastifyReply, FastifyRequest } from 'fastify'
import type { ByteKey, ChangePosition, KvChange, StateView } from '../../../consensus/client.ts'
import type { Caller } from '../../security/access/caller.ts'
import {
  eventText,
  KEEP_ALIVE_MS,
  KEEP_ALIVE_TEXT,
  lastEventId,
  sendEventStream,
  WakeUp,
} from '../base/event-stream.ts'
import { LEADER_WAIT_MS } from '../base/leader-call.ts'
import { callerOf } from '../base/permissions.ts'
import { firstParam, hasParam } from '../base/query.ts'
import { keyText, textKey } from '../base/raw-path.ts'
import { clientSignal } from '../base/replies.ts'
import { query } from '../base/schemas.ts'
import type { HttpContext } from '../collaborators.ts'
import { kvJson } from '../reads/kv-entry.ts'
import { isUserKey } from '../reads/user-keys.ts'
import type { RouteTable } from '../route-table.ts'

/** How many changes are taken from the store at once. */
const BATCH = 256
/** Texts are joined up to about this length, so a slow client keeps no more than that and one event in memory. */
const TEXT_CHARS = 64 * 1024
/** An idle stream advances its position this often, because the store forgets old changes. */
const ADVANCE_MS = 1_000
const UNKNOWN_POSITION = 'the changes since Last-Event-ID are not known any more'
const OTHER_RIGHTS = 'the rights of this token have changed'
const FORGOTTEN =
  'this node does not have all changes since the last event: they were too many, or it caught up from a snapshot'

/** Every change of the keys below a prefix as it happens: /api/v1/kv/watch (server-sent events). */
export function addKvWatchRoutes(routes: RouteTable, context: HttpContext): void {
  routes.add({
    method: 'GET',
    url: '/api/v1/kv/watch',
    permission: 'key:read',
    resource: 'demanded',
    summary: 'Changes of the keys below a prefix as server-sent events; continues after Last-Event-ID.',
    query: query({ prefix: 'Beginning of the keys', stale: 'Begin with what this node has' }),
    responses: { 200: { description: 'Events', media: 'text/event-stream' } },
    handler: (request, reply) => watchKeys(context, request, reply),
  })
}

async function watchKeys(
  context: HttpContext,
  request: FastifyRequest,
  reply: FastifyReply,
): Promise<FastifyReply> {
  const { consensus, parking } = context
  const signal = AbortSignal.any([clientSignal(reply), parking.closing])
  const consistency = hasParam(request.query, 'stale') ? 'stale' : 'default'
  // This node must have what the client has already seen before it can tell what came after.
  await consensus.read(consistency, { signal, timeoutMs: LEADER_WAIT_MS })
  const prefix = textKey(firstParam(request.query, 'prefix') ?? '')
  return sendEventStream(reply, parking, (ended) =>
    new KeyStream(context, prefix, ended, () => callerOf(request)).texts(lastEventId(request)),
  )
}

/** The events of one client. */
class KeyStream {
  readonly #context: HttpContext
  readonly #prefix: ByteKey
  readonly #signal: AbortSignal
  readonly #caller: () => Caller
  /** The rights with which the client got what it has; true if they cover the whole prefix. */
  #sight: string | true
  #position: ChangePosition = { index: 0, ordinal: null }

  constructor(context: HttpContext, prefix: ByteKey, signal: AbortSignal, caller: () => Caller) {
    this.#context = context
    this.#prefix = prefix
    this.#signal = signal
    this.#caller = caller
    this.#sight = this.#presentSight()
  }

  #presentSight(): string | true {
    const caller = this.#caller()
    return caller.mayBelow('key:read', this.#prefix) || caller.scope
  }

  /** A key of the cluster itself is shown only to those who name its place. */
  readonly #isShown = ({ key }: { readonly key: ByteKey }): boolean =>
    (!isUserKey(this.#prefix) || isUserKey(key)) && this.#caller().may('key:read', key)

  async *texts(lastEventId: string | undefined): AsyncGenerator<string> {
    const wakeUp = new WakeUp()
    const unwatch = this.#context.consensus.watch({ kind: 'prefix', prefix: this.#prefix }, wakeUp.wake)
    try {
      // The headers leave with the first text, and a client waits for them to know that it is connected.
      yield KEEP_ALIVE_TEXT
      if (lastEventId === undefined || lastEventId === '') yield* this.#everything(await this.#view())
      else yield* this.#resume(lastEventId)
      yield* this.#follow(wakeUp)
    } finally {
      unwatch()
    }
  }

  async *#resume(lastEventId: string): AsyncGenerator<string> {
    const view = await this.#view()
    const position = parseEventId(lastEventId, this.#clusterId)
    if (position === null || view.kvChanges(position, this.#prefix, 0) === null) {
      yield* this.#everything(view, UNKNOWN_POSITION)
      return
    }
    this.#position = position
  }

  async *#follow(wakeUp: WakeUp): AsyncGenerator<string> {
    let silentMs = 0
    while (!this.#signal.aborted) {
      const view = await this.#view()
      const step = view.kvChanges(this.#position, this.#prefix, BATCH)
      if (step === null || this.#sight !== this.#presentSight()) {
        yield* this.#everything(view, step === null ? FORGOTTEN : OTHER_RIGHTS)
        continue
      }
      this.#position = step.position
      const changes = step.changes.filter(this.#isShown)
      if (changes.length > 0) {
        silentMs = 0
        yield* this.#texts(changes)
      }
      if (step.changes.length > 0) continue
      if (silentMs >= KEEP_ALIVE_MS) {
        silentMs = 0
        yield KEEP_ALIVE_TEXT
      }
      await wakeUp.wait(ADVANCE_MS, this.#signal)
      silentMs += ADVANCE_MS
    }
  }

  /**
   * All keys of one moment. `reset`: why they are sent again. A view is valid only until the next await, so it is not used after
   * the first text.
   */
  *#everything(view: StateView, reset?: string): Generator<string> {
    this.#sight = this.#presentSight()
    const entries = view.kvList(this.#prefix).filter(this.#isShown)
    this.#position = { index: view.appliedIndex, ordinal: null }
    const ready = { event: 'ready', id: this.#eventId(this.#position), data: { Index: view.appliedIndex } }
    if (reset !== undefined) yield eventText({ event: 'reset', data: { Reason: reset } })
    for (const entry of entries) yield eventText({ event: 'put', data: kvJson(entry) })
    yield eventText(ready)
  }

  *#texts(changes: readonly KvChange[]): Generator<string> {
    let text = ''
    for (const change of changes) {
      text += this.#changeText(change)
      if (text.length < TEXT_CHARS) continue
      yield text
      text = ''
    }
    if (text !== '') yield text
  }

  #changeText(change: KvChange): string {
    const id = this.#eventId(change)
    if (change.entry !== null) return eventText({ event: 'put', id, data: kvJson(change.entry) })
    return eventText({ event: 'delete', id, data: { Key: keyText(change.key), Index: change.index } })
  }

  async #view(): Promise<StateView> {
    return (await this.#context.consensus.read('stale')).view
  }

  get #clusterId(): string {
    return this.#context.consensus.status().clusterId ?? ''
  }

  /** The id names the cluster too, because the same index in another log is another change. */
  #eventId({ index, ordinal }: ChangePosition): string {
    return `${this.#clusterId}/${index}${ordinal === null ? '' : `.${ordinal}`}`
  }
}

/** The position in an event id; null if the id is from another cluster or not ours. */
function parseEventId(id: string, clusterId: string): ChangePosition | null {
  const [, cluster, index, ordinal] = /^(.*)\/(\d{1,15})(?:\.(\d{1,15}))?$/.exec(id) ?? []
  if (cluster === undefined || cluster !== clusterId) return null
  return { index: Number(index), ordinal: ordinal === undefined ? null : Number(ordinal) }
}
