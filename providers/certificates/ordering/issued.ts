import { createPrivateKey, X509Certificate } from 'node:crypto'
import { type Certificate, certificateBlocks, describeCertificate } from '../certificate.ts'
import { OrderFailure } from './failure.ts'

/** Parses an issued chain, and checks its key, name and signature. The caller checks the dates. @throws OrderFailure */
export function readIssued(chain: string, name: string, key: string, directory: string): Certificate {
  const [leaf, ...issuers] = certificateBlocks(chain).map((pem) => new X509Certificate(pem))
  if (!leaf?.checkPrivateKey(createPrivateKey(key))) throw badCertificate('is for another key')
  const certificate = describeCertificate(chain, directory)
  // Extra names are accepted, because some CAs add `www.` or the base domain of a wildcard.
  if (!certificate.names.includes(name)) throw badCertificate(`is for "${certificate.names.join(', ')}"`)
  if (issuers.length > 0 && !issuers.some((issuer) => leaf.verify(issuer.publicKey)))
    throw badCertificate('is not signed by the issuer that came with it')
  return certificate
}

/** Creates the failure for an issued certificate that must not be served. */
export function badCertificate(fault: string): OrderFailure {
  const problem = { code: 'ca-bad-certificate', message: `the certificate that the CA has issued ${fault}` }
  return new OrderFailure(problem, { endsOrder: true, isCostly: true })
}
