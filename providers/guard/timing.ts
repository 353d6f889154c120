/**
 * The times of a guarded lease, in milliseconds after its holder *sent* the last renewal that was confirmed.
 *
 * The leader counts `ttlMs` from a later moment, a new leader counts it again, and `lockDelayMs` follows. So nobody else has the
 * lease before `ttlMs + lockDelayMs`. One copy runs as long as
 *
 *     killMs + the guard's tick + the engine's time for a kill + drift of clocks  <  ttlMs + lockDelayMs
 *
 * The timings of projects and of run-once services both leave four seconds between `killMs` and the right side. When an agent
 * announces its own restart (`absenceMs`), both sides grow by the same time.
 */
export interface LeaseTiming {
  readonly renewMs: number
  /** The agent stops acting as the holder. */
  readonly validMs: number
  /** The guard sends the stop signal. An agent that is killed has until then to come back. */
  readonly stopMs: number
  /** The guard kills. */
  readonly killMs: number
  readonly ttlMs: number
  readonly lockDelayMs: number
  /** Stands for `ttlMs` while the agent restarts. */
  readonly absenceMs: number
  /** How old a claim must be before its node takes the lease. */
  readonly settleMs: number
}

/** The lease of a project is free 17 s after its last renewal. Claims need not settle, because the scheduler picks the only claimant. */
export const PROJECT_TIMING: LeaseTiming = {
  renewMs: 1_000,
  validMs: 11_000,
  stopMs: 11_000,
  killMs: 13_000,
  ttlMs: 12_000,
  lockDelayMs: 5_000,
  absenceMs: 30_000,
  settleMs: 0,
}

/** Agents of earlier releases share these leases, so validity, TTL and delay are theirs: stopped after 8 s, free after 25 s. */
export const RUN_ONCE_TIMING: LeaseTiming = {
  renewMs: 1_000,
  validMs: 8_000,
  stopMs: 11_000,
  killMs: 21_000,
  ttlMs: 10_000,
  lockDelayMs: 15_000,
  absenceMs: 30_000,
  settleMs: 2_000,
}
