import type { Logger } from 'pino'
import type { Clock } from '../../runtime/clock.ts'
import { outcomeUnknown } from '../errors.ts'
import { allExpiries, type Expiry } from '../expiry/expiry.ts'
import { KeyExpiry } from '../expiry/key-expiry.ts'
import { SessionExpiry } from '../expiry/session-expiry.ts'
import type { StateMachine } from '../state/state-machine.ts'
import type { Command, CommandResult, LogRecord, Session } from '../state/types.ts'
import { Proposer } from './proposer.ts'

/** If etcd or this process stood still for longer, nobody could renew anything, and that time does not count. */
const STALL_MS = 1500

interface Acting {
  readonly state: StateMachine
  readonly ownTerm: number | null
  proposeLocal(record: Omit<LogRecord, 'at'>): Promise<CommandResult>
}

/** Ends the sessions and keys that nobody renews, while the log gives this node the term. */
export class Timekeeper {
  readonly #node: Acting
  readonly #log: Logger
  readonly #sessions: SessionExpiry
  readonly #all: Expiry
  readonly #proposer = new Proposer()
  #term: number | null = null
  #countedAt = 0

  constructor(node: Acting, { clock, log }: { readonly clock: Clock; readonly log: Logger }) {
    this.#node = node
    this.#log = log
    const expiring = {
      clock,
      log,
      state: () => node.state,
      isLeader: () => node.ownTerm !== null,
      // The proposer numbers the commands anew, because etcd may order them otherwise than they were sent.
      propose: ({ command }: { readonly command: Command }) => this.#end(command),
    }
    this.#sessions = new SessionExpiry('', expiring)
    this.#all = allExpiries([this.#sessions, new KeyExpiry('', expiring)])
  }

  /** Gives everything its full time again. An end that is under way is forgotten only with its term, which makes it void. */
  restart(): void {
    const term = this.#node.ownTerm
    if (term !== this.#term) {
      this.#all.clear()
      const isLeader = term !== null
      this.#log.info(
        { term, isLeader },
        isLeader ? 'this node leads the cluster' : 'this node leads no longer',
      )
    }
    this.#term = term
    if (term !== null) this.#all.restart()
  }

  applied(command: Command): void {
    this.#all.applied(command)
  }

  /** `SessionExpiry.renew`. @throws ConsensusError */
  renew(id: string, receipt?: string, forMs?: number): Session | null {
    return this.#sessions.renew(id, receipt, forMs)
  }

  /** `SessionExpiry.shorten`. */
  shorten(id: string, receipt: string, leftMs: number): void {
    this.#sessions.shorten(id, receipt, leftMs)
  }

  /** `silentMs`: how long ago etcd last answered. */
  tick(now: number, silentMs: number): void {
    if (silentMs > STALL_MS) return
    const answeredAt = now - silentMs
    if (answeredAt - this.#countedAt > STALL_MS) this.restart()
    this.#countedAt = answeredAt
    this.#all.endExpired(now)
  }

  async #end(command: Command): Promise<void> {
    const term = this.#node.ownTerm
    const lasts = () => term !== null && this.#node.ownTerm === term
    try {
      await this.#proposer.propose(command, (record) => this.#node.proposeLocal(record), lasts)
    } catch (error) {
      // A plain refusal makes the session renewable again, but a later term may be ending it by now.
      throw lasts() ? error : outcomeUnknown(error)
    }
  }
}
