/** How late a poll may be, and how long a Traefik has to come back after its connection has closed. */
const GRACE_MS = 3000
/** Traefik reads a document before it polls again. */
const READING_MS_PER_BYTE = 0.004
/** How long a second poll is awaited, which shows the interval. */
const SECOND_POLL_MS = 120_000
/** Traefik pauses longer after each failed poll, and starts over after 30 s. So it never pauses longer than this. */
export const BACKOFF_MS_MAX = 25_000
/** A poll that is given up after this time has met Traefik's default `pollTimeout` of 5 s. */
const TIMED_OUT_MS = 4500
/** Traefik closes a connection that has been idle for 90 s. */
const IDLE_MS = 80_000
const INTERVALS = 4
const CONNECTIONS_MAX = 64

interface Connection {
  /** When its last poll came. */
  askedAt: number
  isAsking: boolean
  isClosed: boolean
  /** The last few times from one poll to the next. */
  intervalsMs: readonly number[]
  /** The last document: whether the agent knew the whole cluster. Null before the first. */
  isComplete: boolean | null
  /** When its Traefik counts as gone unless it polls. */
  dueAt: number
}

/**
 * Tells whether a Traefik is still polling. Traefik keeps one connection for as long as its polls succeed, and polls at a fixed
 * interval. So a closed connection shows its end within seconds, whatever its interval, and a missing poll shows that it hangs.
 * A `key` stands for a connection.
 */
export class SteadyPolls {
  readonly #now: () => number
  readonly #connections = new Map<unknown, Connection>()

  /** @param now monotonic milliseconds */
  constructor(now: () => number) {
    this.#now = now
  }

  /** A poll has come. Returns how many have in a row, up to five. */
  asked(key: unknown): number {
    const askedAt = this.#now()
    const before = this.#connections.get(key)
    const intervalsMs = before ? [...before.intervalsMs, askedAt - before.askedAt].slice(-INTERVALS) : []
    const isComplete = before?.isComplete ?? null
    this.#connections.delete(key)
    this.#connections.set(key, {
      askedAt,
      isAsking: true,
      isClosed: false,
      intervalsMs,
      isComplete,
      dueAt: 0,
    })
    for (const [oldest, { isClosed, dueAt }] of this.#connections)
      if (this.#connections.size > CONNECTIONS_MAX || (isClosed && dueAt < askedAt))
        this.#connections.delete(oldest)
    return intervalsMs.length + 1
  }

  answered(
    key: unknown,
    { bytes, isComplete }: { readonly bytes: number; readonly isComplete: boolean },
  ): void {
    const connection = this.#connections.get(key)
    if (connection === undefined) return
    const { askedAt, intervalsMs } = connection
    const nextAt = askedAt + (intervalsMs.length === 0 ? SECOND_POLL_MS : Math.max(...intervalsMs))
    const dueAt = Math.max(nextAt, this.#now()) + GRACE_MS + bytes * READING_MS_PER_BYTE
    Object.assign(connection, { isAsking: false, isComplete, dueAt })
  }

  /** A poll got no document. Returns whether an earlier one on this connection did, which Traefik then keeps. */
  failed(key: unknown): boolean {
    const hadDocument = (this.#connections.get(key)?.isComplete ?? null) !== null
    this.#connections.delete(key)
    return hadDocument
  }

  /** A connection is closed. Where the agent did that, Traefik opens another for its next poll. */
  closed(key: unknown, isByPoller: boolean): void {
    const connection = this.#connections.get(key)
    if (connection === undefined) return
    const now = this.#now()
    const { isAsking, askedAt, dueAt } = connection
    if (isAsking) connection.dueAt = now + (now - askedAt >= TIMED_OUT_MS ? BACKOFF_MS_MAX : GRACE_MS)
    else if (isByPoller && now - askedAt < IDLE_MS) connection.dueAt = Math.min(dueAt, now + GRACE_MS)
    Object.assign(connection, { isAsking: false, isClosed: true })
  }

  /** Awaits no Traefik whose connection is closed, because it has come back and was refused. */
  forgetClosed(): void {
    for (const [key, { isClosed }] of this.#connections) if (isClosed) this.#connections.delete(key)
  }

  /** What the Traefiks that still poll have got; null if there is none. */
  fetched(): 'complete' | 'partial' | null {
    const now = this.#now()
    const living = [...this.#connections.values()].filter(({ isAsking, dueAt }) => isAsking || now <= dueAt)
    if (living.some(({ isComplete }) => isComplete === true)) return 'complete'
    return living.some(({ isComplete }) => isComplete === false) ? 'partial' : null
  }
}
