/** When a silent connection is probed and given up. */
interface KeepAliveOptions {
  /** A connection that has been silent this long is pinged. */
  readonly intervalMs: number
  /** The first ping after a sign of life waits this many intervals. Default 1. */
  readonly patience?: () => number
  /** After this many unanswered pings in a row the connection is dead. */
  readonly unansweredMax: number
}

/**
 * Decides when to ping the other end of a connection and when to give it up. It counts unanswered pings, not
 * milliseconds: a process that was stopped for an hour must not take all its connections for dead.
 */
export class KeepAlive {
  readonly #options: KeepAliveOptions
  #lastMs: number
  #unanswered = 0

  constructor(options: KeepAliveOptions, nowMs: number) {
    this.#options = options
    this.#lastMs = nowMs
  }

  /** Something arrived from the other end. */
  heard(nowMs: number): void {
    this.#lastMs = nowMs
    this.#unanswered = 0
  }

  /** What to do now. Returns `ping` once per interval, and `dead` on every call once the connection is dead. */
  check(nowMs: number): 'nothing' | 'ping' | 'dead' {
    const { intervalMs, patience } = this.#options
    const intervals = this.#unanswered === 0 ? (patience?.() ?? 1) : 1
    if (nowMs - this.#lastMs < intervals * intervalMs) return 'nothing'
    if (this.#unanswered >= this.#options.unansweredMax) return 'dead'
    this.#lastMs = nowMs
    this.#unanswered += 1
    return 'ping'
  }
}

const UNANSWERED_MAX = 3
/**
 * The membership probes one peer a second, so with many peers each connection is silent for longer. Pings would then be most of
 * what a node sends. So a connection may be silent for one interval for each so many peers, up to a maximum.
 */
const PATIENCE = { peers: 8, max: 4 }

/** One {@link KeepAlive} for each connection. Its streams share it, because a frame on any of them shows that the peer lives. */
export class KeepAlives {
  readonly #options: KeepAliveOptions
  readonly #now: () => number
  readonly #byConnection = new WeakMap<object, KeepAlive>()

  /** `peers`: how many this node talks to. */
  constructor(intervalMs: number, now: () => number, peers: () => number) {
    const patience = (): number => Math.min(PATIENCE.max, Math.max(1, peers() / PATIENCE.peers))
    this.#options = { intervalMs, patience, unansweredMax: UNANSWERED_MAX }
    this.#now = now
  }

  of(connection: object): KeepAlive {
    const keepAlive = this.#byConnection.get(connection) ?? new KeepAlive(this.#options, this.#now())
    this.#byConnection.set(connection, keepAlive)
    return keepAlive
  }
}
