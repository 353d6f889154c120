import type { NotifyMessage, NotifySeverity } from '../message.ts'

/** A notification for one receiver. */
export interface OutboxEntry {
  readonly receiver: string
  readonly message: NotifyMessage
  /** `held`: it waits for the end of the quiet hours. `failed`: it was given up. */
  readonly state: 'held' | 'due' | 'sent' | 'failed'
  /** When it got this state, in Unix milliseconds like all times here. */
  readonly since: number
  readonly attempts: number
  readonly error: string | null
  /** Of a mail that only some recipients got: those, and when the others are tried again. */
  readonly partly?: { readonly reached: readonly string[]; readonly retryAt: number }
}

/** The breaker of a receiver. It exists from a failed attempt until one succeeds. */
export interface ReceiverBreaker {
  readonly failures: number
  /** True once the failure is more than a hiccup. */
  readonly isFailing: boolean
  /** Nothing is sent before this time; null = until an operator asks. */
  readonly retryAt: number | null
  readonly error: string
}

/** A finding that people were told. */
export interface Told {
  readonly id: string
  readonly code: string
  readonly severity: NotifySeverity
  readonly node: string | null
  readonly service: string | null
  readonly seen: string
  /** Replaces `seen` in a title, if that has details such as the output of a check. */
  readonly headline?: string
  /** When a sender saw it end. That is told only after a while, perhaps by another sender. */
  readonly endedAt?: number
}

/** Findings that were told in one notification and whose end is still to be told. */
export interface Incident {
  readonly thread: string
  readonly severity: NotifySeverity
  readonly since: number
  readonly isFlapping: boolean
  readonly findings: readonly Told[]
}

/** The notifications by `RECEIVER/ID`, oldest first. */
export interface ReadonlyOutbox extends Iterable<[string, OutboxEntry]> {
  get(key: string): OutboxEntry | undefined
  values(): Iterable<OutboxEntry>
  /** The entries of one receiver. Later changes do not alter the list. */
  of(receiver: string): readonly OutboxEntry[]
}

/** Everything that a sender must know. Each table has its oldest record first, and may change when the reader yields. */
export interface OutboxRecords {
  readonly outbox: ReadonlyOutbox
  /** By receiver. */
  readonly breakers: ReadonlyMap<string, ReceiverBreaker>
  /** By thread. */
  readonly incidents: ReadonlyMap<string, Incident>
}

/** Writes one record, or deletes it with null. */
export type OutboxChange =
  | readonly ['outbox', string, OutboxEntry | null]
  | readonly ['breakers', string, ReceiverBreaker | null]
  | readonly ['incidents', string, Incident | null]

export function keyOf({ receiver, message }: OutboxEntry): string {
  return `${receiver}/${message.id}`
}

export function put(entry: OutboxEntry): OutboxChange {
  return ['outbox', keyOf(entry), entry]
}

export function remove(entry: OutboxEntry): OutboxChange {
  return ['outbox', keyOf(entry), null]
}

/** An entry that nobody has tried yet. */
export function fresh(receiver: string, message: NotifyMessage, now: number): OutboxEntry {
  return { receiver, message, state: 'due', since: now, attempts: 0, error: null }
}

export function isWaiting({ state }: OutboxEntry): boolean {
  return state === 'due' || state === 'held'
}

/** Whether a stored value has the outline of its table. A node of an older release lets anybody write these keys. */
export function fits(table: keyof OutboxRecords, value: unknown): boolean {
  const { message, since, failures, retryAt, findings, partly } = Object(value)
  if (table === 'breakers') return Number.isFinite(failures) && (retryAt === null || Number.isFinite(retryAt))
  if (!Number.isFinite(since)) return false
  if (table === 'incidents')
    return Array.isArray(findings) && findings.every((each) => typeof each?.id === 'string')
  if (partly && !(Array.isArray(partly.reached) && Number.isFinite(partly.retryAt))) return false
  const { type, events, title } = Object(message?.body)
  return type === 'events' ? Array.isArray(events) : typeof title === 'string'
}
