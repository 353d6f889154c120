import type { Clock } from '../../runtime/clock.ts'
import type { Message } from '../raft/types.ts'

/** How long news may wait for an append that carries it. */
const HOLD_MS = 5
/** Another append is likely to follow when the last news is younger than this. */
const BUSY_MS = 25

/**
 * Holds back appends without entries while writes follow each other closely. Such an append tells the commit index, and
 * the next one with entries tells it too, which saves half of all messages. The news of a single write leaves at once.
 * To the protocol this is a network that delays or loses a message.
 */
export class CommitNews {
  readonly #clock: Pick<Clock, 'now'>
  readonly #held = new Map<string, () => void>()
  #timer: NodeJS.Timeout | undefined
  #commit = 0
  #committedAt = Number.NEGATIVE_INFINITY
  #isBusy = false

  constructor(clock: Pick<Clock, 'now'>) {
    this.#clock = clock
  }

  /** Calls `send` now, soon, or never if a later append replaces the message. Messages to a node keep their order. */
  pass(message: Message, send: () => void): void {
    const { type, to, entries } = message
    if (type === 'append' && entries.length === 0 && this.#mayWait(message.commit)) {
      if (this.#held.size === 0) {
        clearTimeout(this.#timer)
        this.#timer = setTimeout(() => this.releaseAll(), HOLD_MS)
      }
      this.#held.set(to, send)
      return
    }
    if (type === 'append') this.#held.delete(to)
    else this.release(to)
    send()
  }

  /** Sends what is held for a node. */
  release(to: string): void {
    const send = this.#held.get(to)
    this.#held.delete(to)
    send?.()
  }

  /** Sends everything that is held. */
  releaseAll(): void {
    for (const to of this.#held.keys()) this.release(to)
  }

  #mayWait(commit: number): boolean {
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
