import type { HeldLease } from '../../../consensus/client.ts'

/** What a CA wants to see before it believes that the cluster controls a name (RFC 8555, section 8). */
export interface Challenge {
  /** Without `*.`, also for a wildcard. So a name and its wildcard make two challenges with one name. */
  readonly name: string
  readonly token: string
  readonly keyAuthorization: string
}

/** A challenge that the CA would not see. The message says what was seen, and where. */
export class ChallengeError extends Error {
  /** The code of its finding. */
  readonly code: string
  /** The CA may see the answer all the same, for example at another host. The answer stays published until `withdraw`. */
  readonly mayPass: boolean

  constructor(code: string, message: string, mayPass = false) {
    super(message)
    this.code = code
    this.mayPass = mayPass
  }
}

/** Answers one type of challenge, for the holder of the lease `certificates`. Each call may be repeated by the next holder. */
export interface Solver {
  readonly type: 'http-01' | 'dns-01'
  /** Whether it is set up for this name, which may be a wildcard. It asks no outside system. */
  serves(name: string, signal: AbortSignal): Promise<boolean>
  /** Publishes the answers, and resolves when they can be seen wherever the CA may look. @throws ChallengeError */
  present(challenges: readonly Challenge[], lease: HeldLease, signal: AbortSignal): Promise<void>
  /** Removes the answers, also after `present` has failed. Others stay. @throws ChallengeError */
  withdraw(challenges: readonly Challenge[], lease: HeldLease, signal: AbortSignal): Promise<void>
}
