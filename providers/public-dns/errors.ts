import { CodedError } from '../../runtime/errors.ts'

/**
 * Why a writer failed.
 * - `DNS_UNAVAILABLE`: no answer, or a broken one. Time may mend it.
 * - `DNS_RATE_LIMITED`: the service asks for a pause.
 * - `DNS_DENIED`: the secret, a right, the clock or the zone is wrong. A person has to mend it.
 * - `DNS_FENCED`: this node has lost the lease, or a later holder has written.
 */
type DnsWriterErrorCode = 'DNS_UNAVAILABLE' | 'DNS_RATE_LIMITED' | 'DNS_DENIED' | 'DNS_FENCED'

/** A failure of a writer. Its message is one sentence for the operator and holds no secret. */
export class DnsWriterError extends CodedError<DnsWriterErrorCode> {
  override name = 'DnsWriterError'
  /** The pause that the service asked for, within a bound; null if it named none. */
  readonly retryAfterMs: number | null

  constructor(code: DnsWriterErrorCode, message: string, retryAfterMs: number | null = null) {
    super(code, message)
    this.retryAfterMs = retryAfterMs
  }
}
