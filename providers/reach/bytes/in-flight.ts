import type { Clock } from '../../../runtime/clock.ts'
import { PAYLOAD_BYTES_MAX } from './frames.ts'

const LIMIT_BYTES_MIN = 16 * 1024
const LIMIT_BYTES_MAX = 16 * 1024 * 1024
/** Besides two round trips. It covers an agent that is busy for a moment. */
const SLACK_MS = 30
const FRAME_BYTES_MIN = 2048
/** Short frames cost CPU. On a fast line that lowers the limit, which would shorten them further. */
const FRAMES_PER_LIMIT_MAX = 32
const PINGS_PER_LIMIT = 4

/** A ping that waits for its pong. */
interface Ping {
  readonly atMs: number
  /** All bytes that were sent before it. */
  readonly sent: number
  /** Those of them that were in flight. */
  readonly inFlight: number
}

/**
 * Bounds the data that a carrier has sent and the other end has not yet read. The kernel would take megabytes, which is many
 * seconds of a home's uplink, and every new connection would wait behind them. A pong confirms all that went before its ping, and
 * the limit follows what the line delivers in two round trips.
 */
export class InFlight {
  readonly #clock: Pick<Clock, 'now'>
  readonly #pings: Ping[] = []
  #limit = 2 * LIMIT_BYTES_MIN
  #sent = 0
  #confirmed = 0
  #roundTripMs = Infinity

  constructor(clock: Pick<Clock, 'now'>) {
    this.#clock = clock
  }

  get hasRoom(): boolean {
    return this.#sent - this.#confirmed < this.#limit
  }

  /** The most data in one frame, which is less the slower the line is and the more streams wait for a turn. */
  frameBytes(waiting: number): number {
    const share = Math.ceil(this.#limit / Math.min(FRAMES_PER_LIMIT_MAX, PINGS_PER_LIMIT + waiting))
    return Math.min(PAYLOAD_BYTES_MAX, Math.max(FRAME_BYTES_MIN, share))
  }

  /** True if the carrier has to ping now, or it could wait for room for ever. */
  get needsPing(): boolean {
    return this.#sent - (this.#pings.at(-1)?.sent ?? this.#confirmed) >= this.#limit / PINGS_PER_LIMIT
  }

  count(bytes: number): void {
    this.#sent += bytes
  }

  /** Call it for every ping, since pongs answer them in order. */
  pinged(): void {
    this.#pings.push({ atMs: this.#clock.now(), sent: this.#sent, inFlight: this.#sent - this.#confirmed })
  }

  ponged(): void {
    const ping = this.#pings.shift()
    if (ping === undefined) return
    this.#confirmed = ping.sent
    const tookMs = Math.max(1, this.#clock.now() - ping.atMs)
    // A delay that stays at the lowest limit is not of our making: the route has changed, or others fill the queue of a router.
    const isNotOurs = this.#limit === LIMIT_BYTES_MIN && ping.inFlight <= 2 * LIMIT_BYTES_MIN
    this.#roundTripMs = isNotOurs ? tookMs : Math.min(this.#roundTripMs, tookMs)
    const allowedMs = 2 * this.#roundTripMs + SLACK_MS
    const fitting = (ping.inFlight * allowedMs) / tookMs
    // A quick answer to few bytes does not show that more would be slow.
    const limit = tookMs > allowedMs ? Math.min(this.#limit, fitting) : Math.max(this.#limit, fitting)
    this.#limit = Math.min(LIMIT_BYTES_MAX, Math.max(LIMIT_BYTES_MIN, limit))
  }
}
