import type { FastifyReply } from 'fastify'
import type { Counter, Gauge, Registry } from 'prom-client'
import { MetricGroup } from '../../../runtime/metrics.ts'
import type { AccessControl } from '../../security/access/access-control.ts'
import { ClientGoneError, HttpError } from '../base/errors.ts'
import { admitted, refusalOf } from '../base/permissions.ts'
import { clientSignal } from '../base/replies.ts'

/** What one read of the data behind a blocking query found. */
export interface Pass<T> {
  readonly index: number
  /** Highest index this node has seen in the whole store. */
  readonly storeIndex: number
  /**
   * If it equals that of the pass before, the result did not change although its index rose, and the query goes on waiting.
   * It is constant for a missing object, so that a client wakes when the object appears or disappears, and not in between.
   */
  readonly fingerprint?: string | undefined
  /** Rendered when `after` was null or less than `index`. */
  readonly answer: T | undefined
}

/** What a blocking query reads and what wakes it. */
interface BlockingSource<T> {
  /**
   * Reads, and renders the answer if the index is greater than `after` or `after` is null. `final`: this is the last read, so
   * answer with what this node has.
   */
  read(after: number | null, final: boolean): Promise<Pass<T>>
  watch(listener: () => void): () => void
}

/** Limits for blocking queries. */
interface ParkingOptions {
  /** How many queries may wait at once. Any more are refused with 429. */
  readonly parkedMax: number
  /** Uniform in [0, 1): spreads the deadlines of clients that arrived together. */
  readonly random: () => number
}

/** Consul's default for a query that names no `wait`. */
export const DEFAULT_WAIT_MS = 300_000
/** Longest `wait`; a longer one is shortened. */
export const MAX_WAIT_MS = 600_000
/** A deadline is up to `wait` / 16 later than asked: clients allow for that much before they give up. */
const JITTER_DIVISOR = 16

/**
 * Where blocking queries wait, by the algorithm of Consul's. A query ends when its data changes, at its deadline, when its client
 * disconnects, or when the server closes.
 */
export class ParkingLot {
  readonly #options: ParkingOptions
  readonly #gauge: Gauge
  readonly #wakeUps: Counter
  readonly #closing = new AbortController()
  /** They do not listen to `#closing`, because each new listener of a signal walks past all the others. */
  readonly #waiters = new Map<Waiter, () => boolean>()
  #parked = 0
  #turnEnd: Promise<void> | null = null

  constructor(
    options: ParkingOptions,
    collaborators: { readonly metrics: Registry; readonly access: Pick<AccessControl, 'onChange'> },
  ) {
    collaborators.access.onChange(() => {
      for (const [waiter, may] of this.#waiters) if (!may()) waiter.expire()
    })
    this.#options = options
    const http = new MetricGroup(collaborators.metrics, 'constellation_http_')
    this.#gauge = http.gauge('blocking_queries', 'Blocking queries and event streams that wait now.')
    this.#wakeUps = http.counter('wake_ups_total', 'How often a change made a blocking query look again.')
  }

  /** Queries that wait now. */
  get parked(): number {
    return this.#parked
  }

  /** Resolves when the event loop has read all sockets that are ready. All who wait go on together. */
  turnEnd(): Promise<void> {
    this.#turnEnd ??= new Promise((resolve) => {
      setImmediate(() => {
        this.#turnEnd = null
        resolve()
      })
    })
    return this.#turnEnd
  }

  /** Makes every waiting query answer with what there is. Later queries do not wait. */
  close(): void {
    this.#closing.abort()
    for (const waiter of this.#waiters.keys()) waiter.wake()
  }

  /** Aborts with `close`. */
  get closing(): AbortSignal {
    return this.#closing.signal
  }

  /** True after `close`. */
  get closed(): boolean {
    return this.#closing.signal.aborted
  }

  /**
   * Resolves with the answer as soon as the index is greater than `query.index`, or after `query.waitMs` and up to a sixteenth
   * more. It does not wait for index 0, nor for one that is greater than any in the store: the client got that from another
   * store. It also stops waiting when `may` turns false; the caller must then keep the answer back.
   * @throws ClientGoneError when `signal` aborts; HttpError 429 when too many wait.
   */
  async answer<T>(
    query: { readonly index: number; readonly waitMs: number },
    source: BlockingSource<T>,
    signal: AbortSignal,
    may: () => boolean,
  ): Promise<T> {
    if (query.index === 0) return rendered(await source.read(null, false))
    const waiter = new Waiter(signal, this.#closing.signal)
    // Watch before the first read, so that no change between the two is missed.
    const unwatch = source.watch(() => {
      this.#wakeUps.inc()
      waiter.wake()
    })
    this.#waiters.set(waiter, may)
    try {
      return await this.#loop(query, source, waiter)
    } finally {
      unwatch()
      this.#waiters.delete(waiter)
      waiter.end()
    }
  }

  /** As `answer`, for a request. @throws also HttpError 403 as soon as it may no longer use its route */
  async answerRequest<T>(
    query: { readonly index: number; readonly waitMs: number },
    source: BlockingSource<T>,
    reply: FastifyReply,
  ): Promise<T> {
    const answer = await this.answer(
      query,
      source,
      clientSignal(reply),
      () => refusalOf(reply.request) === null,
    )
    await admitted(reply.request)
    return answer
  }

  async #loop<T>(
    query: { readonly index: number; readonly waitMs: number },
    source: BlockingSource<T>,
    waiter: Waiter,
  ): Promise<T> {
    let after = query.index
    let previous: string | undefined
    waiter.start(query.waitMs + this.#options.random() * (query.waitMs / JITTER_DIVISOR))
    for (let passes = 0; ; passes++) {
      const pass = await source.read(after, false)
      if (passes === 0 && after > pass.storeIndex) break
      const unchanged = passes > 0 && pass.fingerprint !== undefined && pass.fingerprint === previous
      if (pass.index > after && !unchanged) return rendered(pass)
      if (unchanged) after = Math.max(after, pass.index)
      previous = pass.fingerprint
      if (!(await this.#park(waiter))) break
    }
    return rendered(await source.read(null, true))
  }

  async #park(waiter: Waiter): Promise<boolean> {
    const leave = this.enter()
    try {
      return await waiter.wait()
    } finally {
      leave()
    }
  }

  /**
   * Takes a place for something that waits by itself, such as a stream. Returns the function that gives the place back.
   * @throws HttpError 429 when all are taken.
   */
  enter(): () => void {
    if (this.#parked >= this.#options.parkedMax) {
      throw new HttpError('HTTP_TOO_MANY_WAITING', 429, 'Too many blocking queries wait on this node')
    }
    this.#gauge.set(++this.#parked)
    return () => this.#gauge.set(--this.#parked)
  }

  /**
   * Takes a place for a stream until its connection closes, and cuts it when its caller loses the right to it.
   * `client`: aborts when the client disconnects.
   * @throws ClientGoneError if the client is gone already; HttpError 429 when all places are taken.
   */
  enterStream(reply: FastifyReply, client: AbortSignal): void {
    // A connection that is closed already would not close again, and the place would never come back.
    if (client.aborted) throw new ClientGoneError()
    const refusal = refusalOf(reply.request)
    if (refusal !== null) throw refusal
    // The end of the generator cannot give the place back: a generator that never began is not told that it has ended.
    reply.raw.once('close', this.enter())
    const cutIfRefused = (): void => {
      if (refusalOf(reply.request) !== null) reply.raw.destroy()
    }
    reply.raw.once('close', reply.server.access.onChange(cutIfRefused))
  }
}

/** The wait of one query. A change wakes it; its deadline or the closing server ends it; its client can break it off. */
class Waiter {
  readonly #client: AbortSignal
  readonly #server: AbortSignal
  #dirty = false
  #over = false
  #timer: NodeJS.Timeout | undefined
  #notify: (() => void) | null = null

  constructor(client: AbortSignal, server: AbortSignal) {
    this.#client = client
    this.#server = server
    client.addEventListener('abort', this.#signalled, { once: true })
  }

  readonly #signalled = (): void => this.#notify?.()

  start(deadlineMs: number): void {
    this.#timer = setTimeout(() => this.expire(), deadlineMs)
  }

  expire(): void {
    this.#over = true
    this.#notify?.()
  }

  wake(): void {
    this.#dirty = true
    this.#notify?.()
  }

  /** True after a change, false at the deadline or when the server closes. */
  async wait(): Promise<boolean> {
    if (!this.#dirty && !this.#over && !this.#client.aborted && !this.#server.aborted) {
      const { promise, resolve } = Promise.withResolvers<void>()
      this.#notify = resolve
      await promise
      this.#notify = null
    }
    if (this.#client.aborted) throw new ClientGoneError()
    if (this.#over || this.#server.aborted) return false
    this.#dirty = false
    return true
  }

  end(): void {
    clearTimeout(this.#timer)
    this.#client.removeEventListener('abort', this.#signalled)
  }
}

function rendered<T>(pass: Pass<T>): T {
  if (pass.answer === undefined) throw new Error('a pass that must answer rendered nothing')
  return pass.answer
}
