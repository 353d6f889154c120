import { randomUUID } from 'node:crypto'
import type { Clock } from '../../runtime/clock.ts'
import { ConsensusError } from '../errors.ts'
import type { FollowSnapshot } from './feed-messages.ts'

/** Approximate size of one part. */
const PART_BYTES = 1 << 20
/** Maximum number of concurrent transfers. Each keeps in memory whatever has changed since it began. */
const TRANSFERS_MAX = 4
/** A transfer is dropped, with the memory it holds, when its client has not asked for this long. */
const ABANDONED_MS = 30_000

interface Transfer {
  readonly to: string
  readonly index: number
  readonly term: number
  readonly records: Iterator<Uint8Array>
  /** The last part sent, kept because its answer may have been lost. */
  sent: FollowSnapshot | null
  usedAt: number
}

/** Whole states that clients fetch from this member part by part. Each client has one transfer at a time. */
export class FeedTransfers {
  readonly #clock: Clock
  readonly #transfers = new Map<string, Transfer>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /**
   * Begins a transfer of the state whose `records` are as of (`index`, `term`), and answers its first part.
   * @throws ConsensusError `CST_REFUSED` when too many transfers are under way
   */
  begin(to: string, about: { index: number; term: number; records: Iterator<Uint8Array> }): FollowSnapshot {
    this.expire()
    this.end(to)
    if (this.#transfers.size >= TRANSFERS_MAX)
      throw new ConsensusError('CST_REFUSED', 'too many clients fetch the whole state here', {
        retryable: true,
      })
    const id = randomUUID()
    const transfer: Transfer = { to, ...about, sent: null, usedAt: this.#clock.now() }
    this.#transfers.set(id, transfer)
    return this.#nextPart(id, transfer, 0)
  }

  /**
   * The part that a client asks for: the next one, or the last one again.
   * @throws ConsensusError `CST_PROPOSAL_DROPPED`
   */
  part(to: string, wanted: { readonly id: string; readonly part: number }): FollowSnapshot {
    this.expire()
    const transfer = this.#transfers.get(wanted.id)
    const sent = transfer?.sent ?? null
    if (transfer?.to !== to || sent === null || wanted.part < sent.part || wanted.part > sent.part + 1)
      throw new ConsensusError('CST_PROPOSAL_DROPPED', 'there is no such part of a snapshot', {
        retryable: true,
      })
    if (wanted.part === sent.part) return sent
    if (sent.last) throw new ConsensusError('CST_PROPOSAL_DROPPED', 'the snapshot has no further part')
    return this.#nextPart(wanted.id, transfer, wanted.part)
  }

  #nextPart(id: string, transfer: Transfer, part: number): FollowSnapshot {
    const records: Uint8Array[] = []
    let bytes = 0
    let last = false
    while (bytes < PART_BYTES && !last) {
      const next = transfer.records.next()
      last = next.done === true
      if (next.done === true) break
      records.push(next.value)
      bytes += next.value.length
    }
    const { index, term } = transfer
    transfer.usedAt = this.#clock.now()
    transfer.sent = { kind: 'snapshot', transfer: id, index, term, part, records, last }
    return transfer.sent
  }

  /** Ends the transfer to a client, which has the state or is gone. */
  end(to: string): void {
    for (const [id, transfer] of this.#transfers) if (transfer.to === to) this.#transfers.delete(id)
  }

  /** Drops abandoned transfers. */
  expire(): void {
    const now = this.#clock.now()
    for (const [id, { usedAt }] of this.#transfers)
      if (now - usedAt > ABANDONED_MS) this.#transfers.delete(id)
  }
}
