import type { HeldLease } from '../../../consensus/client.ts'

/** A challenge with which the cluster proves to a CA that it controls a name (RFC 8555, section 8). */
export interface Challenge {
  /** The name without `*.`. The challenges for a domain and for its wildcard therefore have the same name. */
  readonly name: string
  readonly token: string
  readonly keyAuthorization: string
}

/** A solver could not publish, verify or withdraw a challenge response. The message says what was observed, and where. */
export class ChallengeError extends Error {
  /** The code of its finding. */
  readonly code: string
  /** The CA may still see the response, for example at another host. The response stays published until `withdraw`. */
  readonly mayPass: boolean

  constructor(code: string, message: string, mayPass = false) {
    super(message)
    this.code = code
    this.mayPass = mayPass
  }
}

/** Publishes the responses to one type of challenge for the lease holder. Calls must be idempotent: the next holder may repeat them. */
export interface Solver {
  readonly type: 'http-01' | 'dns-01'
  /** Whether the solver is configured for this name or wildcard. It contacts no external system. */
  serves(name: string, signal: AbortSignal): Promise<boolean>
  /** Publishes the responses, and resolves when they are visible wherever the CA may check. @throws ChallengeError */
  present(challenges: readonly Challenge[], lease: HeldLease, signal: AbortSignal): Promise<void>
  /** Removes the responses to these challenges only. It is also called after `present` has failed. @throws ChallengeError */
  withdraw(challenges: readonly Challenge[], lease: HeldLease, signal: AbortSignal): Promise<void>
}
