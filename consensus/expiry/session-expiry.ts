import { isConsensusError, LogSealed, noLeader } from '../errors.ts'
import type { Command, Session } from '../state/types.ts'
import type { Expiry, ExpiryCollaborators } from './expiry.ts'
import { SessionTimers } from './session-timers.ts'

/** Ends the sessions that nobody renews, on the leader only and through the log. */
export class SessionExpiry implements Expiry {
  /** Proposer of the ends: this node since its start. */
  readonly #origin: string
  readonly #with: ExpiryCollaborators
  readonly #timers = new SessionTimers()
  #sequence = 0

  constructor(origin: string, collaborators: ExpiryCollaborators) {
    this.#origin = origin
    this.#with = collaborators
  }

  /**
   * Gives every session its full time again: this node has become leader, or was paused so that nobody could renew
   * anything.
   */
  restart(): void {
    this.#timers.armAll(this.#with.state().sessions(), this.#with.clock.now())
  }

  /** This node no longer leads. */
  clear(): void {
    this.#timers.clear()
  }

  /** A command was applied. */
  applied(command: Command): void {
    if (command.type === 'session.destroy') this.#timers.remove(command.id)
    if (command.type === 'session.create') this.#arm(command.session.id)
  }

  #arm(id: string, receipt?: string, forMs?: number): void {
    const session = this.#with.state().session(id)
    if (session !== undefined && this.#with.isLeader())
      this.#timers.arm(session, this.#with.clock.now(), receipt, forMs)
  }

  /**
   * Gives a session its full time again; null if there is no such session. With `receipt`, its holder can `shorten` that time.
   * `forMs`: see `RenewOptions`.
   * @throws ConsensusError `CST_NO_LEADER` while the end of the session is under way: it is not known yet whether it
   *   still counts.
   */
  renew(id: string, receipt?: string, forMs?: number): Session | null {
    // The leader of the next log may be counting already.
    if (this.#with.state().seal !== null) throw new LogSealed()
    const session = this.#with.state().session(id)
    if (session === undefined) return null
    if (this.#timers.isEnding(id)) throw noLeader()
    this.#arm(id, receipt, forMs)
    return session
  }

  /** As `renew`, for a caller that promises nothing. Does nothing where that would throw. */
  prolong(id: string): void {
    if (this.#with.state().seal === null && !this.#timers.isEnding(id)) this.#arm(id)
  }

  /** Lets a session end in `leftMs` if `receipt` is that of its latest renewal. Answers whether its end has come forward. */
  shorten(id: string, receipt: string, leftMs: number): boolean {
    return (
      Number.isFinite(leftMs) &&
      leftMs >= 0 &&
      this.#timers.shorten(id, receipt, this.#with.clock.now() + leftMs)
    )
  }

  endExpired(now: number): void {
    for (const id of this.#timers.expired(now)) this.#end(id)
  }

  #end(id: string): void {
    // From now on it cannot be renewed: a quorum may already have the entry that ends it.
    this.#timers.end(id)
    const sequence = ++this.#sequence
    this.#with.log.info({ session: id }, 'session expired')
    const command: Command = { type: 'session.destroy', id }
    this.#with
      .propose({ origin: this.#origin, sequence, acknowledged: sequence, command })
      .catch((error: unknown) => {
        // The entry may still be in the log and be applied later: no renewal may promise time until that is known.
        if (isConsensusError(error, 'CST_OUTCOME_UNKNOWN')) return
        // The entry was not applied. The next leader gives the session its time again; if that is still this node, so
        // must it.
        this.#arm(id)
      })
  }
}
