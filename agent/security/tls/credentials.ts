import { X509Certificate } from 'node:crypto'
import { createSecureContext } from 'node:tls'
import type { Logger } from 'pino'
import { fileVersions, type KeyPair } from '../../config/certificate-files.ts'

/** What a TLS server needs. `ca` holds the authorities of its clients. */
export interface ServerSecrets extends KeyPair {
  readonly ca: string | undefined
}

/** The certificate that a node serves. Times are in ISO 8601. */
export interface CertificateReport {
  readonly subject: string
  readonly issuer: string
  readonly names: string
  readonly notBefore: string
  readonly notAfter: string
  readonly fingerprint: string
}

/** Where the secrets come from. Both functions throw an Error for the operator. */
interface CredentialSources {
  readonly pair: () => KeyPair
  readonly clientCa: (() => string) | null
  readonly now: () => number
  readonly log: Logger
}

const LOOK_MS = 1000

/** Makes a function that answers what `read` does, and calls it again only when one of the files has changed. */
export function whenChanged<T>(paths: readonly string[], read: () => T): () => T {
  let last: { readonly versions: string; readonly value: T } | undefined
  return () => {
    const versions = fileVersions(paths)
    if (last?.versions !== versions) last = { versions, value: read() }
    return last.value
  }
}

/**
 * The last usable secrets of the HTTPS server. It looks for new ones when it is asked, at most once a second. So an idle agent
 * does nothing, and a host that wakes from sleep serves no expired certificate.
 */
export class TlsCredentials {
  readonly #with: CredentialSources
  #secrets: ServerSecrets | null = null
  #problem: string | null = null
  #lookedAt = Number.NEGATIVE_INFINITY

  constructor(sources: CredentialSources) {
    this.#with = sources
  }

  /** The same object as long as nothing has changed; null while there is no certificate. */
  current(): ServerSecrets | null {
    const now = this.#with.now()
    if (this.#secrets === null || now - this.#lookedAt >= LOOK_MS) {
      this.#lookedAt = now
      this.#look()
    }
    return this.#secrets
  }

  /** The certificate in use, and why a newer one cannot be used. */
  report(): { readonly certificate: CertificateReport | null; readonly problem: string | null } {
    const secrets = this.current()
    return { certificate: secrets === null ? null : describe(secrets.cert), problem: this.#problem }
  }

  #look(): void {
    const { pair, clientCa, log } = this.#with
    const before = this.#secrets
    const problems: string[] = []
    const attempt = <T>(read: () => T): T | null => {
      try {
        return read()
      } catch (error) {
        problems.push((error as Error).message)
        return null
      }
    }
    // A damaged file of one kind must not hold back the renewal of the other.
    const own = attempt(pair) ?? before
    const ca = clientCa === null ? undefined : (attempt(clientCa) ?? before?.ca ?? null)
    if (own !== null && ca !== null && (own.cert !== before?.cert || ca !== before.ca)) {
      const next = { cert: own.cert, key: own.key, ca }
      if (attempt(() => createSecureContext(next)) !== null) {
        this.#secrets = next
        log.info({ notAfter: describe(own.cert).notAfter }, 'HTTPS uses new certificates')
      }
    }
    const problem = problems.join('; ') || null
    if (problem !== null && problem !== this.#problem) log.warn(`HTTPS has no new certificate: ${problem}`)
    this.#problem = problem
  }
}

function describe(cert: string): CertificateReport {
  const {
    subject = '',
    issuer = '',
    subjectAltName = '',
    validFromDate,
    validToDate,
    fingerprint256,
  } = new X509Certificate(cert)
  return {
    subject: subject.replaceAll('\n', ', '),
    issuer: issuer.replaceAll('\n', ', '),
    names: subjectAltName,
    notBefore: validFromDate.toISOString(),
    notAfter: validToDate.toISOString(),
    fingerprint: fingerprint256,
  }
}
