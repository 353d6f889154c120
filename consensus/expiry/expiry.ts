import type { Logger } from 'pino'
import type { Clock } from '../../runtime/clock.ts'
import type { StateMachine } from '../state/state-machine.ts'
import type { Command, LogRecord } from '../state/types.ts'

/** Ends what nobody renews, on the leader only. Times are milliseconds of the monotonic clock. */
export interface Expiry {
  /**
   * Gives everything its full time again: this node has become leader, or was paused so that nobody could renew
   * anything.
   */
  restart(): void
  /** This node no longer leads. */
  clear(): void
  /** A command was applied. */
  applied(command: Command): void
  /** Proposes the end of everything whose time is over. */
  endExpired(now: number): void
}

export interface ExpiryCollaborators {
  readonly clock: Clock
  readonly log: Logger
  readonly state: () => StateMachine
  readonly isLeader: () => boolean
  readonly propose: (record: Omit<LogRecord, 'at'>) => Promise<unknown>
}

/** Combines several expiries into one. */
export function allExpiries(expiries: readonly Expiry[]): Expiry {
  return {
    restart() {
      for (const expiry of expiries) expiry.restart()
    },
    clear() {
      for (const expiry of expiries) expiry.clear()
    },
    applied(command) {
      for (const expiry of expiries) expiry.applied(command)
    },
    endExpired(now) {
      for (const expiry of expiries) expiry.endExpired(now)
    },
  }
}
