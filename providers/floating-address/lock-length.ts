import { KERNEL_LATE_MS, type KernelAddress } from './host-address.ts'
import { WATCHDOG_MS, type Watchdog } from './watchdog.ts'

const LIFETIME_MS = 2000
/** The watchdog gets at least this long to run `ip`. */
const REMOVAL_MS_MIN = 100
/** A longer time between two lifetimes shows a busy host, a bad network or an election. */
const PROMPT_MS = 1000
/** After that, the lock stays long for this time. */
const CAUTION_MS = 30_000
/** If the watchdog fails, the kernel can keep the address this long after a short lock has expired. */
export const OVERRUN_MS = LIFETIME_MS + KERNEL_LATE_MS - WATCHDOG_MS - REMOVAL_MS_MIN
/** The watchdog removes the address this long before its lifetime is over. */
export const WATCHDOG_EARLY_MS = LIFETIME_MS - WATCHDOG_MS

export interface LockLengthCollaborators {
  readonly lock: { readonly heldForMs: number; endIn(leftMs: number): void }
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

  constructor(collaborators: LockLengthCollaborators) {
    this.#with = collaborators
  }

  /** Whether so little is left of the lock that the address should be gone by now. */
  get isOver(): boolean {
    return this.#with.lock.heldForMs <= (this.#isShort ? REMOVAL_MS_MIN : KERNEL_LATE_MS)
  }

  /** Calls `KernelAddress.put`, and gives back the part of the lock that the address does not need. @throws AddressError */
  async prolong(): ReturnType<KernelAddress['put']> {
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
      const removalMs = Math.max(REMOVAL_MS_MIN, 2 * (now() - startedAt))
      lock.endIn(Math.min(WATCHDOG_MS + removalMs, longMs))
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

  /** Only then may the watchdog be reset or stopped. Otherwise the leader may count on the time that it has now. */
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
  }
}
