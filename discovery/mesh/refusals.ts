import type { Logger } from 'pino'
import { MeshError, type MeshErrorCode } from './errors.ts'
import { LineLimiter } from './line-limiter.ts'
import type { MeshMetrics, RefusalReason } from './metrics.ts'

const LINE_INTERVAL_MS = 60_000
const LINE_KEYS_MAX = 1_000
const OUTBOUND_REMEMBERED_MAX = 256
/** Agents dial a lost member about every twenty seconds. */
const STRANGER_KEPT_MS = 60_000
const STRANGERS_MAX = 16

/** A refused peer, as reported to the operator. */
interface Refusal {
  /** The connection, so that its end is not counted as a second refusal. */
  readonly connection: object
  readonly reason: RefusalReason
  readonly direction: 'inbound' | 'outbound'
  /** IP address of the peer. The rate of log lines is limited per host. */
  readonly host: string
  /** host:port of the peer. */
  readonly address: string
  /** What is wrong with the peer: the part after the colon. */
  readonly text: string
  /** An error to log instead of the refusal, once a minute for each key. */
  readonly line?: { readonly key: string; readonly sentence: string }
}

const CODES: Readonly<Partial<Record<RefusalReason, MeshErrorCode>>> = {
  wrong_key: 'MSH_WRONG_KEY',
  refused_us: 'MSH_WRONG_KEY',
  wrong_cluster: 'MSH_WRONG_CLUSTER',
  full: 'MSH_FULL',
  revoked: 'MSH_REVOKED',
  identity_in_use: 'MSH_IDENTITY_IN_USE',
}

/** Counts refused peers, logs them once a minute per host and reason, and keeps the reason for the caller that dialled. */
export class Refusals {
  readonly #log: Logger
  readonly #metrics: MeshMetrics
  readonly #lines: LineLimiter
  readonly #outbound = new Map<string, MeshError>()
  readonly #judged = new WeakSet<object>()
  /** When each host in `strangers` last dialled, the latest last. */
  readonly #strangers = new Map<string, number>()
  readonly #now: () => number

  constructor(collaborators: {
    readonly log: Logger
    readonly metrics: MeshMetrics
    readonly now: () => number
  }) {
    this.#log = collaborators.log
    this.#now = collaborators.now
    this.#metrics = collaborators.metrics
    this.#lines = new LineLimiter({ intervalMs: LINE_INTERVAL_MS, keysMax: LINE_KEYS_MAX }, collaborators)
  }

  /** Records a refusal and returns the error to end the connection with. */
  refuse(refusal: Refusal): MeshError {
    const { reason, direction, host, address, text } = refusal
    const error = new MeshError(CODES[reason] ?? 'MSH_PROTOCOL', `refused peer at ${address}: ${text}`)
    this.#judged.add(refusal.connection)
    this.#metrics.refused.inc({ reason })
    if (direction === 'outbound') {
      if (this.#outbound.size >= OUTBOUND_REMEMBERED_MAX) this.#outbound.clear()
      this.#outbound.set(address, error)
    }
    const fields = { reason, direction, peer_address: address }
    if (refusal.line !== undefined) {
      const { key, sentence } = refusal.line
      if (this.#lines.allow(`${key} ${reason}`)) this.#log.error(fields, sentence)
      else this.#log.debug(fields, sentence)
      return error
    }
    if (!this.#lines.allow(`${host} ${reason}`)) this.#log.debug(fields, error.message)
    else if (error.code === 'MSH_PROTOCOL' && reason !== 'version') this.#log.info(fields, error.message)
    else this.#log.warn(fields, error.message)
    return error
  }

  /** Notes that an agent at this IP address has dialled as a member, and has looked for another node or another cluster. */
  noteStranger(host: string): void {
    this.#strangers.delete(host)
    this.#strangers.set(host, this.#now())
    const [oldest = ''] = this.#strangers.keys()
    if (this.#strangers.size > STRANGERS_MAX) this.#strangers.delete(oldest)
  }

  /** Returns the IP addresses that were noted in the last minute. */
  strangers(): readonly string[] {
    const sinceMs = this.#now() - STRANGER_KEPT_MS
    return [...this.#strangers].flatMap(([host, atMs]) => (atMs > sinceMs ? host : [])).sort()
  }

  /** The end of this connection is no refusal: a guest has got what it came for. */
  excuse(connection: object): void {
    this.#judged.add(connection)
  }

  /** Counts a connection that ended before its proof, for example a port scan, a health probe or a lost packet. */
  unfinished(connection: object, address: string): void {
    if (this.#judged.has(connection)) return
    this.#metrics.refused.inc({ reason: 'handshake' })
    this.#log.debug({ peer_address: address }, 'a connection to the mesh port ended before its handshake')
  }

  /** Counts a connection that was cut because its host has too many unfinished ones. */
  tooMany(host: string): void {
    this.#metrics.refused.inc({ reason: 'too_many' })
    if (this.#lines.allow(`${host} too_many`)) {
      this.#log.info(
        { host },
        `${host} opens more connections to the mesh port than it finishes, some are cut`,
      )
    }
  }

  /** Returns the refusal that ended an outbound connection to this address, and forgets it. */
  take(address: string): MeshError | undefined {
    const error = this.#outbound.get(address)
    this.#outbound.delete(address)
    return error
  }
}
