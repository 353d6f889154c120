import type { Logger } from 'pino'
import type { Clock } from '../../runtime/clock.ts'
import { ConsensusError } from '../errors.ts'
import type { FeedMetrics } from '../metrics/feed-metrics.ts'
import type { Configuration, Entry } from '../raft/types.ts'
import { asJsonEntries } from '../state/json-entries.ts'
import { encodeEntry } from '../storage/entry-codec.ts'
import { type FollowAnswer, type FollowRequest, feedMembers, isFollowRequest } from './feed-messages.ts'
import { FeedTransfers } from './feed-transfers.ts'

/** Limits for what a member does for clients. */
export interface FeedOptions {
  /** Clients fed at the same time. Further ones are refused and ask another member. */
  readonly followersMax: number
  /** Bytes of the entries in one answer. A single larger entry is sent all the same. */
  readonly bytesMax: number
  /** How long a request waits for a new entry before it gets an empty answer. */
  readonly waitMs: number
}

/** Defaults of everything but `waitMs`, which depends on the length of a tick. */
export const FEED_DEFAULTS = { followersMax: 64, bytesMax: 1 << 20 } as const
/** A client counts as gone when it has not asked for this many times `waitMs`. */
const FORGOTTEN_WAITS = 5

/** The member's own copy of log and state, from which it feeds clients. */
export interface FeedSource {
  /** Null while this node belongs to no cluster. */
  readonly clusterId: string | null
  readonly isMember: boolean
  /** The disk is full: new entries cannot be stored here, and so not be applied. */
  readonly isFull: boolean
  readonly leader: string
  readonly term: number
  readonly commitIndex: number
  readonly lastContactMs: number
  readonly appliedIndex: number
  readonly configuration: Configuration
  /** Undefined if the entry is compacted away or has not arrived yet. */
  termAt(index: number): number | undefined
  /** Entries from `from` to `to` inclusive, none of which is compacted away. */
  entries(from: number, to: number, bytesMax: number): readonly Entry[]
  /** The state as of now, in records. */
  snapshot(): Iterator<Uint8Array>
  waitApplied(index: number): { readonly promise: Promise<void>; readonly cancel: () => void }
  onStatus(listener: () => void): () => void
}

interface Follower {
  index: number
  askedAt: number
  /** The configuration in the last answer to it. */
  told: Configuration | null
  /** Leader, term and commit index in that answer. */
  head: string
  /** Ends the wait of its pending request. */
  wake: () => void
}

/**
 * The member's side of the feed: sends clients, which are outside the Raft configuration, the entries that are
 * committed and applied here. It keeps nothing that a client depends on, so any other member can continue where this
 * one stopped.
 */
export class Feed {
  readonly #options: FeedOptions
  readonly #source: FeedSource
  readonly #clock: Clock
  readonly #log: Logger
  readonly #metrics: FeedMetrics | null
  readonly #followers = new Map<string, Follower>()
  readonly #transfers: FeedTransfers
  #stopped = false

  constructor(
    options: FeedOptions,
    collaborators: { source: FeedSource; clock: Clock; log: Logger; metrics: FeedMetrics | null },
  ) {
    this.#options = options
    this.#source = collaborators.source
    this.#clock = collaborators.clock
    this.#log = collaborators.log
    this.#metrics = collaborators.metrics
    this.#transfers = new FeedTransfers(this.#clock)
  }

  /** The clients this member feeds, with the index that each has reported. */
  followers(): readonly { readonly id: string; readonly index: number }[] {
    this.#forget()
    return [...this.#followers].map(([id, { index }]) => ({ id, index }))
  }

  /** Answers all waiting requests and feeds nobody any more. */
  stop(): void {
    this.#stopped = true
    for (const { wake } of this.#followers.values()) wake()
    this.#followers.clear()
  }

  /**
   * Answers one request of a client.
   * @throws ConsensusError `CST_NOT_INITIALISED` if this node is no member of that cluster, `CST_REFUSED` if it feeds
   *   enough clients, `CST_PROPOSAL_DROPPED` for a malformed request
   */
  async answer(from: string, request: FollowRequest): Promise<FollowAnswer> {
    if (!isFollowRequest(request))
      throw new ConsensusError('CST_PROPOSAL_DROPPED', 'the request to follow is malformed')
    this.#check(request)
    const follower = this.#admit(from, request)
    if (request.transfer !== null) {
      const answer = this.#compose(follower, this.#transfers.part(from, request.transfer))
      // The client takes only the records of this answer, so the one after the transfer must tell it the rest.
      follower.told = null
      return answer
    }
    const { index } = request
    // A client that is further than this member, because another one fed it, waits like one that has everything.
    if (index > 0 && index >= this.#source.appliedIndex && !this.#contradicts(request))
      await this.#news(follower, index)
    this.#check(request)
    // Only now, because the answer to a request that the client has given up is composed during the wait.
    if (request.fresh) follower.told = null
    return this.#next(from, follower, request)
  }

  /** As `answer`, but only `lastContactMs` if the client takes that and there is no other news. @throws as `answer` */
  async answerBriefly(from: string, request: FollowRequest): Promise<FollowAnswer | number> {
    const answer = await this.answer(from, request)
    const { leader, term, commitIndex, lastContactMs, members, body } = answer
    const follower = this.#followers.get(from)
    if (follower === undefined || request.brief !== true) return answer
    const before = follower.head
    follower.head = `${leader} ${term} ${commitIndex}`
    // A client that has lost an answer asks afresh, and then gets the members.
    const isSame =
      follower.head === before && members === null && body.kind === 'entries' && body.entries.length === 0
    return isSame && lastContactMs !== null ? Math.round(lastContactMs) : answer
  }

  #check({ clusterId }: FollowRequest): void {
    const { clusterId: own, isMember, appliedIndex } = this.#source
    if (this.#stopped) throw new ConsensusError('CST_STOPPED', 'the node is stopping', { retryable: true })
    if (clusterId !== own || !isMember || appliedIndex === 0)
      throw new ConsensusError('CST_NOT_INITIALISED', 'this node is no member of that cluster')
  }

  #admit(from: string, request: FollowRequest): Follower {
    this.#forget()
    let follower = this.#followers.get(from)
    if (follower === undefined) {
      if (this.#followers.size >= this.#options.followersMax) {
        this.#metrics?.refused.inc()
        throw new ConsensusError('CST_REFUSED', `this node feeds ${this.#followers.size} clients already`, {
          retryable: true,
        })
      }
      follower = { index: 0, askedAt: 0, told: null, head: '', wake: () => {} }
      this.#followers.set(from, follower)
      this.#metrics?.followers.set(this.#followers.size)
      this.#log.debug({ client: from }, 'feeding a client')
    }
    follower.wake()
    follower.index = request.index
    follower.askedAt = this.#clock.now()
    return follower
  }

  #forget(): void {
    const oldest = this.#clock.now() - FORGOTTEN_WAITS * this.#options.waitMs
    for (const [id, { askedAt }] of this.#followers) {
      if (askedAt >= oldest) continue
      this.#followers.delete(id)
      this.#transfers.end(id)
    }
    this.#metrics?.followers.set(this.#followers.size)
  }

  /** True if the client's last entry is not the one this member has applied there. */
  #contradicts({ index, term }: FollowRequest): boolean {
    return index <= this.#source.appliedIndex && this.#source.termAt(index) !== term
  }

  /** Waits until an entry after `index` is applied, the status changes, the client asks again, or the time is over. */
  #news(follower: Follower, index: number): Promise<void> {
    return new Promise((resolve) => {
      const { promise, cancel } = this.#source.waitApplied(index + 1)
      const finish = () => {
        clearTimeout(timer)
        cancel()
        stop()
        follower.wake = () => {}
        resolve()
      }
      const timer = setTimeout(finish, this.#options.waitMs)
      const stop = this.#source.onStatus(finish)
      follower.wake = finish
      promise.then(finish, finish)
    })
  }

  #next(from: string, follower: Follower, request: FollowRequest): FollowAnswer {
    const { index } = request
    const { appliedIndex } = this.#source
    if (index > appliedIndex) return this.#compose(follower, { kind: 'behind' })
    if (index === 0 || this.#contradicts(request)) return this.#compose(follower, this.#begin(from))
    this.#transfers.end(from)
    const stored = this.#source.entries(index + 1, appliedIndex, this.#options.bytesMax)
    const entries = (request.readsBinary === true ? stored : asJsonEntries(stored)).map(encodeEntry)
    if (entries.length === 0 && this.#source.isFull) return this.#compose(follower, { kind: 'behind' })
    const bytes = entries.reduce((sum, { length }) => sum + length, 0)
    this.#metrics?.fed(entries.length, bytes)
    return this.#compose(follower, { kind: 'entries', entries })
  }

  #begin(from: string): FollowAnswer['body'] {
    const { appliedIndex: index } = this.#source
    const term = this.#source.termAt(index)
    if (term === undefined) throw new ConsensusError('CST_NOT_INITIALISED', 'this node holds no state yet')
    this.#log.info({ to: from, index }, 'feeding a client the whole state')
    this.#metrics?.snapshots.inc()
    return this.#transfers.begin(from, { index, term, records: this.#source.snapshot() })
  }

  #compose(follower: Follower, body: FollowAnswer['body']): FollowAnswer {
    const { leader, term, commitIndex, lastContactMs, configuration } = this.#source
    if (body.kind === 'snapshot')
      this.#metrics?.fed(
        0,
        body.records.reduce((sum, { length }) => sum + length, 0),
      )
    const members = follower.told === configuration ? null : feedMembers(configuration)
    follower.told = configuration
    return {
      leader,
      term,
      commitIndex,
      lastContactMs: Number.isFinite(lastContactMs) ? lastContactMs : null,
      members,
      body,
    }
  }
}
