import { hash, X509Certificate } from 'node:crypto'
import { domainToASCII } from 'node:url'
import { compareText } from '../../runtime/text.ts'

/** What anybody may know about a certificate. Times are milliseconds since the epoch. */
export interface Certificate {
  /** Follows from the names, so a certificate replaces the one for the same names. */
  readonly id: string
  /** Host names in lower case and ASCII, perhaps with `*.` in front, and IP addresses. Sorted. */
  readonly names: readonly string[]
  /** PEM: the certificate itself, then its issuers. */
  readonly chain: string
  readonly notBefore: number
  readonly notAfter: number
  /** SHA-256 of the DER form, in lower-case hexadecimal. */
  readonly fingerprint: string
  /** The issuer's organisation and common name. */
  readonly issuer: string
  /** URL of the ACME directory at which the cluster ordered it; null if it was imported. */
  readonly directory: string | null
}

/** Reads the first certificate of a chain in PEM, and checks nothing. @throws Error if it is no certificate */
export function describeCertificate(chain: string, directory: string | null = null): Certificate {
  const leaf = new X509Certificate(chain)
  const names = namesOf(leaf)
  return {
    id: idOf(names),
    names,
    chain,
    notBefore: leaf.validFromDate.getTime(),
    notAfter: leaf.validToDate.getTime(),
    fingerprint: hash('sha256', leaf.raw),
    issuer: displayName(leaf.issuer),
    directory,
  }
}

/** The organisation and common name of a subject or issuer. Node escapes commas and the like, as in `DigiCert\, Inc.` */
export function displayName(distinguished = ''): string {
  const values = [...distinguished.matchAll(/^(?:O|CN)=(.*)$/gm)].map(([, value]) => value)
  return values.join(', ').replace(/\\([,+"\\<>;# ])/g, '$1')
}

/** The id of the certificate for these names, in any order: its shortest name, and a hash if there are more. */
export function idOf(names: readonly string[]): string {
  const sorted = sortedNames(names)
  const [shortest = ''] = sorted.toSorted((a, b) => a.length - b.length)
  return sorted.length <= 1 ? shortest : `${shortest}+${hash('sha256', sorted.join(' ')).slice(0, 10)}`
}

/** Each name once, in lower case and in the order of `Certificate.names`. */
export function sortedNames(names: readonly string[]): readonly string[] {
  return [...new Set(names.map((name) => name.toLowerCase()))].sort(compareText)
}

/** The names under which a certificate is valid for `name`: the name itself, and the wildcard one level above it. */
export function coveringNames(name: string): readonly string[] {
  return name.startsWith('*.') || !name.includes('.') ? [name] : [name, name.replace(/^[^.]*/, '*')]
}

/** The part of its lifetime that is left: 1 at its start, 0 or less once it has expired. */
export function shareLeft({ notBefore, notAfter }: Certificate, nowMs: number): number {
  return (notAfter - nowMs) / Math.max(notAfter - notBefore, 1)
}

/** Clients ignore the common name. Node quotes a value with odd characters, and such a value is no host name. */
export function namesOf({ subjectAltName = '' }: X509Certificate): readonly string[] {
  const plain = subjectAltName.replace(/"(?:[^"\\]|\\.)*"/g, '""')
  return sortedNames(
    [...plain.matchAll(/(?:^|, )(?:DNS|IP Address):([^", ]+)(?=,|$)/g)].map(([, name = '']) => name),
  )
}

/** A name or an id as people type it, in the form that certificates have: lower case and ASCII, without a dot at its end. */
export function plainName(typed: string): string {
  const name = typed.trim().toLowerCase().replace(/\.$/, '')
  return /^[ -~]*$/.test(name) ? name : domainToASCII(name) || name
}

/** The certificates in a text, each in PEM, without whatever else it holds. */
export function certificateBlocks(text: string): readonly string[] {
  return text.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? []
}

/** A time in milliseconds since the epoch, as "2027-03-01 12:00 UTC". */
export function timeText(ms: number): string {
  return `${new Date(ms).toISOString().slice(0, 16).replace('T', ' ')} UTC`
}
