import type { Logger } from 'pino'
import type { Clock } from '../../runtime/clock.ts'
import type { ConsensusClient, StateView } from '../client.ts'
import type { LeaseLocks } from './lease-locks.ts'
import { LeaseSession } from './lease-session.ts'
import { claimSessionName } from './session-names.ts'

interface LeaseAbsenceOptions {
  readonly node: string
  readonly nodeId: string
  readonly prefix: string
  readonly lockDelayMs: number
  readonly safetyMs?: number
  readonly sessionSuffix?: string
}

interface LeaseAbsenceCollaborators {
  readonly client: ConsensusClient
  readonly clock: Clock
  readonly log: Logger
  readonly locks: LeaseLocks
}

/**
 * Keeps leases while their agent restarts. One transaction passes them to a session with a longer TTL, which nobody renews, and the
 * next run passes them back. To all other nodes that is a lease that stays held, so agents of earlier releases respect it too.
 */
export class LeaseAbsence {
  readonly #options: LeaseAbsenceOptions
  readonly #with: LeaseAbsenceCollaborators
  readonly #name: string

  constructor(options: LeaseAbsenceOptions, collaborators: LeaseAbsenceCollaborators) {
    this.#options = options
    this.#with = collaborators
    this.#name = claimSessionName(options.prefix, options.nodeId, '-absence')
  }

  /**
   * Passes leases from the session `from` to one that lasts `ttlMs`, and answers that. Null if `from` has lost one of them.
   * @throws ConsensusError; the leases may then have passed or not
   */
  async begin(
    names: readonly string[],
    from: string,
    ttlMs: number,
    signal: AbortSignal,
  ): Promise<LeaseSession | null> {
    const session = new LeaseSession(
      { ...this.#options, name: this.#name, ttlMs, behavior: 'delete' },
      this.#with,
    )
    await session.keep(signal)
    return (await this.#with.locks.pass(names, from, session.id ?? '', signal)) ? session : null
  }

  /**
   * Returns the leases that an absence of this node holds, and its session; null if there are none. The session that a release with
   * other times has left in a crash counts as an absence too.
   */
  find(view: StateView): { readonly names: readonly string[]; readonly session: string } | null {
    const { prefix, nodeId, sessionSuffix } = this.#options
    const isLeftBehind = (name = ''): boolean =>
      name.endsWith(` ${nodeId}`) && name !== claimSessionName(prefix, nodeId, sessionSuffix)
    const held = this.#with.locks
      .read(view)
      .filter(({ session }) => session !== null && isLeftBehind(view.session(session)?.name))
    const session = held[0]?.session
    if (!session) return null
    return { session, names: held.filter((lease) => lease.session === session).map(({ name }) => name) }
  }
}
