import { CodedError } from '../../../runtime/errors.ts'
import type { AcmeProblem } from './types.ts'

/**
 * Why a call failed.
 * - `ACME_REFUSED`: the CA said no. `type` says why.
 * - `ACME_RATE_LIMITED`: the CA asks for a pause.
 * - `ACME_UNAVAILABLE`: the CA is down or out of reach, and the call changed nothing.
 * - `ACME_OUTCOME_UNKNOWN`: the answer to a change was lost, broken or a server error. The CA may have made the change.
 * - `ACME_UNTRUSTED`: the certificate of the CA's own server cannot be verified.
 * - `ACME_BAD_ANSWER`: the answer to a question is not what RFC 8555 says.
 * - `ACME_BAD_INPUT`: a URL or a key cannot be used, so nothing was sent.
 */
export type AcmeErrorCode =
  | 'ACME_REFUSED'
  | 'ACME_RATE_LIMITED'
  | 'ACME_UNAVAILABLE'
  | 'ACME_OUTCOME_UNKNOWN'
  | 'ACME_UNTRUSTED'
  | 'ACME_BAD_ANSWER'
  | 'ACME_BAD_INPUT'

interface Details {
  readonly status?: number
  readonly problem?: AcmeProblem | null
  readonly retryAfterMs?: number | null
}

/** A failed call. Its message is one bounded line for the operator and holds no secret. */
export class AcmeError extends CodedError<AcmeErrorCode> {
  override name = 'AcmeError'
  /** Of the HTTP response; null without one. */
  readonly status: number | null
  readonly problem: AcmeProblem | null
  /** The pause that the CA asked for, a week at most; null if it named none. */
  readonly retryAfterMs: number | null

  constructor(code: AcmeErrorCode, message: string, { status, problem, retryAfterMs }: Details = {}) {
    super(code, message)
    this.status = status ?? null
    this.problem = problem ?? null
    this.retryAfterMs = retryAfterMs ?? null
  }

  /** The type of the problem, such as `accountDoesNotExist`; null without one. */
  get type(): string | null {
    return this.problem?.type ?? null
  }
}
