import { backoffMs } from '../../../runtime/backoff.ts'
import { adviceOf } from '../../../runtime/errors.ts'
import { CliError, type CliErrorCode } from '../errors.ts'
import { LOCK_FLAGS, type LockApi, type LockEntry, type LockReading } from './lock-api.ts'

/** A lock that a session has acquired. */
export interface Acquired {
  readonly entry: LockEntry
  /** The index from which to wait for the next change of the key. */
  readonly index: number
}

/** What the wait for a lock works with. */
interface WaitOptions {
  readonly api: Pick<LockApi, 'acquire' | 'describeSession' | 'read'>
  readonly key: string
  readonly session: string
  /** Give up at once if somebody else holds the lock. */
  readonly tryOnce: boolean
  readonly signal: AbortSignal
  /** Waits for this time, or until the signal is aborted. */
  readonly pause: (ms: number, signal: AbortSignal) => Promise<void>
  readonly now: () => number
  /** Called with lines that tell the operator why it takes long. */
  readonly note: (line: string) => void
}

/** Errors for which waiting is no use. */
const FINAL: readonly CliErrorCode[] = ['CLI_ABORTED', 'CLI_DENIED', 'CLI_NOT_A_LOCK', 'CLI_SESSION_GONE']

/** Shortest time from one round of requests to the next. */
const ROUND_MS_MIN = 200
const LOCK_DELAY_BACKOFF = { firstMs: 1000, maxMs: 5000 }
const OUTAGE_PAUSE_MS = 1000

/**
 * Waits until the session holds the key, and answers the lock; null if `tryOnce` is set and somebody else holds it. Waits for
 * another holder with blocking queries. A key that is free but still refused has a lock-delay. The API does not say how
 * long that lasts, so the next attempts follow after 1, 2, 4, 5, 5, … s.
 * @throws CliError `CLI_SESSION_GONE` if the session ended in the meantime, `CLI_ABORTED` if the signal was aborted,
 *   `CLI_DENIED` if nobody may have the key, `CLI_NOT_A_LOCK` if it is something else; with `tryOnce` any error
 */
export async function waitForLock(options: WaitOptions): Promise<Acquired | null> {
  const { api, key, session, tryOnce, signal, pause, now, note } = options
  let refusals = 0
  let waitOn: { readonly index: number; readonly waitMs?: number } = { index: 0 }
  let toldAbout: string | null = null
  let outage = false
  for (;;) {
    const startedAt = now()
    try {
      const reading = await api.read({ ...waitOn, signal })
      outage = false
      const held = heldEntry(reading, key)
      if (held !== null && held.session === session) return { entry: held, index: reading.index }
      if (held !== null) {
        if (tryOnce) return null
        refusals = 0
        waitOn = { index: reading.index }
        if (held.session !== toldAbout) {
          toldAbout = held.session
          note(`waiting for ${key}, held by ${await holderName(options, held)}`)
        }
      } else if (await api.acquire(session, signal)) {
        // The key is read again after it was granted, because its indexes are the fencing token.
        waitOn = { index: 0 }
        continue
      } else {
        if (tryOnce) return null
        note(`${key} is free but its last holder was lost: waiting for its lock-delay`)
        waitOn = { index: reading.index, waitMs: backoffMs(LOCK_DELAY_BACKOFF, refusals++) }
      }
    } catch (error) {
      if (!isOutage(error) || tryOnce) throw error
      if (!outage) note(`${adviceOf(error).problem}; trying again`)
      outage = true
      waitOn = { index: 0 }
      await pause(OUTAGE_PAUSE_MS, signal)
    }
    const tookMs = now() - startedAt
    if (tookMs < ROUND_MS_MIN) await pause(ROUND_MS_MIN - tookMs, signal)
  }
}

/** The entry if somebody holds the lock, else null. @throws CliError if the key is no lock */
function heldEntry({ entry }: LockReading, key: string): LockEntry | null {
  if (entry === null) return null
  if (entry.flags !== LOCK_FLAGS) {
    throw new CliError(
      'CLI_NOT_A_LOCK',
      `${key} is no lock: its flags are ${entry.flags}, those of a lock ${LOCK_FLAGS}; choose another name, or delete the key if it is of no use`,
    )
  }
  return entry.session === null ? null : entry
}

function isOutage(error: unknown): error is CliError {
  return error instanceof CliError && !FINAL.includes(error.code)
}

async function holderName({ api, signal }: WaitOptions, { session }: LockEntry): Promise<string> {
  const name = session === null ? null : await api.describeSession(session, signal)
  return name === null ? `session ${session}` : `session ${session}, ${name}`
}
