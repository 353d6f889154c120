/**
 * The times of a guarded lease, in milliseconds after its holder *sent* the last renewal that was confirmed.
 *
 * The leader counts `ttlMs` from a later moment, a new leader counts it again, and `lockDelayMs` follows. So nobody else has the
 * lease before `ttlMs + lockDelayMs`. One copy runs as long as
 *
 *     killMs + the guard's tick + the engine's time for a kill + drift of clocks  <  ttlMs + lockDelayMs
 *
 * Projects leave three seconds between `killMs` and the right side, and run-once services four. When an agent announces its own restart
 * (`absenceMs`), both sides grow by the same time.
 *
 * A renewal that the guard sends in the agent's place obeys the same inequality. The guard counts from the moment at which it began to ask, and
 * only for the leases that the session has still held after that moment.
 *
 * Both sides are the holder's, because its session stores `ttlMs` and `lockDelayMs`. So the successor and the leader may have other times.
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
  /** Between these times after the agent's last renewal, the guard renews in its place. */
  readonly guardRenews?: { readonly afterMs: number; readonly untilMs: number }
  /** How old a claim must be before its node takes the lease. */
  readonly settleMs: number
  /** Change it with the times. After a downgrade, an agent would otherwise adopt a session that ends before its guard kills. */
  readonly sessionSuffix?: string
}

/**
 * The lease of a project is free 12 s after its last renewal. The successor is chosen at the end of the TTL, and gets ready during the
 * lock delay. Claims need not settle, because the scheduler picks the only claimant.
 *
 * The guard's renewals outlast systemd's watchdog of 30 s and a slow start of the next agent. They end early enough for the standby, which gets
 * no copy meanwhile, to stay below `TAKEOVER_AGE_MS_MAX`.
 */
export const PROJECT_TIMING: LeaseTiming = {
  renewMs: 1_000,
  validMs: 8_000,
  stopMs: 8_000,
  killMs: 9_000,
  ttlMs: 8_500,
  lockDelayMs: 3_500,
  absenceMs: 30_000,
  guardRenews: { afterMs: 2_000, untilMs: 40_000 },
  settleMs: 0,
  sessionSuffix: '-12s',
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
