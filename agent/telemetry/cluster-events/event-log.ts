import type { Logger } from 'pino'
import { Listeners } from '../../../runtime/listeners.ts'
import type { ClusterEventType } from './event-types.ts'

/** Something that happened in the cluster. */
export interface ClusterEvent {
  /** Counts from 1 with every start of the agent. */
  readonly sequence: number
  readonly type: ClusterEventType
  /** Wall clock of this node, RFC 3339; for people. */
  readonly time: string
  readonly data: Readonly<Record<string, unknown>>
}

/** How many events are remembered. */
export const EVENTS_KEPT = 1024

/** The latest events of the cluster as this node saw them, kept in memory. It notifies listeners of each new one. */
export class ClusterEventLog {
  readonly #wall: () => number
  readonly #log: Logger
  readonly #listeners = new Listeners((err) =>
    this.#log.error({ err }, 'a listener of cluster events failed'),
  )
  #events: ClusterEvent[] = []
  #sequence = 0

  constructor(collaborators: { readonly wall: () => number; readonly log: Logger }) {
    this.#wall = collaborators.wall
    this.#log = collaborators.log
  }

  /** Sequence of the newest event; 0 before the first. */
  get sequence(): number {
    return this.#sequence
  }

  add(type: ClusterEventType, data: ClusterEvent['data']): void {
    this.#sequence++
    this.#events.push({
      sequence: this.#sequence,
      type,
      time: new Date(this.#wall()).toISOString(),
      data,
    })
    // Old events are removed many at a time, because each removal copies the rest.
    if (this.#events.length >= 2 * EVENTS_KEPT) this.#events = this.#events.slice(-EVENTS_KEPT)
    this.#listeners.notify()
  }

  /** Up to `limit` events after a sequence, in order. Null if some of the events after it are forgotten. */
  after(sequence: number, limit: number): readonly ClusterEvent[] | null {
    const kept = this.#events.slice(-EVENTS_KEPT)
    const first = kept[0]?.sequence ?? this.#sequence + 1
    if (sequence > this.#sequence || sequence < first - 1) return null
    return kept.slice(sequence - first + 1, sequence - first + 1 + limit)
  }

  /** The newest events, in order. */
  latest(limit: number): readonly ClusterEvent[] {
    return limit <= 0 ? [] : this.#events.slice(-Math.min(limit, EVENTS_KEPT))
  }

  /** Calls the listener after each event. Returns the function that stops it. */
  onEvent(listener: () => void): () => void {
    return this.#listeners.add(listener)
  }
}
