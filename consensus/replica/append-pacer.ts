import type { Clock } from '../../runtime/clock.ts'
import type { Message } from '../raft/types.ts'

/** How long an append may wait for the next one, and how often a follower that nobody waits for receives entries. */
const HOLD_MS = 5
/** Another append is likely to follow when the last commit is younger than this. */
const BUSY_MS = 25
/** Entries of this size are worth a message and a sync of their own. */
const HELD_BYTES_MAX = 48 * 1024

interface Held {
  readonly message: Message
  readonly send: (message: Message) => void
}

/**
 * Holds back appends while writes follow each other closely, and joins each with the next one to the same follower. A single
 * write and its commit index leave at once. To the protocol this is a network that delays or loses a message.
 *
 * An append without entries only tells the commit index, which the next one tells too. That saves half of all messages. An
 * append with entries is held only if nobody waits for its follower, which then needs one sync for several of them. See
 * docs/internals/adr/0056-quorum-first.md.
 */
export class AppendPacer {
  readonly #clock: Pick<Clock, 'now'>
  readonly #isAwaited: (follower: string) => boolean
  readonly #held = new Map<string, Held>()
  #timer: NodeJS.Timeout | undefined
  #commit = 0
  #committedAt = Number.NEGATIVE_INFINITY
  #isBusy = false
  /** The last index of the latest entries that left for all followers at once, and when they did. */
  #sentToAll = { index: 0, at: Number.NEGATIVE_INFINITY }

  constructor(clock: Pick<Clock, 'now'>, isAwaited: (follower: string) => boolean) {
    this.#clock = clock
    this.#isAwaited = isAwaited
  }

  /** Calls `send` now, soon, or never if a later append includes the message. Messages to a node keep their order. */
  pass(message: Message, send: Held['send']): void {
    const { type, to, entries } = message
    if (type !== 'append') {
      this.release(to)
      send(message)
      return
    }
    const joined = this.#joinWithHeld(message)
    if (entries.length === 0 ? this.#mayCommitWait(message.commit) : this.#mayEntriesWait(joined)) {
      if (this.#held.size === 0) {
        clearTimeout(this.#timer)
        this.#timer = setTimeout(() => this.releaseAll(), HOLD_MS)
      }
      this.#held.set(to, { message: joined, send })
      return
    }
    this.#held.delete(to)
    send(joined)
  }

  /** Sends what is held for a node. */
  release(to: string): void {
    const held = this.#held.get(to)
    this.#held.delete(to)
    held?.send(held.message)
  }

  /** Sends everything that is held. */
  releaseAll(): void {
    for (const to of this.#held.keys()) this.release(to)
  }

  /** Puts the held entries before those of `next`. If `next` does not continue them, they leave by themselves. */
  #joinWithHeld(next: Message): Message {
    const held = this.#held.get(next.to)?.message
    if (held === undefined || held.entries.length === 0) return next
    const { term, index, logTerm, entries } = held
    if (next.term === term && next.index === index + entries.length && isSmall(next))
      return { ...next, index, logTerm, entries: entries.concat(next.entries) }
    this.release(next.to)
    return next
  }

  #mayEntriesWait(message: Message): boolean {
    const now = this.#clock.now()
    const index = message.index + message.entries.length
    // Entries that leave for all at once show anew which followers are the fastest.
    if (now - this.#sentToAll.at >= HOLD_MS) this.#sentToAll = { index, at: now }
    return index > this.#sentToAll.index && !this.#isAwaited(message.to) && isSmall(message)
  }

  #mayCommitWait(commit: number): boolean {
    const now = this.#clock.now()
    const isRecent = now - this.#committedAt < BUSY_MS
    if (commit !== this.#commit) {
      this.#commit = commit
      this.#committedAt = now
      this.#isBusy = isRecent
    }
    return this.#isBusy && isRecent
  }
}

function isSmall({ entries }: Message): boolean {
  return entries.reduce((sum, { data }) => sum + data.length, 0) < HELD_BYTES_MAX
}
