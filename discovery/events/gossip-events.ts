import { randomUUID } from 'node:crypto'
import type { Logger } from 'pino'
import type { Counter, Registry } from 'prom-client'
import { Listeners } from '../../runtime/listeners.ts'
import { MetricGroup } from '../../runtime/metrics.ts'
import type { LocalCatalog } from '../catalog/types.ts'
import type { Mesh, PeerId } from '../mesh/types.ts'
import { decodeEvent, encodeEvent, LAMPORT_TIME_MAX } from './codec.ts'
import { EventError } from './errors.ts'
import { compileFilters } from './filters.ts'
import { EVENT_LIMITS, type EventSpec, type UserEvent, type UserEvents } from './types.ts'

interface GossipEventsCollaborators {
  readonly mesh: Pick<Mesh, 'publish' | 'subscribe'>
  /** The record of this node, for the filters. */
  readonly local: Pick<LocalCatalog, 'record'>
  readonly log: Logger
  readonly metrics?: Registry
}

type Outcome = 'fired' | 'taken' | 'not_for_us' | 'repeated' | 'rejected'

const TOPIC = 'events'
/** Most ids of received events that are remembered, so that none is accepted twice. More than the stored events, since most may be for others. */
const SEEN_MAX = 4096

/** User events over gossip. Each agent filters the events it receives, and keeps the newest ones that are for it in memory. */
export class GossipEvents implements UserEvents {
  readonly #with: GossipEventsCollaborators
  readonly #outcomes: Counter<'outcome'>
  readonly #listeners = new Listeners((err) =>
    this.#with.log.error({ err }, 'a listener of user events failed'),
  )
  /** Oldest first. */
  readonly #seen = new Set<string>()
  #events: readonly UserEvent[] = Object.freeze([])
  #lamportTime = 1
  #running = false

  constructor(collaborators: GossipEventsCollaborators) {
    this.#with = collaborators
    this.#outcomes = new MetricGroup(collaborators.metrics, 'constellation_events_').counter(
      'total',
      'User events: fired here; of those received, taken, not_for_us, repeated, rejected',
      ['outcome'],
    )
    collaborators.mesh.subscribe(TOPIC, (from, payload) => this.#receive(from, payload))
  }

  /** Begins to accept events. The local record must be open. */
  async start(): Promise<void> {
    this.#running = true
  }

  async stop(): Promise<void> {
    this.#running = false
  }

  async fire(spec: EventSpec): Promise<UserEvent> {
    const { name, payload } = spec
    const { nameChars, payloadBytes } = EVENT_LIMITS
    if (name === '') throw new EventError('EVT_INVALID', 'Missing name')
    if (name.length > nameChars) {
      throw new EventError(
        'EVT_INVALID',
        `the name of the event has ${name.length} characters, the limit is ${nameChars}`,
      )
    }
    if (payload.length > payloadBytes) {
      throw new EventError(
        'EVT_INVALID',
        `the payload has ${payload.length} bytes, the limit is ${payloadBytes}`,
      )
    }
    const isForUs = compileFilters(spec)
    const { nodeFilter, serviceFilter, tagFilter } = spec
    const event: UserEvent = Object.freeze({
      id: randomUUID(),
      name,
      payload: Uint8Array.from(payload),
      nodeFilter,
      serviceFilter,
      tagFilter,
      lamportTime: this.#lamportTime,
    })
    await this.#with.mesh.publish(TOPIC, encodeEvent(event))
    this.#outcomes.inc({ outcome: 'fired' })
    this.#take(event, isForUs)
    return event
  }

  list(): readonly UserEvent[] {
    return this.#events
  }

  onEvent(listener: () => void): () => void {
    return this.#listeners.add(listener)
  }

  #receive(from: PeerId, payload: Uint8Array): void {
    if (!this.#running) return
    let outcome: Outcome
    try {
      const event = decodeEvent(payload)
      outcome = this.#seen.has(event.id) ? 'repeated' : this.#take(event, compileFilters(event))
    } catch (error) {
      if (!(error instanceof EventError)) throw error
      outcome = 'rejected'
      this.#with.log.debug({ from, err: error }, 'a user event was not taken')
    }
    this.#outcomes.inc({ outcome })
  }

  #take(event: UserEvent, isForUs: ReturnType<typeof compileFilters>): Outcome {
    this.#remember(event.id)
    // Never higher than others accept, even if somebody has sent the highest time.
    this.#lamportTime = Math.min(Math.max(this.#lamportTime, event.lamportTime + 1), LAMPORT_TIME_MAX)
    if (!isForUs(this.#with.local.record())) return 'not_for_us'
    this.#events = Object.freeze([...this.#events, event].slice(-EVENT_LIMITS.kept))
    this.#listeners.notify()
    return 'taken'
  }

  #remember(id: string): void {
    this.#seen.add(id)
    if (this.#seen.size <= SEEN_MAX) return
    for (const oldest of this.#seen) {
      this.#seen.delete(oldest)
      break
    }
  }
}
