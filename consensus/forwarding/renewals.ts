import { randomUUID } from 'node:crypto'
import type { RenewOptions, Session } from '../client.ts'
import { noLeader } from '../errors.ts'
import { STANDING_MS } from '../expiry/standing-renewals.ts'
import { callRpc, type RpcRequest, type RpcResponses } from '../transport/rpc.ts'
import type { Transport } from '../transport/transport.ts'
import type { Deadline, Deadlines } from './deadline.ts'
import type { LeaderCalls } from './leader-calls.ts'
import type { LocalReplica } from './local-copy.ts'

type Request = Extract<RpcRequest, { op: 'renew' }>
type Answer = Exclude<RpcResponses['renew'], 'standing' | null>

/** An unanswered renewal is relayed this often. TCP repeats a lost segment after 200 ms at the earliest. */
const RELAY_EVERY_MS = 150
const HURRY_EVERY_MS = 50
/**
 * A node that has not heard a leader for this long gets no help. Its copy of the state stands still, so it would keep its locks
 * without ever learning that it should give them up.
 */
const SILENCE_MS_MAX = 4000
/** A node that has had no heartbeat for this long renews its session itself. */
const HEARTBEAT_MS_MAX = 1000

interface RenewalsCollaborators {
  readonly replica: LocalReplica
  readonly leader: LeaderCalls
  readonly deadlines: Deadlines
  readonly transport: Transport
  /** Waits until this node has applied an index. */
  readonly applied: (index: number, deadline: Deadline) => Promise<void>
}

/** Renews sessions: asks the leader, and answers other nodes. */
export class Renewals {
  readonly #with: RenewalsCollaborators
  #relays = 0
  /** The session that the leader renews with each answer to a heartbeat, until a time on the monotonic clock. */
  #standing: { readonly session: string; readonly until: number } | null = null
  #stopWatching = (): void => {}

  constructor(collaborators: RenewalsCollaborators) {
    this.#with = collaborators
  }

  /** `ConsensusClient.renewSession`. */
  async renew(id: string, options: RenewOptions = {}): Promise<Session | null> {
    const { unconfirmed = false, relayed = false, hurriesElection = false, onGranted, forMs } = options
    if (this.#standing?.session === id) {
      const { replica, deadlines } = this.#with
      const session = replica.state.session(id)
      const stands = deadlines.clock.now() < this.#standing.until && replica.lastContactMs < HEARTBEAT_MS_MAX
      if (unconfirmed && stands && session !== undefined) return session
      this.#endStanding()
    }
    const request: Request = {
      op: 'renew',
      session: id,
      unconfirmed,
      ...(onGranted && { receipt: true }),
      ...(forMs !== undefined && { forMs }),
      ...(unconfirmed && { standing: true }),
    }
    const answer = await (relayed || hurriesElection
      ? this.#askUrgently(request, options)
      : this.#ask(request, this.#with.deadlines.begin(options)))
    const { receipt } = answer
    if (receipt !== undefined) onGranted?.((leftMs) => this.#shorten(id, receipt, leftMs))
    return answer.session
  }

  /** Answers another node. One that does not lead passes the request on, if it is asked to. @throws ConsensusError */
  async answer(request: Request): Promise<RpcResponses['renew']> {
    const { replica, leader, deadlines } = this.#with
    if (request.relay === true && !replica.isLeader)
      return leader.call(replica.leader, { ...request, relay: false }, deadlines.begin()).catch(() => {
        throw noLeader()
      })
    if (request.unconfirmed === true && this.#prolongHere(request.session)) return null
    return this.#renewHere(request)
  }

  async #ask(request: Request, deadline: Deadline): Promise<Answer> {
    const { replica, leader: calls, applied } = this.#with
    for (;;) {
      const leader = await calls.find(deadline, false)
      try {
        const known = { session: replica.state.session(request.session) ?? null, index: 0 }
        const unconfirmed = request.unconfirmed === true && known.session !== null
        if (unconfirmed && this.#prolongHere(request.session)) return known
        if (leader === replica.id) return await deadline.race(this.#renewHere(request), noLeader)
        const sentAt = this.#with.deadlines.clock.now()
        const answer = (await calls.call(leader, { ...request, unconfirmed }, deadline)) ?? known
        if (answer === 'standing') {
          if (replica.leader === leader) this.#beginStanding(request.session, sentAt)
          return known
        }
        // Only a state at least as new as the leader's may say "no such session".
        if (answer.session === null) await applied(answer.index, deadline)
        return answer
      } catch (error) {
        await calls.pause(deadline, error)
      }
    }
  }

  /** Any change of the leader or the members ends it: a new leader knows nothing of it, and a former voter is asked less often. */
  #beginStanding(session: string, sentAt: number): void {
    this.#endStanding()
    this.#standing = { session, until: sentAt + STANDING_MS - HEARTBEAT_MS_MAX }
    this.#stopWatching = this.#with.replica.onStatus(() => this.#endStanding())
  }

  #endStanding(): void {
    this.#standing = null
    this.#stopWatching()
  }

  /** `#ask`, and for as long as there is no answer, what the options allow besides. */
  async #askUrgently(request: Request, options: RenewOptions): Promise<Answer> {
    const { replica, deadlines } = this.#with
    const over = new AbortController()
    const signal = options.signal ? AbortSignal.any([over.signal, options.signal]) : over.signal
    const deadline = deadlines.begin({ ...options, signal })
    const { promise: relayed, resolve } = Promise.withResolvers<Answer>()
    const every = (ms: number, help: () => void) =>
      setInterval(() => replica.lastContactMs < SILENCE_MS_MAX && help(), ms)
    const timers = [
      options.relayed ? every(RELAY_EVERY_MS, () => this.#relay(request, deadline, resolve)) : undefined,
      options.hurriesElection ? every(HURRY_EVERY_MS, () => replica.hurryElection()) : undefined,
    ]
    try {
      return await Promise.race([this.#ask(request, deadline), relayed])
    } finally {
      for (const timer of timers) clearInterval(timer)
      over.abort()
    }
  }

  /** Sends a renewal by way of the next voter. Only a granted one counts: refusals are left to the direct call. */
  #relay(request: Request, deadline: Deadline, granted: (answer: Answer) => void): void {
    const { replica, transport } = this.#with
    const { peers } = replica.status()
    const ways = peers.filter(
      ({ id, voter, leader, connected }) => voter && connected && !leader && id !== replica.id,
    )
    const way = ways[this.#relays++ % ways.length]
    if (way === undefined || replica.isLeader) return
    const options = { ...deadline.rest, timeoutMs: Math.max(1, deadline.leftMs) }
    callRpc(transport, way.id, { ...request, relay: true }, options).then(
      (answer) => answer !== 'standing' && answer?.session && granted(answer),
      () => {},
    )
  }

  /** If this gets lost, the session only keeps its full time. */
  #shorten(session: string, receipt: string, leftMs: number): void {
    const { replica, leader, deadlines } = this.#with
    if (replica.isLeader) replica.shorten(session, receipt, leftMs)
    else
      leader
        .call(replica.leader, { op: 'shorten', session, receipt, leftMs }, deadlines.begin())
        .catch(() => {})
  }

  /**
   * Renews a session on this node, the leader. A quorum must first confirm that it still leads, or the renewal would be
   * void.
   */
  async #renewHere({ session: id, receipt: wantsReceipt, forMs }: Request): Promise<Answer> {
    const { replica } = this.#with
    const index = await replica.confirmRead(false)
    await replica.waitApplied(index).promise
    const receipt = wantsReceipt === true ? randomUUID() : undefined
    const session = replica.renew(id, receipt, typeof forMs === 'number' && forMs > 0 ? forMs : undefined)
    return { session, index: replica.state.appliedIndex, ...(session && receipt && { receipt }) }
  }

  /** Renews a session without asking a quorum. False if this node does not lead or does not know it. @throws ConsensusError */
  #prolongHere(id: string): boolean {
    const { replica } = this.#with
    return replica.isLeader && replica.renew(id) !== null
  }
}
