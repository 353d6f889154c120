import { type BroadcastQueue, retransmitLimit } from './broadcast-queue.ts'
import type { Links } from './links.ts'
import type { MemberTable } from './member-table.ts'
import { isLive } from './roster.ts'
import type { CoreContext, MemberId, Update } from './types.ts'

/** Chooses the updates for each message, and sends messages that carry only updates (SWIM §4.1). */
export class Gossip {
  readonly #ctx: CoreContext
  readonly #queue: BroadcastQueue
  readonly #table: MemberTable
  readonly #links: Links
  #lastAt: number

  constructor(
    now: number,
    ctx: CoreContext,
    parts: { readonly queue: BroadcastQueue; readonly table: MemberTable; readonly links: Links },
  ) {
    this.#lastAt = now
    this.#ctx = ctx
    this.#queue = parts.queue
    this.#table = parts.table
    this.#links = parts.links
  }

  /** Updates for a message to `to`: first what `to` may have to refute, then the verdict on `about`, then the queue. */
  news(to: MemberId, now: number, about?: MemberId): Update[] {
    const first: Update[] = []
    for (const id of about === undefined ? [to] : [to, about]) {
      const verdict = this.#table.verdictOn(id, now)
      if (verdict) first.push(verdict)
    }
    const { updatesBytesMax, retransmitMult } = this.#ctx.timings
    return first.concat(
      this.#queue.take(updatesBytesMax, retransmitLimit(retransmitMult, this.#table.liveCount)),
    )
  }

  /** Sends queued updates to some members, if it is time. */
  tick(now: number): void {
    const { gossipNodes, gossipToDeadMs } = this.#ctx.timings
    if (now < this.deadline) return
    this.#lastAt = now
    const targets = this.#links.pick(
      gossipNodes,
      (m, since) =>
        (isLive(m) && this.#links.keeps(m.id)) || (m.status === 'failed' && now - since <= gossipToDeadMs),
    )
    // With nobody to tell, the queue is useless: a member that connects later compares everything known anyway.
    if (targets.length === 0) this.#queue.clear()
    for (const { id } of targets) {
      const updates = this.news(id, now)
      if (updates.length > 0) this.#ctx.emit({ type: 'send', to: id, message: { type: 'gossip', updates } })
    }
  }

  /** When `tick` has something to do; Infinity while the queue is empty. */
  get deadline(): number {
    return this.#queue.size > 0 ? this.#lastAt + this.#ctx.timings.gossipIntervalMs : Number.POSITIVE_INFINITY
  }
}
