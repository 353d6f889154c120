import type { Connection, Libp2p, Stream } from '@libp2p/interface'
import { byteStream } from '@libp2p/utils'
import type { Logger } from 'pino'
import { asError } from '../../../runtime/errors.ts'
import type { MeshMetrics } from '../metrics.ts'
import type { PeerId } from '../types.ts'
import type { Connections } from './connections.ts'

interface DuplicateConnectionsCollaborators {
  readonly host: Pick<Libp2p, 'handle'>
  readonly connections: Connections
  /** Moves the streams of surplus connections to `kept` without losing anything. Called repeatedly until the others are empty. */
  readonly move: (peer: PeerId, kept: Connection, surplus: readonly Connection[]) => void
  /** A connection to the peer has died unnoticed before `kept` was made. */
  readonly replaced?: (peer: PeerId, kept: Connection) => void
  readonly metrics: MeshMetrics
  readonly log: Logger
}

/** A question this end has asked and that is not answered yet. */
interface Question {
  /** This end has meanwhile agreed to a question of the other end. */
  overruled: boolean
}

/** A surplus connection that is being emptied. */
interface Leaving {
  /** This end has asked, so it closes the connection. The other end waits, and asks itself if nothing happens. */
  readonly mine: boolean
  wasEmpty: boolean
  askedAt: number
}

const PROTOCOL = '/constellation/settle/1'
const KEEP_THIS = 1
const YES = 1
const NO = 0
/** Peers asked at the same time. */
const ASKED_AT_ONCE_MAX = 16
const ANSWER_TIMEOUT_MS = 3_000
const STREAMS_PER_CONNECTION_MAX = 8
/** The end with the smaller id asks first. The other one follows only if the duplicates remain: perhaps the first sees none. */
const FIRST_MS = 100
const SECOND_MS = 500
const SWEEP_MS = 100
/** Pause after no connection has given an answer. */
const NOBODY_ANSWERS_MS = 30_000
/** A connection this old that the other end does not have is dead. A younger one may not have opened there yet. */
const APPEARED_MS = 1_000
/** If a surplus connection is still in use after this long, this end asks again: the other end may have lost it. */
const ASK_AGAIN_MS = 2_000

/**
 * Makes two nodes with several connections agree on one. One end asks on the newest connection, "do we keep this one?". An
 * answer proves that the connection works. When the other end agrees, both stop opening streams on the others and move the
 * open ones; the end that asked closes the others when they are empty.
 *
 * The end with the smaller id decides: it agrees only to the connection it would keep itself, and not while its own question
 * is open. So the two never agree on different connections. If only one node sees a second connection, an old one that is
 * dead, that node asks whatever its id, and learns that the other end has only one. (`IdentityGuard` has already ended the
 * old connections of a peer that restarted.)
 */
export class DuplicateConnections {
  readonly #self: PeerId
  readonly #with: DuplicateConnectionsCollaborators
  /** When to ask each peer with several connections, in ms of the monotonic clock. */
  readonly #due = new Map<PeerId, number>()
  readonly #asking = new Map<PeerId, Question>()
  /** Surplus connections that are being emptied. */
  readonly #leaving = new Map<Connection, Leaving>()
  /** Connections this end has closed and counted. They stay open until their buffers are written. */
  readonly #ended = new WeakSet<Connection>()
  /** Connections on which a question was not answered. */
  readonly #silent = new WeakSet<Connection>()
  #timer: NodeJS.Timeout | undefined
  #stopped = false

  constructor(options: { readonly self: PeerId }, collaborators: DuplicateConnectionsCollaborators) {
    this.#self = options.self
    this.#with = collaborators
  }

  /** Registers the protocol that answers the questions of peers. Called before the host listens. */
  async serve(): Promise<void> {
    await this.#with.host.handle(
      PROTOCOL,
      (stream, connection) => {
        this.#answer(stream, connection).catch((error: unknown) => {
          this.#with.log.debug({ err: error }, 'a question about connections was not answered')
          stream.abort(asError(error))
        })
      },
      { maxInboundStreams: STREAMS_PER_CONNECTION_MAX, maxOutboundStreams: STREAMS_PER_CONNECTION_MAX },
    )
  }

  stop(): void {
    this.#stopped = true
    clearTimeout(this.#timer)
  }

  /** A connection was opened. */
  opened(connection: Connection): void {
    const peer = connection.remotePeer.toString()
    if (this.#with.connections.unsettled(peer).length > 1) this.#arm()
  }

  #arm(): void {
    if (this.#timer !== undefined || this.#stopped) return
    this.#timer = setTimeout(() => {
      this.#timer = undefined
      this.#sweep()
    }, FIRST_MS)
  }

  /** Checks every peer with several connections, and repeats while there is one. */
  #sweep(): void {
    const { connections } = this.#with
    const now = performance.now()
    let isAny = false
    for (const peer of connections.connected()) {
      const several = connections.unsettled(peer).length > 1
      const surplus = connections.surplus(peer)
      if (!several && surplus.length === 0) continue
      isAny = true
      if (several) this.#askWhenDue(peer, now)
      const kept = connections.current(peer)
      if (kept !== undefined && surplus.length > 0) this.#empty(peer, kept, surplus, now)
    }
    for (const connection of this.#leaving.keys())
      if (connection.status !== 'open') this.#leaving.delete(connection)
    for (const peer of this.#due.keys()) if (connections.unsettled(peer).length < 2) this.#due.delete(peer)
    if (!isAny || this.#timer !== undefined || this.#stopped) return
    this.#timer = setTimeout(() => {
      this.#timer = undefined
      this.#sweep()
    }, SWEEP_MS)
  }

  #askWhenDue(peer: PeerId, now: number): void {
    const due = this.#due.get(peer) ?? now + (this.#self < peer ? 0 : SECOND_MS)
    this.#due.set(peer, due)
    if (due > now || this.#asking.has(peer) || this.#asking.size >= ASKED_AT_ONCE_MAX) return
    const kept = this.#choice(peer)
    if (kept === undefined) return
    this.#due.set(peer, now + (this.#silent.has(kept) ? NOBODY_ANSWERS_MS : SECOND_MS))
    this.#ask(peer, kept)
  }

  /** The connection this end would keep: the first of `unsettled` on which no question went unanswered. */
  #choice(peer: PeerId): Connection | undefined {
    const unsettled = this.#with.connections.unsettled(peer)
    return unsettled.find((connection) => !this.#silent.has(connection)) ?? unsettled[0]
  }

  #ask(peer: PeerId, kept: Connection): void {
    const { connections, log } = this.#with
    const others = [...connections.unsettled(peer), ...connections.surplus(peer)].filter(
      ({ id }) => id !== kept.id,
    )
    const question: Question = { overruled: false }
    this.#asking.set(peer, question)
    askToKeep(kept)
      .then((answer) => {
        // If this end has meanwhile agreed to another connection, that agreement counts.
        if (answer !== undefined && !question.overruled) this.#settled(peer, kept, others, answer.others)
      })
      .catch((error: unknown) => {
        this.#silent.add(kept)
        log.debug({ peer, err: error }, 'which connection is kept was not agreed on')
      })
      .finally(() => this.#asking.delete(peer))
  }

  #settled(peer: PeerId, kept: Connection, others: readonly Connection[], theirOthers: number): void {
    const { connections, log, metrics } = this.#with
    connections.settle(kept, others)
    this.#leaving.delete(kept)
    for (const connection of others) {
      // Those closed while the question was open are already counted.
      if (this.#ended.has(connection) || connection.status !== 'open') continue
      if (theirOthers === 0 && connections.ageMs(connection) >= APPEARED_MS) {
        metrics.settled.inc()
        this.#ended.add(connection)
        log.debug({ peer }, 'a connection that the other end does not have is dead')
        connection.abort(new Error('the other end does not have this connection'))
        this.#with.replaced?.(peer, kept)
      } else {
        this.#leaving.set(connection, { mine: true, wasEmpty: false, askedAt: performance.now() })
      }
    }
    this.#arm()
    const surplus = connections.surplus(peer)
    if (surplus.length > 0) this.#with.move(peer, kept, surplus)
  }

  #empty(peer: PeerId, kept: Connection, surplus: readonly Connection[], now: number): void {
    const { connections, log, metrics, move } = this.#with
    move(peer, kept, surplus)
    for (const connection of surplus) {
      const state = this.#leaving.get(connection)
      if (state === undefined) continue
      const isEmpty = connection.streams.length === 0
      if (state.mine && isEmpty && state.wasEmpty) {
        this.#leaving.delete(connection)
        metrics.settled.inc()
        this.#ended.add(connection)
        connections
          .close([connection])
          .catch((error: unknown) => log.debug({ peer, err: error }, 'a connection could not be closed'))
      } else if (now - state.askedAt >= ASK_AGAIN_MS && !this.#asking.has(peer)) {
        // This takes long: the other end may have lost the connection.
        state.askedAt = now
        this.#ask(peer, kept)
      }
      state.wasEmpty = isEmpty
    }
  }

  async #answer(stream: Stream, connection: Connection): Promise<void> {
    const signal = AbortSignal.timeout(ANSWER_TIMEOUT_MS)
    const wire = byteStream(stream)
    const question = (await wire.read({ bytes: 1, signal })).subarray()
    const answer = question[0] === KEEP_THIS ? this.#agree(connection) : undefined
    await wire.write(answer === undefined ? Uint8Array.of(NO, 0) : Uint8Array.of(YES, answer), { signal })
    await stream.close({ signal })
  }

  /** Agrees to keep this connection and returns how many others there were; undefined if it does not agree. */
  #agree(connection: Connection): number | undefined {
    const { connections, move } = this.#with
    const peer = connection.remotePeer.toString()
    const all = [...connections.unsettled(peer), ...connections.surplus(peer)]
    if (!all.some(({ id }) => id === connection.id)) return undefined
    if (this.#self < peer && (this.#asking.has(peer) || this.#choice(peer)?.id !== connection.id)) {
      this.#arm()
      return undefined
    }
    // Includes those this end has agreed to close: the other end may still use them and would take them for dead.
    const others = connections.others(connection)
    const question = this.#asking.get(peer)
    if (question !== undefined) question.overruled = true
    connections.settle(connection, others)
    for (const other of others) {
      this.#leaving.set(other, { mine: false, wasEmpty: false, askedAt: performance.now() })
    }
    this.#leaving.delete(connection)
    if (others.length > 0) {
      move(peer, connection, connections.surplus(peer))
      this.#arm()
    }
    return Math.min(others.length, 255)
  }
}

/** Asks on a connection whether to keep it. Returns how many others the other end had; undefined if it refuses. */
async function askToKeep(connection: Connection): Promise<{ readonly others: number } | undefined> {
  const signal = AbortSignal.timeout(ANSWER_TIMEOUT_MS)
  const stream = await connection.newStream(PROTOCOL, { signal })
  try {
    const wire = byteStream(stream)
    await wire.write(Uint8Array.of(KEEP_THIS), { signal })
    const answer = (await wire.read({ bytes: 2, signal })).subarray()
    // The answer counts, however the stream ends.
    stream.close({ signal }).catch((error: unknown) => stream.abort(error as Error))
    return answer[0] === YES ? { others: answer[1] ?? 0 } : undefined
  } catch (error) {
    stream.abort(asError(error))
    throw error
  }
}
