import { IDLE_MS, type NotifyContext } from '../context.ts'
import type { DeliveryError } from '../errors.ts'
import { isQuiet } from '../incidents/quiet-hours.ts'
import { summaryOf } from '../incidents/wording.ts'
import type { ReceiverOptions } from '../options.ts'
import { afterAttempt, pauseAfter, pausedMs } from './breaker.ts'
import { fresh, isWaiting, keyOf, type OutboxChange, type OutboxEntry, put, remove } from './records.ts'

/** Most notifications that wait for one receiver. */
export const WAITING_MAX = 500
/** So many sent notifications stay to be looked at and replayed, and as many that were given up. */
export const KEPT_MAX = 100
const GIVE_UP_MS = 86_400_000
/** Keeps a transaction small. */
const CHANGES_MAX = 16
/** While nothing can be sent, what is too much waits so long for more, so that one transaction gives all of it up. */
const TIDY_MS = 5000
/** The rates that these services allow for one channel. */
const GAPS_MS: Readonly<Record<string, number>> = { slack: 1000, discord: 1000, telegram: 3000 }

/** Takes the notifications of one receiver out of the outbox, one at a time and in order, and notes what became of each. */
export class Sender {
  readonly #receiver: ReceiverOptions
  readonly #context: NotifyContext
  /** An attempt that is not noted yet. If the store fails, the note is repeated and not the notification. */
  #attempt: { readonly entry: OutboxEntry; readonly error: DeliveryError | null } | null = null
  #nextAt = 0
  #tidyAt = 0

  constructor(receiver: ReceiverOptions, context: NotifyContext) {
    this.#receiver = receiver
    this.#context = context
  }

  /** One round. Answers after how many milliseconds the next is due. */
  async step(signal: AbortSignal): Promise<number> {
    const { store, clock, deliver, maySend } = this.#context
    const { name } = this.#receiver
    await this.#note()
    const { outbox, breakers } = await store.read()
    const entries = outbox.of(name)
    const pauseMs = pausedMs(breakers.get(name), clock.wall())
    if (await this.#release(entries)) return 0
    const due = entries.filter(({ state }) => state === 'due')
    const excess = entries.filter(isWaiting).length - WAITING_MAX
    const patienceMs = Math.min(this.#tidyAt - clock.now(), due.length > 0 ? pauseMs : TIDY_MS)
    if (excess > 0 && excess < CHANGES_MAX && patienceMs > 0) return patienceMs
    if (await this.#tidy(entries)) return 0
    const putOffMs = ({ partly }: OutboxEntry): number => pausedMs(partly, clock.wall())
    const entry = due.find((each) => putOffMs(each) === 0)
    if (entry === undefined)
      return entries.some(isWaiting)
        ? Math.min(60_000 - (clock.wall() % 60_000), ...due.map(putOffMs))
        : IDLE_MS
    const waitMs = Math.max(pauseMs, this.#nextAt - clock.now())
    if (waitMs > 0) return waitMs
    if (!maySend()) return 1000
    const message = { ...entry.message, reached: entry.partly?.reached ?? [] }
    const error = await deliver(this.#receiver, message, signal)
    if (error !== null && signal.aborted) return 0
    this.#nextAt = clock.now() + (GAPS_MS[name] ?? 0)
    this.#attempt = { entry, error }
    await this.#note()
    return 0
  }

  async #note(): Promise<void> {
    if (this.#attempt === null) return
    const { store, clock, metrics } = this.#context
    const { entry, error } = this.#attempt
    const { receiver } = entry
    const { breakers, outbox } = await store.read()
    const now = clock.wall()
    const after = attempted(entry, error, now)
    const { state, partly } = after
    const breaker = afterAttempt(breakers.get(receiver), error, now, partly !== undefined)
    const changes: OutboxChange[] = [['breakers', receiver, breaker]]
    // Its end may have taken its place during the attempt.
    if (state !== 'due' || outbox.get(keyOf(entry)) !== undefined) changes.push(put(after))
    await store.write(changes)
    if (state === 'failed') metrics.dropped.inc({ receiver })
    this.#attempt = null
  }

  /** After the quiet hours, what has waited becomes one notification. Answers whether it changed something. */
  async #release(entries: readonly OutboxEntry[]): Promise<boolean> {
    const { store, clock, options } = this.#context
    const now = clock.wall()
    const held = entries.filter(({ state }) => state === 'held')
    const [first] = held
    if (first === undefined || isQuiet(options().policy, now)) return false
    const body = summaryOf(held.map(({ message }) => message))
    const message = held.length === 1 ? first.message : { ...first.message, id: body.thread, body }
    await store.write([...held.map(remove), put(fresh(first.receiver, message, now))])
    return true
  }

  /** Gives up what is too old or too much, and forgets the oldest. Answers whether it changed something. */
  async #tidy(entries: readonly OutboxEntry[]): Promise<boolean> {
    const { store, clock, metrics, log } = this.#context
    const now = clock.wall()
    const receiver = this.#receiver.name
    const waiting = entries.filter(isWaiting)
    const isOld = ({ state, since }: OutboxEntry): boolean => state === 'due' && now - since >= GIVE_UP_MS
    const givenUp = waiting
      .filter((entry, i) => i < waiting.length - WAITING_MAX || isOld(entry))
      .slice(0, CHANGES_MAX)
    const sent = entries.filter(({ state }) => state === 'sent')
    const failed = entries.filter((entry) => entry.state === 'failed' || givenUp.includes(entry))
    const forgotten = [...sent.slice(0, -KEPT_MAX), ...failed.slice(0, -KEPT_MAX)]
    const noted = givenUp.map((entry) => {
      const error = isOld(entry) ? 'it could not be sent for a day' : 'the queue was full'
      return put({ ...entry, state: 'failed', since: now, error })
    })
    await store.write([...noted, ...forgotten.map(remove)])
    if (givenUp.length > 0) this.#tidyAt = clock.now() + TIDY_MS
    metrics.dropped.inc({ receiver }, givenUp.length)
    if (givenUp.length > 0) log.warn({ receiver, count: givenUp.length }, 'notifications were given up')
    return givenUp.length + forgotten.length > 0
  }
}

/** An entry after an attempt. One that is sent forgets whom it has reached, so a replay goes to all. */
function attempted({ partly, ...entry }: OutboxEntry, error: DeliveryError | null, now: number): OutboxEntry {
  const attempts = entry.attempts + 1
  if (error === null) return { ...entry, state: 'sent', since: now, attempts, error: null }
  const reached = [...(partly?.reached ?? []), ...error.reached]
  return {
    ...entry,
    ...(error.code === 'NTF_REJECTED' && { state: 'failed', since: now }),
    ...(reached.length > 0 && { partly: { reached, retryAt: now + pauseAfter(attempts) } }),
    attempts,
    error: error.message,
  }
}
