import type { Duplex } from 'node:stream'
import type { Timers } from '../../../runtime/clock.ts'
import { messageOf } from '../../../runtime/errors.ts'
import { within } from '../../../runtime/wait.ts'
import { firstSign } from '../bytes/first-sign.ts'
import type { Splice } from '../bytes/splice.ts'
import type { CopyDialer } from '../dialer.ts'
import { codeOf } from '../errors.ts'
import type { Upstream } from '../traffic.ts'
import type { BreakerAttempt } from './breaker.ts'
import type { CopyCandidate } from './picker.ts'

/** What this node has learnt of the protocol of a service. Without it, silence would say nothing. */
export interface ProtocolTraits {
  /** A copy has sent a byte. A receiver of logs never does. */
  answers: boolean
  /** The last copy that sent a byte did so unasked, as MySQL or SSH do. */
  greets: boolean
}

/** The connection of a client, as an attempt sees it. */
export class WaitingClient {
  readonly socket: Duplex
  /** Settles when it has sent a byte or closed its side. */
  readonly stirred: Promise<unknown>
  hasSpoken = false
  /** It has closed its side or reset the connection, which explains why a copy does so too. */
  hasLeft = false

  constructor(socket: Duplex) {
    this.socket = socket
    this.stirred = firstSign(socket).then((sign) => {
      this.hasSpoken = sign === 'data'
    })
    const left = (): void => {
      this.hasLeft = true
    }
    socket.once('end', left).once('error', left)
  }
}

/** What one attempt works with. */
export interface AttemptCollaborators {
  readonly dialer: Pick<CopyDialer, 'dial'>
  readonly clock: Timers
  readonly traits: ProtocolTraits
  /** Called if this attempt opens the breaker. */
  onTrip(): void
}

/** A copy stalls if it takes longer than this to accept, to greet, or to begin its first answer. */
export const STALL_MS = 2000
/** The last copy gets time for two lost SYNs. */
const LAST_CONNECT_MS = 5000
/** Docker's proxy accepts, and closes when its container refuses. After a failure the client's bytes wait this long for that. */
const PROBATION_MS = 100

/**
 * Tries to join a client to one copy, and tells the copy's breaker how it went. Unless it answers a splice, no byte has passed in
 * either direction. `declined`: the copy is sound, but busy or forbidden.
 * @param isLast there is no other copy to try, so it waits longer
 */
export async function attempt(
  caller: WaitingClient,
  { copy, load }: CopyCandidate,
  { isLast, signal }: { readonly isLast: boolean; readonly signal: AbortSignal },
  { dialer, clock, traits, onTrip }: AttemptCollaborators,
): Promise<Splice | 'failed' | 'declined'> {
  const verdict = load.breaker.begin(onTrip)
  const startMs = clock.now()
  const late = new AbortController()
  const timer = clock.after(isLast ? LAST_CONNECT_MS : STALL_MS, () => late.abort())
  let upstream: Upstream
  try {
    upstream = await dialer.dial(copy, AbortSignal.any([signal, late.signal]))
  } catch (error) {
    const isDeclined = ['RCH_BUSY', 'RCH_FORBIDDEN'].includes(codeOf(error))
    if (isDeclined || signal.aborted) verdict.undecided()
    else
      verdict.failed(
        late.signal.aborted ? 'did not accept a connection in time' : `failed: ${messageOf(error)}`,
      )
    return isDeclined ? 'declined' : 'failed'
  } finally {
    timer.cancel()
  }
  load.measured(clock.now() - startMs)
  const opening = new Opening(caller, upstream, verdict, { clock, traits, signal })
  if ((await opening.isSound(isLast)) && !signal.aborted) return opening.join()
  verdict.undecided()
  upstream.abort()
  return 'failed'
}

/** An upstream from the moment it is connected until the copy's first byte. */
class Opening {
  readonly #caller: WaitingClient
  readonly #upstream: Upstream
  readonly #verdict: BreakerAttempt
  readonly #with: Pick<AttemptCollaborators, 'clock' | 'traits'> & { readonly signal: AbortSignal }
  readonly #heard: Promise<'data' | 'ended'>

  constructor(
    caller: WaitingClient,
    upstream: Upstream,
    verdict: BreakerAttempt,
    collaborators: Pick<AttemptCollaborators, 'clock' | 'traits'> & { readonly signal: AbortSignal },
  ) {
    this.#caller = caller
    this.#upstream = upstream
    this.#verdict = verdict
    this.#with = collaborators
    this.#heard = upstream.heard()
  }

  /** Waits until one side has a byte, for `STALL_MS` at most. False if the copy has failed before that. */
  async isSound(isLast: boolean): Promise<boolean> {
    const { clock, traits } = this.#with
    const stirred = this.#verdict.followsFailure
      ? within(clock, PROBATION_MS, this.#heard, () => 'stirred').then(() => this.#caller.stirred)
      : this.#caller.stirred
    const first = await this.#until(Promise.race([this.#heard, stirred.then(() => 'stirred' as const)]))
    if (first === 'data') traits.greets = !this.#caller.hasSpoken
    else if (first === 'stirred' && this.#caller.hasSpoken) traits.greets = false
    else if (first === 'ended') {
      this.#verdict.failed('accepted a connection and closed it')
      return false
    } else if (first === 'late' && traits.greets) {
      this.#verdict.failed('accepted a connection and did not greet')
      return isLast
    } else if (first === 'late') this.#verdict.undecided()
    return true
  }

  /** From here on the connection stays with this copy, but the breaker still learns whether the copy answers. */
  join(): Splice {
    const splice = this.#upstream.join(this.#caller.socket)
    void this.#judge()
    return splice
  }

  async #judge(): Promise<void> {
    const { traits, signal } = this.#with
    const first = await this.#until(this.#heard)
    const { hasSpoken, hasLeft } = this.#caller
    if (first === 'data' || !hasSpoken || signal.aborted) this.#verdict.undecided()
    else if (first === 'ended' && !hasLeft) this.#verdict.failed('closed a connection without an answer')
    else if (!traits.answers) this.#verdict.succeeded()
    else if (first === 'late') this.#verdict.failed('did not answer the first bytes in time')
    else this.#verdict.undecided()
    if ((await this.#heard) !== 'data') return
    traits.answers = true
    this.#verdict.succeeded()
  }

  #until<T>(work: Promise<T>): Promise<T | 'late'> {
    return within<T | 'late'>(this.#with.clock, STALL_MS, work, () => 'late')
  }
}
