import { X509Certificate } from 'node:crypto'
import { abridged, shorten } from '../../../runtime/text.ts'
import { namesOf, timeText } from '../certificate.ts'
import { publicDer } from './keys.ts'

/** The object identifiers, in DER, of embedded proofs of Certificate Transparency and of the CA/Browser Forum's policies DV, OV, IV and EV. */
const PUBLIC_MARKS = [
  '060a2b06010401d679020402',
  '060667810c010201',
  '060667810c010202',
  '060667810c010203',
  '060567810c0101',
].map((hex) => Buffer.from(hex, 'hex'))

/** Null unless all that an import needs of it can be read. */
export function certificateFromDer(der: Buffer): X509Certificate | null {
  try {
    const certificate = new X509Certificate(der)
    const { publicKey, validFromDate, validToDate } = certificate
    publicDer(publicKey)
    return Number.isNaN(validFromDate.getTime() + validToDate.getTime()) ? null : certificate
  } catch {
    return null
  }
}

/** Whether the key of `issuer` has signed it, under the name that it gives. */
export function isIssuedBy(certificate: X509Certificate, issuer: X509Certificate): boolean {
  try {
    return certificate.checkIssued(issuer) && certificate.verify(issuer.publicKey)
  } catch {
    // A root of this system may have a key that OpenSSL cannot read.
    return false
  }
}

/** Unlike `isIssuedBy`, this does not ask whether it may sign certificates. */
export function isSelfSigned(certificate: X509Certificate): boolean {
  return certificate.subject === certificate.issuer && certificate.verify(certificate.publicKey)
}

/** Whether it bears the marks of a CA that browsers trust. Anybody can copy them, so this only guards against mistakes. */
export function looksPublic({ raw }: X509Certificate): boolean {
  return PUBLIC_MARKS.some((mark) => raw.includes(mark))
}

/** Why it is not valid at this time, as in "it expired on …"; null if it is. */
export function lapse({ validFromDate, validToDate }: X509Certificate, nowMs: number): string | null {
  if (validToDate.getTime() <= nowMs) return `expired on ${timeText(validToDate.getTime())}`
  return validFromDate.getTime() > nowMs ? `is not valid before ${timeText(validFromDate.getTime())}` : null
}

/** What a message calls it: "a.example.com, b.example.com and 3 more", or its common name if it has no others. */
export function nameOf(certificate: X509Certificate): string {
  return abridged(namesOf(certificate), 3) || quotedName(certificate.subject)
}

/** The common name of a subject or an issuer, or else all of it, in double quotes. */
export function quotedName(name: string | undefined = ''): string {
  return `"${shorten(/^CN=(.*)$/m.exec(name)?.[1] ?? name.replaceAll('\n', ', '), 80)}"`
}
