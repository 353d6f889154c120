import type { Duplex } from 'node:stream'
import type { Buckets } from '../../../runtime/buckets.ts'
import type { Timers } from '../../../runtime/clock.ts'
import type { Listeners } from '../../../runtime/listeners.ts'
import { resetStream } from '../../../runtime/reset.ts'
import type { Splice } from '../bytes/splice.ts'
import { type AttemptCollaborators, attempt, WaitingClient } from './attempt.ts'
import { type CopyCandidate, pick } from './picker.ts'
import { copyKey } from './services.ts'

/** What became of a new connection. */
export type ConnectionOutcome = 'ok' | 'no_copy' | 'failed' | 'busy' | 'gone'

/** What the connections of one name work with. */
export interface ConnectionCollaborators extends Omit<AttemptCollaborators, 'onTrip'> {
  /** The copies that may get a connection at this moment. */
  candidates(): readonly CopyCandidate[]
  /** Fires when they may be others. */
  readonly changes: Listeners
  /** The budget of the service for retries. */
  readonly retries: Buckets
  readonly clock: Timers
  onRetry(): void
  onTrip(candidate: CopyCandidate): void
}

/** No attempt begins later than this after the client has connected. */
export const DEADLINE_MS = 5000
/** A connection returns to a copy that has failed it no sooner than this. */
const AGAIN_MS = 500
const LOOK_MS = 100

/** The connection of one client: it waits for a copy, tries others while it has carried no byte, and then stays with one. */
export class ProxiedConnection {
  /** The {@link copyKey} of the copy that it tries or has; null in between. */
  copy: string | null = null
  readonly #caller: WaitingClient
  readonly #with: ConnectionCollaborators
  readonly #over = new AbortController()
  /** When each copy may be tried again. */
  readonly #tried = new Map<string, number>()
  #attempt: AbortController | null = null
  #splice: Splice | null = null

  constructor(client: Duplex, collaborators: ConnectionCollaborators) {
    this.#caller = new WaitingClient(client)
    this.#with = collaborators
    client.once('close', () => {
      if (this.#splice === null) this.#over.abort()
    })
  }

  get isJoined(): boolean {
    return this.#splice !== null
  }

  /** Resolves once it has a copy, or has been reset. Never rejects. */
  async open(): Promise<ConnectionOutcome> {
    const outcome = await this.#find()
    if (outcome !== 'ok') this.reset()
    return outcome
  }

  /** Leaves its copy: with a reset if it is joined, else to look for another. */
  leaveCopy(): void {
    if (this.#splice !== null) this.reset()
    else this.#attempt?.abort()
  }

  reset(): void {
    this.copy = null
    this.#over.abort()
    if (this.#splice !== null) this.#splice.reset()
    else resetStream(this.#caller.socket)
  }

  async #find(): Promise<ConnectionOutcome> {
    const { clock, candidates } = this.#with
    const endMs = clock.now() + DEADLINE_MS
    while (!this.#over.signal.aborted) {
      if (clock.now() >= endMs) return this.#tried.size === 0 ? 'no_copy' : 'failed'
      const all = candidates()
      const left = all.filter(({ copy }) => this.#tried.get(copyKey(copy)) !== Number.POSITIVE_INFINITY)
      if (all.length > 0 && left.length === 0) return 'busy'
      const next = this.#choose(left)
      if (next === undefined) await this.#wait()
      else if (await this.#try(next, left.length === 1)) return 'ok'
    }
    return 'gone'
  }

  #choose(candidates: readonly CopyCandidate[]): CopyCandidate | undefined {
    const { clock, retries, onRetry } = this.#with
    if (this.#tried.size === 0) return pick(candidates)
    const fresh = candidates.filter(({ copy }) => !this.#tried.has(copyKey(copy)))
    const due = candidates.filter(({ copy }) => (this.#tried.get(copyKey(copy)) ?? 0) <= clock.now())
    // Those who knock at a dead primary must not use up the budget for its successor, so each kind has its own.
    const [kind, choice] = fresh.length > 0 ? ['elsewhere', fresh] : ['again', due]
    if (choice.length === 0 || retries.take(kind, clock.now()) > 0) return undefined
    onRetry()
    return pick(choice)
  }

  async #try(candidate: CopyCandidate, isLast: boolean): Promise<boolean> {
    const { copy, load } = candidate
    const key = copyKey(copy)
    this.copy = key
    this.#attempt = new AbortController()
    load.connections++
    const result = await attempt(
      this.#caller,
      candidate,
      { isLast, signal: AbortSignal.any([this.#over.signal, this.#attempt.signal]) },
      { ...this.#with, onTrip: () => this.#with.onTrip(candidate) },
    )
    if (typeof result !== 'string') {
      this.#splice = result
      void result.ended.then(() => load.connections--)
      // The copy may have lost its tag between the join and this line.
      if (this.#attempt.signal.aborted) this.reset()
      return true
    }
    load.connections--
    this.copy = null
    this.#tried.set(key, result === 'declined' ? Number.POSITIVE_INFINITY : this.#with.clock.now() + AGAIN_MS)
    return false
  }

  async #wait(): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>()
    const timer = this.#with.clock.after(LOOK_MS, resolve)
    const unsubscribe = this.#with.changes.add(resolve)
    await promise
    timer.cancel()
    unsubscribe()
  }
}
