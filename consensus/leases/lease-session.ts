import { randomUUID } from 'node:crypto'
import type { Logger } from 'pino'
import type { Clock } from '../../runtime/clock.ts'
import type { CallOptions, ConsensusClient, RenewOptions } from '../client.ts'
import type { SessionBehavior } from '../state/types.ts'

/** Settings of a session that holds leases. */
interface LeaseSessionOptions {
  /** Name of the node that the session belongs to. */
  readonly node: string
  readonly name: string
  /** The session ends after this time unless it is renewed. */
  readonly ttlMs: number
  /** Time between renewals. Default: a third of the TTL. */
  readonly renewMs?: number
  /** What a renewal does while it has no answer, if the session holds something. */
  readonly urgency?: Pick<RenewOptions, 'relayed' | 'hurriesElection'>
  /** The holder may call `endIn`. Default false. */
  readonly endsEarly?: boolean
  /** How long before its end the session stops being valid here. Default: a fifth of the TTL. */
  readonly safetyMs?: number
  /** What happens to the keys it holds when it ends. */
  readonly behavior: SessionBehavior
  /** How long nobody may lock the keys it held after it has ended. */
  readonly lockDelayMs: number
  /**
   * Go on with the session of this name and node that an earlier run of this agent left behind, if it is still alive.
   * No other node may use the name. Default false.
   */
  readonly adopt?: boolean
}

/**
 * The holder stops this fraction of the TTL early. It covers clock drift within one TTL, and work that is under way.
 */
const SAFETY_FRACTION = 0.2
/** Renewals per TTL, so that two lost ones in a row do no harm. */
const RENEWALS_PER_TTL = 3

/**
 * A session that one node keeps alive. The node counts the TTL from when it *sent* a renewal, on its own monotonic
 * clock. The leader counts from when it confirmed the renewal, which is later. So the session becomes invalid here
 * before it can end anywhere else.
 */
export class LeaseSession {
  #options: LeaseSessionOptions
  readonly #client: ConsensusClient
  readonly #clock: Clock
  readonly #log: Logger
  #id: string | null = null
  #validUntil = Number.NEGATIVE_INFINITY
  #validUntilWall = Number.NEGATIVE_INFINITY
  #renewAt = 0
  #adopts: boolean
  /** The last renewal asked no quorum, so it did not add to `validForMs`. */
  #unconfirmed = false
  /** Gives the rest of the last renewal back; null if that is not possible. */
  #giveBack: ((leftMs: number) => void) | null = null

  constructor(
    options: LeaseSessionOptions,
    collaborators: { client: ConsensusClient; clock: Clock; log: Logger },
  ) {
    this.#options = options
    this.#client = collaborators.client
    this.#clock = collaborators.clock
    this.#log = collaborators.log
    this.#adopts = options.adopt ?? false
  }

  /** Lowers the TTL to at most `ttlMs`. Call it before the session is created. */
  shorten(ttlMs: number): void {
    this.#options = { ...this.#options, ttlMs: Math.min(ttlMs, this.#options.ttlMs) }
  }

  /** Renews every `renewMs`, also through other nodes if the leader does not answer. */
  renewUrgently(renewMs: number): void {
    this.#options = { ...this.#options, renewMs, urgency: { relayed: true } }
  }

  /** Null before the session is created, and after it was lost. */
  get id(): string | null {
    return this.#id
  }

  /** Milliseconds until the next renewal is due; 0 = now. */
  get renewInMs(): number {
    return Math.max(0, this.#renewAt - this.#clock.now())
  }

  /** Milliseconds for which the session surely lives, even if no renewal succeeds; 0 if it may have ended. */
  get validForMs(): number {
    // The monotonic clock stops while the machine sleeps; the wall clock goes on, but may be set back. The smaller rest
    // counts.
    const leftMs = Math.min(this.#validUntil - this.#clock.now(), this.#validUntilWall - this.#clock.wall())
    return Math.max(0, leftMs)
  }

  /** Options for calls of the holder: none may take so long that the next renewal comes too late. */
  callOptions(signal: AbortSignal): CallOptions {
    return { signal, timeoutMs: this.#options.ttlMs / RENEWALS_PER_TTL }
  }

  /**
   * Creates the session, or renews it if that is due. False if it turned out to have ended. `isSpare`: the session holds
   * nothing, so the leader need not ask a quorum. It then stays alive, but is valid here again only after `confirm`.
   * @throws ConsensusError
   */
  async keep(signal: AbortSignal, isSpare = false): Promise<boolean> {
    if (this.#adopts) await this.#adopt(signal)
    if (this.#id === null) await this.#create(signal)
    else if (this.renewInMs === 0) return this.#renew(this.#id, this.callOptions(signal), isSpare)
    return isSpare || this.confirm(signal)
  }

  /** Makes a spare session valid here. False if there is none, or it turned out to have ended. @throws ConsensusError */
  async confirm(signal: AbortSignal): Promise<boolean> {
    if (this.#id === null) return false
    return !this.#unconfirmed || this.#renew(this.#id, this.callOptions(signal), false)
  }

  /** Renews the session now, if there is one, for only `forMs` of its TTL. @throws ConsensusError */
  async renewFor(forMs: number, timeoutMs: number): Promise<void> {
    if (this.#id !== null) await this.#renew(this.#id, { forMs, timeoutMs }, false)
  }

  /** Has the next `keep` renew the session. */
  makeDue(): void {
    this.#renewAt = 0
  }

  /**
   * This node needs the session for only `leftMs` more, until its next renewal. It stops counting on the rest before the leader
   * hears of that.
   */
  endIn(leftMs: number): void {
    const giveBack = this.#giveBack
    if (giveBack === null || leftMs >= this.validForMs) return
    this.#giveBack = null
    this.#validUntil = this.#clock.now() + leftMs
    this.#validUntilWall = this.#clock.wall() + leftMs
    giveBack(leftMs)
  }

  /** Stops using the session. In the log it ends when its TTL is over. */
  forget(): void {
    this.#id = null
    this.#giveBack = null
    this.#validUntil = Number.NEGATIVE_INFINITY
    this.#validUntilWall = Number.NEGATIVE_INFINITY
    this.#renewAt = 0
  }

  /** Ends the session in the log. Never rejects. */
  async end(): Promise<void> {
    const id = this.#id
    this.forget()
    if (id === null) return
    try {
      await this.#client.propose({ type: 'session.destroy', id }, { timeoutMs: 2000 })
    } catch (error) {
      this.#log.warn({ err: error }, 'the leases could not be given back; they end with their session')
    }
  }

  async #adopt(signal: AbortSignal): Promise<void> {
    const { view } = await this.#client.read('default', this.callOptions(signal))
    const { node, name } = this.#options
    const left = view.sessions().find((session) => session.node === node && session.name === name)
    const sentAt = this.#now()
    const found =
      left === undefined ? null : await this.#client.renewSession(left.id, this.callOptions(signal))
    this.#adopts = false
    if (found === null) return
    this.#id = found.id
    this.#renewed(sentAt)
    this.#log.info({ session: found.id }, 'going on with the lease session of the run before')
  }

  async #create(signal: AbortSignal): Promise<void> {
    const { node, name, ttlMs, behavior, lockDelayMs } = this.#options
    const id = randomUUID()
    const sentAt = this.#now()
    const result = await this.#client.propose(
      {
        type: 'session.create',
        session: {
          id,
          name,
          node,
          behavior,
          lockDelayMs,
          ttl: `${ttlMs / 1000}s`,
          expiresAfterMs: ttlMs,
          // No serfHealth: a verdict of the failure detector must not free a lease before its holder has surely stopped.
          nodeChecks: [],
          serviceChecks: null,
        },
      },
      this.callOptions(signal),
    )
    if (!result.ok) throw new Error(result.error ?? 'the session was refused')
    this.#id = id
    this.#renewed(sentAt)
  }

  async #renew(id: string, options: RenewOptions, unconfirmed: boolean): Promise<boolean> {
    const sentAt = this.#now()
    const { urgency, endsEarly } = this.#options
    const onGranted = (giveBack: (leftMs: number) => void): void => {
      this.#giveBack = giveBack
    }
    this.#giveBack = null
    const session = await this.#client.renewSession(id, {
      ...options,
      ...(unconfirmed ? { unconfirmed } : urgency),
      ...(endsEarly && { onGranted }),
    })
    if (session !== null) {
      this.#renewed(sentAt, unconfirmed, options.forMs)
      return true
    }
    this.#log.warn('the lease session of this node expired; starting a new one')
    this.forget()
    return false
  }

  #now(): { readonly now: number; readonly wall: number } {
    return { now: this.#clock.now(), wall: this.#clock.wall() }
  }

  #renewed(
    sentAt: { readonly now: number; readonly wall: number },
    unconfirmed = false,
    forMs = Number.POSITIVE_INFINITY,
  ): void {
    const { ttlMs, safetyMs = ttlMs * SAFETY_FRACTION, renewMs = ttlMs / RENEWALS_PER_TTL } = this.#options
    this.#renewAt = sentAt.now + renewMs
    this.#unconfirmed = unconfirmed
    if (unconfirmed) return
    const validMs = Math.min(ttlMs, forMs) - safetyMs
    this.#validUntil = sentAt.now + validMs
    this.#validUntilWall = sentAt.wall + validMs
  }
}
