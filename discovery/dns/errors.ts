import { CodedError } from '../../runtime/errors.ts'

/** Stable codes of the errors of discovery/dns. A code is never reused for another meaning. */
type DnsErrorCode = 'DNS_PORT_IN_USE' | 'DNS_LISTEN_FAILED' | 'DNS_RECURSOR_IS_SELF'

/** An expected failure of the DNS server; the message is a sentence for the operator. */
class DnsError extends CodedError<DnsErrorCode> {
  override name = 'DnsError'
}

/** The error for an address that cannot be listened on. `error` is Node's. */
export function listenError(host: string, port: number, error: unknown): DnsError {
  const { code } = error as NodeJS.ErrnoException
  const at = `port ${port} on ${host}`
  if (code === 'EADDRINUSE') {
    return new DnsError(
      'DNS_PORT_IN_USE',
      `${at} is taken by another program: stop it, or set dns.listen to another address`,
      { cause: error },
    )
  }
  const why = code === 'EACCES' ? 'not permitted for this user' : String(code ?? error)
  return new DnsError('DNS_LISTEN_FAILED', `cannot listen for DNS on ${at}: ${why}; see dns.listen`, {
    cause: error,
  })
}

/** The error for a recursor that is this server itself. */
export function recursorIsSelf(host: string, port: number): DnsError {
  return new DnsError(
    'DNS_RECURSOR_IS_SELF',
    `dns.recursors names ${host} port ${port}, which is this server itself: name the resolver to ask instead`,
  )
}
