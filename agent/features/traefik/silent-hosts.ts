import { setImmediate as turn } from 'node:timers/promises'
import type { Logger } from 'pino'
import { splitHostPort } from '../../../discovery/health/probes/address.ts'
import { isBehindNat } from '../../../discovery/membership/nat.ts'
import type { Member, Membership } from '../../../discovery/membership/types.ts'
import type { Timers } from '../../../runtime/clock.ts'
import { placeAnswers } from '../../../runtime/takes-connections.ts'
import { within } from '../../../runtime/wait.ts'

/** What {@link SilentHosts} works with. */
interface SilentHostsCollaborators {
  readonly membership: Pick<Membership, 'onChange'>
  /** False while nothing uses the result. */
  readonly isWanted: () => boolean
  /** Resolves with true if the host of a `host:port` answers a connection. Never rejects. Default {@link hostAnswers}. */
  readonly dial?: (address: string, signal: AbortSignal) => Promise<boolean>
  readonly clock: Timers
  readonly log: Logger
}

/** How long to wait after each dial. There are three, because the kernel would resend a lost SYN only after a second. */
const WAITS_MS = [100, 100, 400]
/** With more suspects than this, further ones keep their traffic until they have failed. */
const SUSPECTS_MAX = 64

/**
 * Knows the suspect members whose host does not answer this one. A suspicion alone says too little: the agent there may only be
 * busy, or the accuser may be the one that was cut off. The kernel of a running host answers a connection in both cases.
 */
export class SilentHosts {
  readonly #with: SilentHostsCollaborators
  /** By name. */
  readonly #suspects = new Map<string, AbortController>()
  readonly #silent = new Set<string>()
  #stopFollowing = () => {}

  constructor(collaborators: SilentHostsCollaborators) {
    this.#with = collaborators
  }

  /** A member is among them until it refutes the suspicion or has failed. */
  names(): ReadonlySet<string> {
    return new Set(this.#silent)
  }

  async start(): Promise<void> {
    this.#stopFollowing = this.#with.membership.onChange((member) => this.#changed(member))
  }

  async stop(): Promise<void> {
    this.#stopFollowing()
    for (const name of this.#suspects.keys()) this.#forget(name)
  }

  #changed(member: Member): void {
    if (member.status !== 'suspect') this.#forget(member.name)
    else if (this.#with.isWanted() && !this.#suspects.has(member.name) && this.#suspects.size < SUSPECTS_MAX)
      void this.#examine(member)
  }

  #forget(name: string): void {
    this.#suspects.get(name)?.abort()
    this.#suspects.delete(name)
    this.#silent.delete(name)
  }

  async #examine(member: Member): Promise<void> {
    const { name, address } = member
    const { clock, log, dial = hostAnswers } = this.#with
    const dials = new AbortController()
    const { signal } = dials
    this.#suspects.set(name, dials)
    const over = new Promise<void>((resolve) => signal.addEventListener('abort', () => resolve()))
    for (const waitMs of WAITS_MS) {
      if (signal.aborted) return
      // A host behind NAT cannot be asked, and its traffic needs its agent. So only a refutation counts.
      if (!isBehindNat(member)) void dial(address, signal).then((answers) => answers && dials.abort())
      await within(clock, waitMs, over, () => {})
    }
    // If this process was held up, an answer may be waiting unread.
    await turn()
    if (signal.aborted) return
    dials.abort()
    this.#silent.add(name)
    log.info({ member: name }, 'a suspect host does not answer; Traefik prefers other copies')
  }
}

/** Whether the host of `host:port` accepts or refuses a connection before the signal. Never rejects. */
export function hostAnswers(address: string, signal: AbortSignal): Promise<boolean> {
  const target = splitHostPort(address)
  return target === null ? Promise.resolve(true) : placeAnswers(target, signal)
}
