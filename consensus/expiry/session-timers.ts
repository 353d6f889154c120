import type { Session } from '../state/types.ts'

/**
 * When sessions expire. Only the leader keeps this, on its monotonic clock. A new leader gives every session its full
 * time again. So a renewal that the old leader confirmed is never lost, only prolonged, and nobody gets a lock too
 * early.
 */
export class SessionTimers {
  readonly #deadlines = new Map<string, { readonly at: number; readonly receipt: string | undefined }>()
  /** Sessions whose end is proposed but not applied yet: a renewal would promise time that they no longer have. */
  readonly #ending = new Set<string>()

  /** Starts or restarts the time of a session. `receipt` names this start for `shorten`, and must be unique. */
  arm(session: Session, now: number, receipt?: string, forMs = session.expiresAfterMs): void {
    this.#ending.delete(session.id)
    if (session.expiresAfterMs <= 0) return
    const fullAt = now + session.expiresAfterMs
    // A request for less than the full time may be late, and the holder may rely on a longer renewal by now.
    const promisedAt = this.#deadlines.get(session.id)?.at ?? fullAt
    this.#deadlines.set(session.id, { at: Math.min(fullAt, Math.max(now + forMs, promisedAt)), receipt })
  }

  /**
   * Brings the end of a session forward to `at`, once, and answers whether it did. It does not if the time has restarted since the
   * receipt: the request may be late, and the holder may rely on a later renewal by now.
   */
  shorten(id: string, receipt: string, at: number): boolean {
    const deadline = this.#deadlines.get(id)
    if (deadline?.receipt === undefined || deadline.receipt !== receipt || !(at < deadline.at)) return false
    this.#deadlines.set(id, { at, receipt: undefined })
    return true
  }

  /** The end of the session was proposed. It counts as ending until it is armed again or removed. */
  end(id: string): void {
    this.#deadlines.delete(id)
    this.#ending.add(id)
  }

  isEnding(id: string): boolean {
    return this.#ending.has(id)
  }

  remove(id: string): void {
    this.#deadlines.delete(id)
    this.#ending.delete(id)
  }

  /** Replaces all timers by those of these sessions, each with its full time. Sessions that are ending stay so. */
  armAll(sessions: Iterable<Session>, now: number): void {
    this.#deadlines.clear()
    for (const session of sessions) if (!this.#ending.has(session.id)) this.arm(session, now)
  }

  clear(): void {
    this.#deadlines.clear()
    this.#ending.clear()
  }

  /** Ids of the sessions whose time is over. They remain until removed, or until their end is proposed. */
  expired(now: number): string[] {
    const ids: string[] = []
    for (const [id, { at }] of this.#deadlines) if (at <= now) ids.push(id)
    return ids
  }
}
