/** What decides when the first result of a HEALTHCHECK is there, in milliseconds. */
export interface FirstCheck {
  readonly intervalMs: number
  readonly timeoutMs: number
}

/** The default of `--healthy-within`. */
export const HEALTHY_WITHIN_MS = 120_000

/** What Docker takes where a HEALTHCHECK says nothing. */
export const DEFAULT_CHECK: FirstCheck = { intervalMs: 30_000, timeoutMs: 30_000 }

/** A check that begins this shortly before the limit may not end in time. */
const MARGIN_MS = 5_000

/**
 * How long a container may take to get healthy, in milliseconds. Docker runs the first check only after one interval, so a limit that
 * would end before that is extended to the end of the first check.
 */
export function healthLimitMs(healthyWithinMs: number, check: FirstCheck | null): number {
  if (check === null || check.intervalMs + MARGIN_MS <= healthyWithinMs) return healthyWithinMs
  return Math.max(healthyWithinMs, check.intervalMs + check.timeoutMs)
}
