import { KERNEL_LATE_MS, type KernelAddress, type PutOutcome } from './host-address.ts'
import { LIFETIME_MS, REMOVAL_MS_MIN, renewShortly, type ShortRenewalCollaborators } from './short-renewal.ts'
import { WATCHDOG_MS, type Watchdog } from './watchdog.ts'

/** A longer time between two lifetimes shows a busy host, a bad network or an election. */
const PROMPT_MS = 1000
/** After that, the lock stays long for this time. */
const CAUTION_MS = 30_000
/** If the watchdog fails, the kernel can keep the address this long after a short lock has expired. */
export const OVERRUN_MS = LIFETIME_MS + KERNEL_LATE_MS - WATCHDOG_MS - REMOVAL_MS_MIN
/** The watchdog removes the address this long before its lifetime is over. */
export const WATCHDOG_EARLY_MS = LIFETIME_MS - WATCHDOG_MS

export interface LockLengthCollaborators {
  readonly lock: ShortRenewalCollaborators['lock'] & {
    readonly renewInMs: number
    endIn(leftMs: number): void
    makeDue(): void
  }
  readonly host: Pick<KernelAddress, 'put' | 'goneInMs'>
  readonly watchdog: Pick<Watchdog, keyof Watchdog>
  /** Whether another node could take the address. */
  readonly hasSuccessor: () => boolean
  /** A monotonic clock in milliseconds. */
  readonly now: () => number
}

/**
 * Decides how much of each renewal the holder of an address keeps. A long lock lasts until even a late kernel has removed the address.
 * A short lock lasts until the watchdog has done so, and is only for a host whose renewals come promptly.
 */
export class LockLength {
  readonly #with: LockLengthCollaborators
  #prolongedAt: number | null = null
  #longUntil = Number.NEGATIVE_INFINITY
  #isShort = false
  /** When the watchdog confirmed the last reset that it was sent; null if it has not. */
  #resetAt: number | null = null

  constructor(collaborators: LockLengthCollaborators) {
    this.#with = collaborators
  }

  /** Whether so little is left of the lock that the address should be gone by now. */
  get isOver(): boolean {
    return this.#with.lock.heldForMs <= (this.#isShort ? REMOVAL_MS_MIN : KERNEL_LATE_MS)
  }

  /** Renews a short lock that is due, and prolongs the address. After null, the caller must keep the lock and call `prolong`. Never rejects. */
  async prolongShortly(): Promise<PutOutcome | null> {
    const { lock, now } = this.#with
    const lastResetAt = this.#resetAt
    if (lastResetAt === null || lock.renewInMs > 0) return null
    this.#resetAt = null
    // The full renewal meets any lasting error again, and reports it.
    const renewal = this.#mayBeShort() ? await renewShortly(this.#with, lastResetAt).catch(() => null) : null
    if (renewal === null) {
      lock.makeDue()
      return null
    }
    this.#resetAt = renewal.resetAt
    this.#noticeDelay()
    this.#prolongedAt = now()
    lock.endIn(this.#shortMs(renewal.resetAt))
    return renewal.outcome
  }

  /** Calls `KernelAddress.put`, and gives back the part of the lock that the address does not need. @throws AddressError */
  async prolong(): Promise<PutOutcome> {
    const { lock, host, watchdog, now } = this.#with
    if (this.#coversKernel() && !this.#mayBeShort()) this.#stopWatchdog()
    const startedAt = now()
    const outcome = await host.put(() => lock.heldForMs)
    if (!this.#coversKernel()) return outcome
    const mayBeShort = this.#mayBeShort()
    this.#prolongedAt = now()
    // A short lifetime follows a slow renewal, which is no moment to risk the lock.
    const longMs = Math.max(host.goneInMs, LIFETIME_MS + KERNEL_LATE_MS)
    if (mayBeShort && (await watchdog.reset())) {
      this.#isShort = true
      this.#resetAt = now()
      lock.endIn(Math.min(this.#shortMs(startedAt), longMs))
    } else {
      if (mayBeShort) this.#longUntil = now() + CAUTION_MS
      this.#stopWatchdog()
      lock.endIn(longMs)
    }
    return outcome
  }

  /** Call this when the address has been removed. */
  removed(): void {
    this.#noticeDelay()
    this.#prolongedAt = null
    this.#stopWatchdog()
  }

  /** Returns the length of a short lock. It allows twice as long for the removal as the last run of `ip` took. */
  #shortMs(putStartedAt: number): number {
    return WATCHDOG_MS + Math.max(REMOVAL_MS_MIN, 2 * (this.#with.now() - putStartedAt))
  }

  /** Only then may the watchdog get an unconditional reset, or be stopped. Otherwise the leader may count on the time that it has now. */
  #coversKernel(): boolean {
    return this.#with.lock.heldForMs >= this.#with.host.goneInMs
  }

  #mayBeShort(): boolean {
    this.#noticeDelay()
    return this.#with.now() >= this.#longUntil && this.#with.hasSuccessor()
  }

  #noticeDelay(): void {
    const now = this.#with.now()
    if (now - (this.#prolongedAt ?? now) > PROMPT_MS) this.#longUntil = now + CAUTION_MS
  }

  #stopWatchdog(): void {
    this.#with.watchdog.stop()
    this.#isShort = false
    this.#resetAt = null
  }
}
