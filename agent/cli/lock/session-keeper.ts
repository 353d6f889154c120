import type { Timer, Timers } from '../../../runtime/clock.ts'

const RETRY_MS_MAX = 1000

/** What a keeper works with. */
interface SessionKeeperOptions {
  readonly ttlMs: number
  /**
   * How long before the possible end of the session `onLost` is called, so that work can stop in time. Less than two
   * thirds of the TTL.
   */
  readonly noticeMs: number
  readonly clock: Timers
  /** Renews the session. False if it no longer exists. May throw if there is no answer. */
  readonly renew: (timeoutMs: number) => Promise<boolean>
  /** Called once, when the session is gone or can no longer be relied on. */
  readonly onLost: (why: string) => void
}

/**
 * Keeps a session alive from its creation on, and reports in time if that fails.
 *
 * The session lasts for at least one TTL after the leader last heard of it. The keeper does not know when that was, but it
 * was not before the request was sent. So a renewal counts from the moment it was SENT, and only once it is confirmed. An
 * example with a TTL of 15 s and a notice of 5 s: the session is renewed at 0 s, and the next renewal is sent at 5 s. If no
 * answer comes, the loss is reported at 10 s. At 15 s everything that relied on the session must have stopped.
 */
export class SessionKeeper {
  readonly #options: SessionKeeperOptions
  #sentAt: number
  #lost: string | null = null
  #stopped = false
  #failure: string | null = null
  #renewal: Timer | undefined
  #expiry: Timer | undefined

  /** @param sentAt when the request that created the session was sent */
  constructor(options: SessionKeeperOptions, sentAt: number) {
    this.#options = options
    this.#sentAt = sentAt
    this.#armExpiry()
    this.#scheduleRenewal()
  }

  /** Why the session can no longer be relied on; null while it can. */
  get lost(): string | null {
    return this.#lost
  }

  /** The time until which the session certainly exists, on the clock. */
  get deadline(): number {
    return this.#sentAt + this.#options.ttlMs
  }

  /** Reports that the session is gone, for a caller that has noticed it. */
  lose(why: string): void {
    if (this.#stopped || this.#lost !== null) return
    this.#lost = why
    this.stop()
    this.#options.onLost(why)
  }

  /** Stops renewing and reporting. */
  stop(): void {
    this.#stopped = true
    this.#renewal?.cancel()
    this.#expiry?.cancel()
  }

  #armExpiry(): void {
    const { clock, noticeMs, ttlMs } = this.#options
    this.#expiry?.cancel()
    this.#expiry = clock.after(Math.max(0, this.deadline - noticeMs - clock.now()), () => {
      const seconds = (ttlMs - noticeMs) / 1000
      this.lose(
        `the session was not renewed for ${seconds} s${this.#failure === null ? '' : `: ${this.#failure}`}`,
      )
    })
  }

  #scheduleRenewal(): void {
    const { clock, ttlMs } = this.#options
    const dueInMs = Math.max(0, this.#sentAt + ttlMs / 3 - clock.now())
    this.#renewal = clock.after(dueInMs, () => void this.#renew())
  }

  async #renew(): Promise<void> {
    const { clock, renew, ttlMs } = this.#options
    const sentAt = clock.now()
    let exists: boolean
    try {
      exists = await renew(ttlMs / 5)
    } catch (error) {
      this.#failure = (error as Error).message
      if (this.#stopped) return
      this.#renewal = clock.after(Math.min(RETRY_MS_MAX, ttlMs / 10), () => void this.#renew())
      return
    }
    if (this.#stopped) return
    if (!exists) return this.lose('its session has ended')
    this.#failure = null
    this.#sentAt = sentAt
    this.#armExpiry()
    this.#scheduleRenewal()
  }
}
