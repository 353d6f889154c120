/*
 * A holder that vanishes in the middle of a full renewal gives nothing back, and blocks the address for the whole TTL. A short renewal
 * asks only for what a prompt holder needs. docs/internals/adr/0082-short-renewals.md explains why each step is safe.
 */

import { KERNEL_LATE_MS, type KernelAddress, type PutOutcome } from './host-address.ts'
import { PROMPT_RESET_MS, WATCHDOG_MS, type Watchdog } from './watchdog.ts'

export const LIFETIME_MS = 2000
/** The watchdog gets at least this long to run `ip`. */
export const REMOVAL_MS_MIN = 100
const SHORT_LOCK_MS = WATCHDOG_MS + REMOVAL_MS_MIN
/** The time for the answers of the leader and the watchdog, and for the start of `ip`. */
const ANSWER_MS = 200
/** The `ip` that sets the lifetime is killed after this time. */
const PUT_MS = 200
const RENEWAL_MS = ANSWER_MS + PUT_MS + SHORT_LOCK_MS

export interface ShortRenewalCollaborators {
  readonly lock: {
    readonly heldForMs: number
    renewFor(forMs: number, timeoutMs: number): Promise<void>
  }
  readonly host: Pick<KernelAddress, 'put'>
  readonly watchdog: Pick<Watchdog, 'resetIfPrompt'>
  /** A monotonic clock in milliseconds. */
  readonly now: () => number
}

interface ShortRenewal {
  readonly outcome: PutOutcome
  /** When the watchdog confirmed its reset. */
  readonly resetAt: number
}

/**
 * Renews the lock for a short time, resets the watchdog, and sets a new lifetime. Returns null if a step comes too late for that.
 * @param lastResetAt when the watchdog confirmed its last reset
 * @throws ConsensusError, AddressError
 */
export async function renewShortly(
  { lock, host, watchdog, now }: ShortRenewalCollaborators,
  lastResetAt: number,
): Promise<ShortRenewal | null> {
  const ignoresFrom = lastResetAt + PROMPT_RESET_MS
  // However long this agent stalls before its reset, the watchdog has removed the address by then.
  const removedAt = ignoresFrom + SHORT_LOCK_MS
  if (now() >= ignoresFrom || now() + RENEWAL_MS < removedAt) return null
  await lock.renewFor(RENEWAL_MS, ANSWER_MS)
  if (now() >= ignoresFrom || now() + lock.heldForMs < removedAt) return null
  if (!(await watchdog.resetIfPrompt())) return null
  const resetAt = now()
  let isInTime = false
  const outcome = await host.put(() => {
    isInTime = lock.heldForMs >= PUT_MS + SHORT_LOCK_MS
    return isInTime ? PUT_MS + LIFETIME_MS + KERNEL_LATE_MS : 0
  }, PUT_MS)
  return isInTime ? { outcome, resetAt } : null
}
