import { createPrivateKey, X509Certificate } from 'node:crypto'
import { type Certificate, certificateBlocks, describeCertificate } from '../certificate.ts'
import { OrderFailure } from './failure.ts'

/** Reads what a CA has issued for this name and key. Its dates are left to the caller. @throws OrderFailure */
export function readIssued(chain: string, name: string, key: string, directory: string): Certificate {
  const [leaf, ...issuers] = certificateBlocks(chain).map((pem) => new X509Certificate(pem))
  if (!leaf?.checkPrivateKey(createPrivateKey(key))) throw badCertificate('is for another key')
  const certificate = describeCertificate(chain, directory)
  // Some CAs add `www.` or the name below a wildcard.
  if (!certificate.names.includes(name)) throw badCertificate(`is for "${certificate.names.join(', ')}"`)
  if (issuers.length > 0 && !issuers.some((issuer) => leaf.verify(issuer.publicKey)))
    throw badCertificate('is not signed by the issuer that came with it')
  return certificate
}

/** The failure for a certificate that must not be served. */
export function badCertificate(fault: string): OrderFailure {
  const problem = { code: 'ca-bad-certificate', message: `the certificate that the CA has issued ${fault}` }
  return new OrderFailure(problem, { endsOrder: true, isCostly: true })
}
