import { ChallengeError } from '../ordering/solver.ts'

/** Why a CA would not see the answer to a DNS-01 challenge. Each is the code of a finding. */
export type Dns01Code =
  | 'dns-challenge-no-zone'
  | 'dns-challenge-no-writer'
  | 'dns-challenge-refused'
  | 'dns-challenge-hides-name'
  | 'dns-challenge-not-public'
  | 'dns-challenge-unseen'
  | 'dns-challenge-no-answer'

/** The error with one of these codes. */
export function failure(code: Dns01Code, message: string, mayPass = false): ChallengeError {
  return new ChallengeError(code, message, mayPass)
}
