import { Backoff } from '../../runtime/backoff.ts'
import type { FeedMembers } from './feed-messages.ts'

/** How long a member is avoided after a failure, in ticks. The time doubles with each failure up to the maximum. */
const PENALTY_TICKS = { first: 2, max: 100 }

/**
 * Chooses the member that a client asks next: a random one that does not lead, so that clients spread and spare the
 * leader, or the leader if there is no other. A member that failed or refused is avoided for a while.
 */
export class Feeders {
  readonly #own: string
  readonly #tickMs: number
  readonly #random: () => number
  readonly #penalties = new Map<string, Backoff>()
  #members: readonly string[] = []
  #leader = ''

  constructor(options: { readonly nodeId: string; readonly tickMs: number; readonly random: () => number }) {
    this.#own = options.nodeId
    this.#tickMs = options.tickMs
    this.#random = options.random
  }

  get members(): readonly string[] {
    return this.#members
  }

  /** Sets the present members. */
  setMembers({ voters, learners }: FeedMembers): void {
    this.#members = [...new Set([...voters, ...learners])].filter((id) => id !== this.#own)
    for (const id of this.#penalties.keys()) if (!this.#members.includes(id)) this.#penalties.delete(id)
  }

  setLeader(leader: string): void {
    if (leader !== '') this.#leader = leader
  }

  /** The member did not answer, refused, or cannot help now. */
  failed(id: string, now: number): void {
    const { first, max } = PENALTY_TICKS
    const penalty =
      this.#penalties.get(id) ?? new Backoff({ firstMs: first * this.#tickMs, maxMs: max * this.#tickMs })
    penalty.failed(now)
    this.#penalties.set(id, penalty)
  }

  /** The member answered. */
  worked(id: string): void {
    this.#penalties.delete(id)
  }

  /** The member to ask now; null while all are avoided. */
  pick(now: number): string | null {
    const free = this.#members.filter((id) => (this.#penalties.get(id)?.waitMs(now) ?? 0) === 0)
    const spared = free.filter((id) => id !== this.#leader)
    const choice = spared.length > 0 ? spared : free
    return choice[Math.floor(this.#random() * choice.length)] ?? null
  }

  /** True if `feeder` leads while another member could be asked. */
  isBetterThan(feeder: string, now: number): boolean {
    if (feeder !== this.#leader) return false
    const choice = this.pick(now)
    return choice !== null && choice !== feeder
  }
}
