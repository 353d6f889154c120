import { randomBytes } from 'node:crypto'
import { type Certificate, idOf } from '../../../../providers/certificates/certificate.ts'

/** The description of an imported certificate that does not exist. */
export function certificateFor(names: readonly string[], more: Partial<Certificate> = {}): Certificate {
  const fingerprint = randomBytes(32).toString('hex')
  const terms = { notBefore: 0, notAfter: 1e12, issuer: 'CA', directory: null }
  return { id: idOf(names), names, chain: '', fingerprint, ...terms, ...more }
}
