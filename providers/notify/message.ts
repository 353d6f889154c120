import { hash } from 'node:crypto'

export type NotifySeverity = 'warn' | 'fail'

/** What people are told. Its texts may hold what users wrote, so each receiver must keep them from becoming markup. */
export interface Notice {
  /** `update`: a part of the problem is over. `summary`: what waited during the quiet hours. `news`: nothing is wrong. */
  readonly type: 'problem' | 'update' | 'resolved' | 'summary' | 'news' | 'test'
  /** The same for a problem and its end. */
  readonly thread: string
  readonly severity: NotifySeverity
  readonly title: string
  readonly text: string
  /** Ids of the first findings that it is about. */
  readonly findings: readonly string[]
  /** A node without a quorum wrote it. */
  readonly direct: boolean
}

/** An event of the cluster, as the relay passes it on. */
export interface RelayedEvent {
  readonly id: string
  readonly type: string
  /** RFC 3339, by the clock of `seenBy`. */
  readonly time: string
  readonly seenBy: string
  readonly data: Readonly<Record<string, unknown>>
}

/** Events that travel in one request. */
interface Batch {
  readonly type: 'events'
  readonly events: readonly RelayedEvent[]
}

/** What goes to a receiver. Every attempt and every repeat has the same id. */
export interface NotifyMessage<Body = Notice | Batch> {
  readonly id: string
  /** RFC 3339. */
  readonly time: string
  readonly cluster: string
  readonly body: Body
  /** The recipients of a mail who got it in earlier attempts, and are left out of this one. */
  readonly reached?: readonly string[]
}

/** An id that depends only on `parts`. */
export function idOf(...parts: readonly unknown[]): string {
  return hash('sha256', JSON.stringify(parts)).slice(0, 16)
}

/** At most so many bytes of UTF-8, ending with "…" if something is missing. */
export function cut(text: string, bytesMax: number): string {
  const bytes = Buffer.from(text)
  if (bytes.length <= bytesMax) return text
  // A streaming decoder holds back a character that was cut in two.
  return `${new TextDecoder().decode(bytes.subarray(0, bytesMax - 3), { stream: true })}…`
}

/** The worst severity among these. */
export function worst(all: readonly { readonly severity: NotifySeverity }[]): NotifySeverity {
  return all.some(({ severity }) => severity === 'fail') ? 'fail' : 'warn'
}
