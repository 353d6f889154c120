import type { Logger } from 'pino'
import type { Clock } from '../../runtime/clock.ts'
import { Loop } from '../../runtime/loop.ts'
import type { FeedMetrics } from '../metrics/feed-metrics.ts'
import type { Watchers } from '../replica/watchers.ts'
import { CodecError } from '../state/codec.ts'
import { StateMachine } from '../state/state-machine.ts'
import { callRpc } from '../transport/rpc.ts'
import type { Transport } from '../transport/transport.ts'
import { FeedCopy, recordsOf } from './feed-copy.ts'
import {
  type CheckedAnswer,
  checkAnswer,
  type FeedMembers,
  type FollowAnswer,
  type FollowRequest,
  type FollowSnapshot,
} from './feed-messages.ts'
import { Feeders } from './feeders.ts'

/** Ticks for which a member holds a client's request when there is nothing new. */
export const FOLLOW_WAIT_TICKS = 10
/** Ticks after that wait before a member counts as not answering. */
const ANSWER_TICKS = 30
/** Ticks without an answer, or without a leader in the answers, after which the client no longer names a leader. */
const SILENCE_TICKS = 20
/** Ticks a reader waits for an entry before the client changes to another member: this one lags or hangs. */
const READ_TICKS = 5
/** Ticks between two checks whether another member could feed this client instead of the leader. */
const MOVE_TICKS = 100
const PART_TIMEOUT_MS = 10_000

interface FeedFollowerOptions {
  readonly nodeId: string
  readonly clusterId: string
  readonly tickMs: number
}

/** `watchers` outlive the feed. */
interface FeedFollowerCollaborators {
  readonly transport: Transport
  readonly watchers: Watchers
  readonly clock: Clock
  readonly random: () => number
  readonly log: Logger
  readonly metrics: FeedMetrics | null
  /** The status of this client may have changed. */
  readonly onChange: () => void
  /** Entries up to `index` were applied. */
  readonly onApplied: (entries: number, index: number, commitIndex: number) => void
}

/**
 * The client's side of the feed. It keeps a copy of the state, which one member feeds. It changes to another member
 * when that one dies, hangs, refuses, lags or knows no leader. One request is under way at a time.
 */
export class FeedFollower {
  readonly copy: FeedCopy
  readonly #options: FeedFollowerOptions
  readonly #with: FeedFollowerCollaborators
  readonly #feeders: Feeders
  readonly #loop = new Loop(
    { retryMs: () => this.#pauseMs() },
    {
      step: () => this.#step(),
      failed: (err) => this.#with.log.error({ err }, 'following the feed failed; trying again'),
    },
  )
  #stopped = false
  #request = new AbortController()
  /** When the current request for entries was sent; null if there is none, or if it is for a part of a state. */
  #askedAt: number | null = null
  #feeder: string | null = null
  #leader = ''
  #term = 0
  #commitIndex = 0
  #members: FeedMembers = { voters: [], learners: [] }
  #restarts = 0
  #fresh = true
  #answeredAt: number
  #leaderKnownAt: number
  #contactAt = Number.NEGATIVE_INFINITY
  #movedAt: number

  constructor(options: FeedFollowerOptions, collaborators: FeedFollowerCollaborators) {
    this.#options = options
    this.#with = collaborators
    this.copy = new FeedCopy(collaborators.watchers)
    this.#feeders = new Feeders({ ...options, random: collaborators.random })
    const now = collaborators.clock.now()
    this.#answeredAt = now
    this.#leaderKnownAt = now
    this.#movedAt = now
  }

  /** The member that feeds this client, or null. */
  get feeder(): string | null {
    return this.#feeder
  }

  /** Id of the leader as far as the feeder knows, or ''. */
  get leader(): string {
    return this.#leader
  }

  get term(): number {
    return this.#term
  }

  get commitIndex(): number {
    return Math.max(this.#commitIndex, this.copy.position.index)
  }

  get members(): FeedMembers {
    return this.#members
  }

  /** How often the whole state was replaced. */
  get restarts(): number {
    return this.#restarts
  }

  /** Milliseconds since the feeding member last heard the leader. */
  get lastContactMs(): number {
    return this.#with.clock.now() - this.#contactAt
  }

  start(members: FeedMembers, leader: string): void {
    this.setMembers(members, leader)
    if (!this.#stopped) this.#loop.start()
  }

  /** Sets who the members are, as the leader told it. */
  setMembers(members: FeedMembers, leader: string): void {
    this.#members = members
    this.#feeders.setMembers(members)
    this.#feeders.setLeader(leader)
  }

  async stop(): Promise<void> {
    this.#stopped = true
    this.#request.abort()
    this.copy.end()
    this.#with.metrics?.lag.set(0)
    await this.#loop.stop()
  }

  /**
   * Resolves once `index`, which must be committed, is applied. If that takes too long, the client changes to another
   * member.
   */
  waitApplied(index: number): ReturnType<FeedCopy['waitApplied']> {
    if (this.copy.position.index >= index) return this.copy.waitApplied(index)
    const { promise, cancel } = this.copy.waitApplied(index)
    const readMs = READ_TICKS * this.#options.tickMs
    // The current request may have begun after this wait: it gets the same time to be answered.
    const look = () => {
      const restMs = this.#askedAt === null ? readMs : readMs - (this.#with.clock.now() - this.#askedAt)
      if (restMs <= 0) this.#request.abort()
      else timer = setTimeout(look, restMs + 1)
    }
    let timer = setTimeout(look, readMs)
    const stop = () => clearTimeout(timer)
    promise.then(stop, stop)
    return {
      promise,
      cancel: () => {
        stop()
        cancel()
      },
    }
  }

  /** The connection to a node broke, or the failure detector gave it up. */
  peerLost(peer: string): void {
    if (peer === this.#feeder) this.#request.abort()
  }

  async #step(): Promise<number> {
    const { clock, log, metrics } = this.#with
    const next = this.#feeders.pick(clock.now())
    if (next !== null) {
      if (next !== this.#feeder) metrics?.feederChanges.inc()
      this.#feeder = next
      this.#fresh = true
      try {
        await this.#follow(next)
      } catch (error) {
        if (this.#stopped) return 0
        log.debug({ feeder: next, err: error }, 'this member does not feed')
        this.#feeders.failed(next, clock.now())
      }
    }
    if (clock.now() - this.#answeredAt > SILENCE_TICKS * this.#options.tickMs) this.#lostLeader()
    return this.#pauseMs()
  }

  /** No member answers: stops naming a leader and a feeder. */
  #lostLeader(): void {
    if (this.#leader === '' && this.#feeder === null) return
    this.#leader = ''
    this.#feeder = null
    this.#with.onChange()
  }

  #pauseMs(): number {
    return this.#options.tickMs * (0.5 + this.#with.random())
  }

  /**
   * Gets entries from one member until that fails, or until another should take over.
   * @throws what a request or a bad answer throws
   */
  async #follow(feeder: string): Promise<void> {
    const { clock, random } = this.#with
    const { tickMs } = this.#options
    const moveMs = MOVE_TICKS * tickMs * (0.5 + random())
    for (;;) {
      const answer = await this.#ask(feeder, null)
      if (answer.body.kind === 'behind') throw new Error(`${feeder} has not got as far as this client`)
      if (answer.body.kind === 'snapshot') await this.#restart(feeder, answer.body)
      else this.#apply(answer.body.entries)
      this.#took(answer)
      const now = clock.now()
      if (now - this.#leaderKnownAt > SILENCE_TICKS * tickMs) {
        this.#leaderKnownAt = now
        throw new Error(`${feeder} knows no leader`)
      }
      if (now - this.#movedAt > moveMs) {
        this.#movedAt = now
        if (this.#feeders.isBetterThan(feeder, now)) return
      }
    }
  }

  async #ask(feeder: string, transfer: FollowRequest['transfer']): Promise<CheckedAnswer> {
    const { transport, clock } = this.#with
    const { clusterId, tickMs } = this.#options
    const position = this.copy.isTrusted ? this.copy.position : { index: 0, term: 0 }
    const request: FollowRequest = {
      op: 'follow',
      clusterId,
      ...position,
      fresh: this.#fresh,
      transfer,
      readsBinary: true,
      brief: true,
    }
    const timeoutMs = transfer === null ? (FOLLOW_WAIT_TICKS + ANSWER_TICKS) * tickMs : PART_TIMEOUT_MS
    this.#request = new AbortController()
    if (this.#stopped) this.#request.abort()
    const { signal } = this.#request
    this.#askedAt = transfer === null ? clock.now() : null
    const call = callRpc(transport, feeder, request, { timeoutMs, signal })
    const given = await call.finally(() => {
      this.#askedAt = null
    })
    const answer = checkAnswer(typeof given === 'number' ? this.#unchanged(given) : given, position)
    if (this.#stopped) throw new Error('the feed is stopping')
    this.#fresh = false
    this.#answeredAt = clock.now()
    this.#feeders.worked(feeder)
    return answer
  }

  /** What a brief answer stands for. */
  #unchanged(lastContactMs: number): FollowAnswer {
    const body = { kind: 'entries', entries: [] } as const
    return {
      leader: this.#leader,
      term: this.#term,
      commitIndex: this.#commitIndex,
      lastContactMs,
      members: null,
      body,
    }
  }

  /** Fetches a whole state part by part, and replaces the copy with it. */
  async #restart(feeder: string, first: FollowSnapshot): Promise<void> {
    const { log, metrics } = this.#with
    const { transfer, index, term } = first
    const next = async ({ part }: FollowSnapshot) => {
      const { body } = await this.#ask(feeder, { id: transfer, part: part + 1 })
      const fits = body.kind === 'snapshot' && body.transfer === transfer && body.index === index
      if (!fits || body.part !== part + 1) throw new CodecError('this part of a snapshot was not expected')
      return body
    }
    if (first.part !== 0) throw new CodecError('a snapshot begins with its first part')
    const state = await StateMachine.restore(recordsOf(first, next))
    if (this.#stopped) throw new Error('the feed is stopping')
    this.copy.replace(state, { index, term })
    this.#restarts++
    metrics?.restarts.inc()
    log.info({ feeder, index }, 'took over the whole state from a member')
  }

  #apply(entries: Parameters<FeedCopy['apply']>[0]): void {
    if (entries.length === 0) return
    try {
      this.copy.apply(entries)
    } catch (error) {
      this.#with.log.error({ err: error }, 'an entry could not be applied; taking the whole state again')
      this.copy.distrust()
      throw error
    }
    this.#with.onApplied(entries.length, this.copy.position.index, this.commitIndex)
  }

  #took(answer: CheckedAnswer): void {
    const { clock, metrics, onChange } = this.#with
    const { leader, term, commitIndex, lastContactMs, members } = answer
    const now = clock.now()
    if (members !== null) this.setMembers(members, leader)
    this.#feeders.setLeader(leader)
    this.#leader = leader
    this.#term = Math.max(this.#term, term)
    this.#commitIndex = commitIndex
    if (leader !== '') this.#leaderKnownAt = now
    if (lastContactMs !== null) this.#contactAt = Math.max(this.#contactAt, now - lastContactMs)
    metrics?.lag.set(this.commitIndex - this.copy.position.index)
    onChange()
  }
}
