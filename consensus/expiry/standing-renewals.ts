import type { Clock } from '../../runtime/clock.ts'
import type { StateMachine } from '../state/state-machine.ts'

/** How long one request stands. */
export const STANDING_MS = 10_000
/** As many as a node would send by itself. */
const RENEWALS_PER_TTL = 3

interface StandingCollaborators {
  readonly clock: Pick<Clock, 'now'>
  readonly state: () => Pick<StateMachine, 'session' | 'lockedKeys'>
  /** Milliseconds between two heartbeats to a node; Infinity if it gets none. */
  readonly askedEveryMs: (node: string) => number
  /** Gives a session its full time again, unless it is ending. */
  readonly prolong: (session: string) => void
}

interface Standing {
  readonly session: string
  readonly until: number
  /** The longest time between two renewals. */
  readonly everyMs: number
  renewedAt: number
}

/**
 * Lets the answers to heartbeats renew a session that holds nothing, which saves its node a request each second. Such renewals promise
 * no time, and the session of a node that falls silent ends as soon as it would have otherwise. A leader keeps one for each member.
 */
export class StandingRenewals {
  readonly #with: StandingCollaborators
  readonly #byNode = new Map<string, Standing>()

  constructor(collaborators: StandingCollaborators) {
    this.#with = collaborators
  }

  /** Begins to renew a session that was just renewed, for `STANDING_MS`. False if the node gets too few heartbeats for that. */
  begin(node: string, session: string): boolean {
    const { clock, state, askedEveryMs } = this.#with
    const now = clock.now()
    for (const [other, { until }] of this.#byNode) if (until < now) this.#byNode.delete(other)
    const everyMs = (state().session(session)?.expiresAfterMs ?? 0) / RENEWALS_PER_TTL
    if (askedEveryMs(node) > everyMs) return false
    this.#byNode.set(node, { session, until: now + STANDING_MS, everyMs, renewedAt: now })
    return true
  }

  /** A member has answered this leader. */
  heard(node: string): void {
    const standing = this.#byNode.get(node)
    if (standing === undefined) return
    const { clock, state, askedEveryMs, prolong } = this.#with
    const now = clock.now()
    if (now + askedEveryMs(node) <= standing.renewedAt + standing.everyMs) return
    // The next run of a killed agent answers too, and must not keep the locks of the last one.
    if (now > standing.until || state().lockedKeys(standing.session).length > 0) {
      this.#byNode.delete(node)
      return
    }
    standing.renewedAt = now
    prolong(standing.session)
  }
}
