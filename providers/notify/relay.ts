import { randomUUID } from 'node:crypto'
import { IDLE_MS, type NotifyContext } from './context.ts'
import { cut, idOf, type RelayedEvent } from './message.ts'
import { matches, takesEvents } from './options.ts'
import { fresh, isWaiting, type OutboxRecords, put } from './outbox/records.ts'
import { WAITING_MAX } from './outbox/sender.ts'
import type { OutboxStore } from './outbox/store.ts'

export const BUFFERED_MAX = 10_000
const FULL_LOOK_MS = 10_000
/** Standard Webhooks asks for less than 20 kB. */
const BATCH_BYTES_MAX = 19_000
/** Two nodes see the same event within this time. */
const SAME_MS = 5000
/** Only the node on which these happen knows of them. */
const OWN_EVENT = /^(container|run-once)-/

/**
 * Puts events into the outbox, in batches. The holder of the lease writes those that every node sees. The others keep them for a
 * while, so that the next holder can add what happened while there was none, such as the death of the last one.
 */
export class EventRelay {
  readonly #context: NotifyContext
  #buffer: RelayedEvent[] = []
  #flushAt: number | null = null
  /** The store of the last flush as the holder. Another one means that the lease has moved. */
  #held: OutboxStore | null = null
  /** A write has failed, and may yet have stored its events. */
  #isUnsure = false

  constructor(context: NotifyContext) {
    this.#context = context
  }

  /** Takes an event if the filter allows it. */
  add({ type, time, data }: Pick<RelayedEvent, 'type' | 'time' | 'data'>): void {
    const { options, node, clock, metrics } = this.#context
    const { events, nodes, services, batchWaitMs } = options().relay
    const allows = (patterns: readonly string[], name: unknown): boolean =>
      patterns.length === 0 || typeof name !== 'string' || patterns.some((pattern) => matches(pattern, name))
    if (!allows(events, type) || !allows(nodes, data.node) || !allows(services, data.service)) return
    const short = typeof data.reason === 'string' ? { ...data, reason: cut(data.reason, 1000) } : data
    this.#buffer.push({ id: randomUUID(), type, time, seenBy: node, data: short })
    if (this.#buffer.length > BUFFERED_MAX) {
      this.#buffer.shift()
      metrics.dropped.inc({ receiver: 'relay' })
    }
    this.#flushAt ??= clock.now() + batchWaitMs
  }

  /** One round. Answers after how many milliseconds the next is due. @param held the fenced store, while this node holds the lease */
  async step(held: OutboxStore | null): Promise<number> {
    const { store, clock, cluster, options } = this.#context
    const waitMs = (this.#flushAt ?? 0) - clock.now()
    if (waitMs > 0) return waitMs
    this.#flushAt = null
    if (this.#buffer.length === 0) return IDLE_MS
    const writes = held !== null || this.#buffer.some(isOwn)
    // A node that only keeps events need not ask the leader for each of them.
    if (!writes && this.#buffer.length < BUFFERED_MAX / 10) return IDLE_MS
    // The holder knows what it has written, so it need not look through the outbox for each batch.
    const isKnown = held !== null && held === this.#held && !this.#isUnsure
    let waiting = isKnown ? 0 : this.#compareWith(await store.read(), held)
    for (const events of batches(
      this.#buffer.filter((event) => held !== null || isOwn(event)),
      options().relay.batchMax,
    )) {
      // Only a holder with a relay gives up old notifications, and there may be none.
      if (held === null && waiting++ >= WAITING_MAX) return FULL_LOOK_MS
      const now = clock.wall()
      const message = {
        id: idOf(events),
        time: new Date(now).toISOString(),
        cluster,
        body: { type: 'events' as const, events },
      }
      this.#isUnsure = true
      await (held ?? store).write(this.#receivers().map((name) => put(fresh(name, message, now))))
      this.#isUnsure = false
      this.#forget(events)
    }
    return IDLE_MS
  }

  #receivers(): readonly string[] {
    return this.#context
      .options()
      .receivers.filter(takesEvents)
      .map(({ name }) => name)
  }

  /** Forgets the events that the outbox has. Answers how many messages wait there in the shortest queue. */
  #compareWith(records: OutboxRecords, held: OutboxStore | null): number {
    const stored = storedEvents(records, this.#receivers())
    this.#forget(stored)
    const shared = stored.filter((event) => !isOwn(event) && event.seenBy !== this.#context.node)
    if (held === null) this.#forgetBefore(shared, 3 * SAME_MS)
    else if (held !== this.#held) this.#takeOver(shared)
    this.#held = held
    // A receiver that is down must not hold the events of the others back.
    return Math.min(...this.#receivers().map((name) => records.outbox.of(name).filter(isWaiting).length))
  }

  /** Forgets what earlier holders have written. Each of their events stands for one of ours. */
  #takeOver(stored: readonly RelayedEvent[]): void {
    const unmatched = Map.groupBy(stored, likeness)
    this.#buffer = this.#buffer.filter((event) => {
      const alike = unmatched.get(likeness(event)) ?? []
      const twin = alike.findIndex(
        ({ time }) => Math.abs(Date.parse(time) - Date.parse(event.time)) <= SAME_MS,
      )
      if (twin >= 0) alike.splice(twin, 1)
      return twin < 0
    })
    this.#forgetBefore(stored, SAME_MS)
  }

  #forgetBefore(stored: readonly RelayedEvent[], marginMs: number): void {
    const newest = stored.reduce((latest, { time }) => Math.max(latest, Date.parse(time)), 0)
    const from = Math.min(newest, this.#context.clock.wall()) - marginMs
    this.#buffer = this.#buffer.filter((event) => isOwn(event) || Date.parse(event.time) >= from)
  }

  #forget(events: readonly RelayedEvent[]): void {
    const ids = new Set(events.map(({ id }) => id))
    this.#buffer = this.#buffer.filter(({ id }) => !ids.has(id))
  }
}

function isOwn({ type }: RelayedEvent): boolean {
  return OWN_EVENT.test(type)
}

function likeness({ type, data: { node, id, lease, fencingToken, leader } }: RelayedEvent): string {
  return JSON.stringify([type, node, id, lease, fencingToken, leader])
}

/** Returns each event once, although each receiver has its own copy of a batch. */
function storedEvents({ outbox }: OutboxRecords, receivers: readonly string[]): readonly RelayedEvent[] {
  const all = receivers
    .flatMap((name) => outbox.of(name))
    .flatMap(({ message: { body } }) => (body.type === 'events' ? body.events : []))
  return [...new Map(all.map((event) => [event.id, event])).values()]
}

function* batches(events: readonly RelayedEvent[], countMax: number): Generator<readonly RelayedEvent[]> {
  let batch: RelayedEvent[] = []
  let bytes = 0
  for (const event of events) {
    const size = Buffer.byteLength(JSON.stringify(event)) + 1
    if (batch.length > 0 && (batch.length === countMax || bytes + size > BATCH_BYTES_MAX)) {
      yield batch
      batch = []
      bytes = 0
    }
    batch.push(event)
    bytes += size
  }
  if (batch.length > 0) yield batch
}
