import type { Clock } from '../../runtime/clock.ts'
import { isJoint } from '../raft/configuration.ts'
import type { Raft } from '../raft/raft.ts'
import type { Message } from '../raft/types.ts'

/** A follower that has passed on a write or a read is expected to pass on more for this long. */
const SERVING_MS = 1000

/**
 * Tells the leader which followers somebody waits for: the fastest voters, as many as a quorum needs, and those whose own
 * clients write or read. A wrong answer costs time, and never safety.
 */
export class AwaitedFollowers {
  readonly #clock: Pick<Clock, 'now'>
  readonly #raft: () => Pick<Raft, 'configuration' | 'progress'> | null
  /** The newest entry that a voter has acknowledged, and the voters that have, in the order of their answers. */
  #newest = { term: 0, index: 0, voters: [] as string[] }
  /** The key is the follower's `Progress`, so that the time is forgotten with the follower. */
  readonly #servingUntil = new WeakMap<object, number>()

  constructor(clock: Pick<Clock, 'now'>, raft: () => Pick<Raft, 'configuration' | 'progress'> | null) {
    this.#clock = clock
    this.#raft = raft
  }

  /** Notes a message that the leader has received. */
  heard({ type, reject, from, term, index }: Message): void {
    if (type !== 'appendResponse' || reject || !this.#raft()?.configuration.voters.includes(from)) return
    const newest = this.#newest
    if (term !== newest.term || index > newest.index) this.#newest = { term, index, voters: [from] }
    else if (index === newest.index && !newest.voters.includes(from)) newest.voters.push(from)
  }

  /** Notes that a node has passed on a write or a read of one of its clients. */
  serves(node: string): void {
    const progress = this.#raft()?.progress.get(node)
    if (progress !== undefined) this.#servingUntil.set(progress, this.#clock.now() + SERVING_MS)
  }

  /** True if this follower should receive new entries at once, and whenever that is in doubt. */
  has(follower: string): boolean {
    const raft = this.#raft()
    const progress = raft?.progress.get(follower)
    if (raft === null || progress?.state !== 'replicate' || isJoint(raft.configuration)) return true
    if (this.#clock.now() < (this.#servingUntil.get(progress) ?? 0)) return true
    // The leader itself completes the majority.
    const needed = Math.floor(raft.configuration.voters.length / 2)
    const fastest = this.#newest.voters.slice(0, needed)
    return fastest.length < needed || fastest.includes(follower)
  }
}
