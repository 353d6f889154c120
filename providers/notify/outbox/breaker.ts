import type { DeliveryError } from '../errors.ts'
import type { ReceiverBreaker } from './records.ts'

const PAUSES_MS = [5000, 30_000, 120_000, 600_000]
const PAUSE_MS_MAX = 3_600_000

/** The pause in milliseconds after so many failed attempts. */
export function pauseAfter(failures: number): number {
  return PAUSES_MS[failures - 1] ?? PAUSE_MS_MAX
}

/**
 * The breaker after an attempt; null after a success. A notification that is refused for itself does not hold up the others.
 * @param isPartlySent some recipients have this mail, and must not wait for the full mailbox of another
 */
export function afterAttempt(
  before: ReceiverBreaker | undefined,
  error: DeliveryError | null,
  now: number,
  isPartlySent = false,
): ReceiverBreaker | null {
  if (error === null) return null
  const failures = (before?.failures ?? 0) + 1
  const noted = { failures, isFailing: true, error: error.message }
  if (error.code === 'NTF_GONE') return { ...noted, retryAt: null }
  if (error.code === 'NTF_REJECTED') return { ...noted, retryAt: now }
  const pauseMs =
    isPartlySent && error.code === 'NTF_DEFERRED'
      ? 0
      : Math.max(pauseAfter(failures), Math.min(error.pauseMs, PAUSE_MS_MAX))
  return { ...noted, isFailing: failures > 1, retryAt: now + pauseMs }
}

/** For how long nothing may be sent, up to the longest pause. */
export function pausedMs(breaker: Pick<ReceiverBreaker, 'retryAt'> | undefined, now: number): number {
  if (breaker === undefined) return 0
  if (breaker.retryAt === null) return PAUSE_MS_MAX
  // A later time comes from a clock that was wrong.
  return breaker.retryAt - now > PAUSE_MS_MAX ? 0 : Math.max(0, breaker.retryAt - now)
}
