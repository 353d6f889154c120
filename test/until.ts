import { setTimeout as delay } from 'node:timers/promises'
import { runsMs } from './held-up.ts'
import { context } from './world/kernel/context.ts'

/** The pause between two questions is 2 % of the time waited, between these: short waits are measured well, long ones cost little. */
const PAUSE_MS = { min: 5, max: 100 }
/**
 * A question that takes long, such as a command, uses the processor that the awaited work needs. So tests pause up to this much
 * longer after it. The benchmarks and the lab measure with `until`, and keep the short pauses.
 */
const EXTRA_PAUSE_MS_MAX = process.env.TAP === '1' ? 300 : 0
/** In the simulated world only the questions cost real time, so they are rarer: the pause is a fifth of the time waited. */
const SIMULATED_PAUSE_MS = { min: 100, max: 2000 }

interface UntilOptions {
  /** For how many milliseconds to ask, without those in which this process was held up. Patience, not a bound on the product. */
  readonly within?: number | undefined
  /** What is waited for. A function is asked when the time is up, and also tells what is there instead; parts of a list may be promises. */
  readonly why?: string | (() => unknown)
}

/**
 * Asks until the answer is neither undefined, null nor false, and returns it. A question that throws counts as not yet.
 * @throws Error with `why` and the last failure when the time is up.
 */
export async function until<T>(
  condition: () => T | Promise<T>,
  { within = 30_000, why = condition.toString() }: UntilOptions = {},
): Promise<Exclude<T, undefined | null | false>> {
  const isSimulated = context.getStore() !== undefined
  const now = isSimulated ? () => performance.now() : runsMs
  const start = now()
  for (;;) {
    let failure: unknown
    const askedAt = now() - start
    try {
      const answer = await condition()
      if (answer !== undefined && answer !== null && answer !== false) {
        return answer as Exclude<T, undefined | null | false>
      }
    } catch (error) {
      failure = error
    }
    const waited = now() - start
    if (waited >= within) {
      const told = typeof why === 'string' ? why : await why()
      const reason = Array.isArray(told) ? (await Promise.all(told)).map(text).join('; ') : text(told)
      throw new Error(`not within ${within} ms: ${reason}`, { cause: failure })
    }
    const extra = Math.max(0, Math.min(4 * (waited - askedAt), waited / 10, EXTRA_PAUSE_MS_MAX))
    await delay(
      isSimulated ? between(SIMULATED_PAUSE_MS, waited / 5) : between(PAUSE_MS, waited / 50) + extra,
    )
  }
}

function between({ min, max }: typeof PAUSE_MS, ms: number): number {
  return Math.min(max, Math.max(min, ms))
}

function text(part: unknown): string {
  return typeof part === 'string' ? part : JSON.stringify(part)
}
