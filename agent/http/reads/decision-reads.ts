import type { FastifyReply, FastifyRequest } from 'fastify'
import type { Consistency, ReadResult, StateView, WatchSelector } from '../../../consensus/client.ts'
import { LEADER_WAIT_MS, leaderCall } from '../base/leader-call.ts'
import { admitted, refusalOf } from '../base/permissions.ts'
import { clientSignal } from '../base/replies.ts'
import type { HttpContext } from '../collaborators.ts'
import type { Pass } from './blocking.ts'
import { type ReadMeta, type ReadOptions, readOptions, setReadHeaders } from './read-options.ts'

declare module 'fastify' {
  interface FastifyInstance {
    /** For the routes of features, which get no `HttpContext`. */
    readonly parking: HttpContext['parking']
  }
}

type DecisionContext = Pick<HttpContext, 'consensus' | 'parking'>

/** The body of an answer; null for 404. A function makes it later, and only if it is sent. It must not use the view. */
type Body = Buffer | null | ((client: AbortSignal) => Promise<Buffer>)

/** A read of the replicated state. Its functions must not await, because the view is valid only until then. */
export interface DecisionQuery<B = Body> {
  /** Which changes wake it. */
  readonly selector: WatchSelector
  /** The index of its result. `?index=` blocks until it is greater. */
  index(view: StateView): number
  /**
   * If it is the same as at the read before, the query goes on waiting although its index rose. It is constant for what is
   * missing, so that a client wakes when that appears or disappears, and not in between.
   */
  fingerprint?(view: StateView): string | undefined
  body(view: StateView): B
}

interface Answer<B> extends ReadMeta {
  readonly body: B
}

/**
 * Reads the replicated state as the parameters of the request ask (`index`, `wait`, `stale`, `max_stale`, `consistent`), waits if
 * they say so, and sets the headers of the answer. Resolves with its body; null for 404.
 * @throws HttpError, ConsensusError, ClientGoneError
 */
export async function readDecisions(
  context: DecisionContext,
  request: FastifyRequest,
  reply: FastifyReply,
  query: DecisionQuery,
): Promise<Buffer | null> {
  const options = readOptions(request)
  const signal = options.index === 0 ? leaderCall(reply).signal : clientSignal(reply)
  const answer = await queryDecisions(context, options, query, signal, () => refusalOf(request) === null)
  await admitted(request)
  setReadHeaders(reply, answer)
  return typeof answer.body === 'function' ? answer.body(signal) : answer.body
}

/** The reading and waiting of `readDecisions`. `signal` aborts when the client is gone. `may`: as in `ParkingLot.answer`. */
export function queryDecisions<B>(
  context: DecisionContext,
  options: ReadOptions,
  query: DecisionQuery<B>,
  signal: AbortSignal,
  may: () => boolean,
): Promise<Answer<B>> {
  if (options.index === 0) return readOnce(context, options, query, signal)
  return context.parking.answer<Answer<B>>(
    options,
    {
      async read(after, final): Promise<Pass<Answer<B>>> {
        const { consistency } = options
        // The last read needs no confirmation by the leader: had the leader been lost meanwhile, that would have woken the query.
        const { view, knownLeader, lastContactMs } = await freshEnough(
          context,
          options,
          final ? 'stale' : consistency,
          signal,
        )
        const index = query.index(view)
        const isNews = after === null || index > after
        return {
          index,
          storeIndex: view.appliedIndex,
          fingerprint: query.fingerprint?.(view),
          answer: isNews
            ? { body: query.body(view), index, consistency, knownLeader, lastContactMs }
            : undefined,
        }
      },
      watch: (listener) => watch(context, query.selector, options.consistency, listener),
    },
    signal,
    may,
  )
}

async function readOnce<B>(
  context: DecisionContext,
  options: ReadOptions,
  query: DecisionQuery<B>,
  signal: AbortSignal,
): Promise<Answer<B>> {
  const { consistency } = options
  // Taking all requests first and then answering all costs less than alternating.
  if (consistency === 'stale') await context.parking.turnEnd()
  const { view, knownLeader, lastContactMs } = await freshEnough(context, options, consistency, signal)
  return { body: query.body(view), index: query.index(view), consistency, knownLeader, lastContactMs }
}

/** Reads, and reads again through the leader if the result is staler than `max_stale` allows. */
function freshEnough(
  { consensus }: DecisionContext,
  { maxStaleMs }: ReadOptions,
  consistency: Consistency,
  signal: AbortSignal,
): Promise<ReadResult> {
  const call = { signal, timeoutMs: LEADER_WAIT_MS }
  const first = consensus.read(consistency, call)
  if (maxStaleMs === null) return first
  return first.then((result) =>
    result.lastContactMs <= maxStaleMs ? result : consensus.read('default', call),
  )
}

function watch(
  { consensus }: DecisionContext,
  selector: WatchSelector,
  consistency: Consistency,
  listener: () => void,
): () => void {
  const unwatch = consensus.watch(selector, listener)
  if (consistency === 'stale') return unwatch
  // Without a leader the answer may be out of date. So read again, which fails if none is elected in time.
  const unsubscribe = consensus.onStatus(({ leader }) => {
    if (leader === null) listener()
  })
  return () => {
    unwatch()
    unsubscribe()
  }
}
