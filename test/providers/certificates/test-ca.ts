import {
  createPublicKey,
  generateKeyPairSync,
  type KeyObject,
  randomBytes,
  sign,
  X509Certificate,
} from 'node:crypto'
import { AsnConvert, OctetString } from '@peculiar/asn1-schema'
import * as x509 from '@peculiar/asn1-x509'
import { describeCertificate } from '../../../providers/certificates/certificate.ts'
import { alternativeNames, extension } from '../../../runtime/x509.ts'

export const DAY_MS = 86_400_000

export interface Terms {
  /** Milliseconds since the epoch. Default: an hour ago, and in 90 days. */
  notBefore?: number
  notAfter?: number
  /** A private or public key. Default: a new one on P-256. */
  key?: KeyObject
  /** As DER has it. Default: a random one. */
  serial?: Buffer
  /** Renewal information needs one. Default: none. */
  issuerKeyId?: Buffer
  /** Bytes of an extension that nobody reads, for the size of a public CA's certificates. */
  paddingBytes?: number
}

/** A root and an intermediate. `issue` answers the PEM of the leaf, of leaf and intermediate, and of the key. */
export function makeCa(name = 'Test', terms: Terms = {}) {
  const long = { notBefore: 0, notAfter: Date.now() + 3650 * DAY_MS }
  const ca = [extension(x509.id_ce_basicConstraints, new x509.BasicConstraints({ cA: true }), true)]
  const root = certify(`${name} Root`, null, ca, long)
  const intermediate = certify(`${name} Intermediate`, root, ca, { ...long, ...terms })
  const issue = (names: readonly string[], terms: Terms = {}) => {
    const extensions = [
      alternativeNames(names),
      extension(x509.id_ce_extKeyUsage, new x509.ExtendedKeyUsage([x509.id_kp_serverAuth])),
    ]
    if (terms.issuerKeyId !== undefined) {
      const keyIdentifier = new x509.KeyIdentifier(Uint8Array.from(terms.issuerKeyId).buffer)
      const identifier = new x509.AuthorityKeyIdentifier({ keyIdentifier })
      extensions.push(extension(x509.id_ce_authorityKeyIdentifier, identifier))
    }
    const leaf = certify(names[0] ?? '', intermediate, extensions, terms)
    const chain = leaf.pem + intermediate.pem
    const key = leaf.key.type === 'private' ? String(leaf.key.export({ type: 'pkcs8', format: 'pem' })) : ''
    return { leaf: leaf.pem, chain, key, certificate: describeCertificate(chain) }
  }
  return { root: root.pem, intermediate: intermediate.pem, issue }
}

export function certify(
  name: string,
  issuer: { subject: x509.Name; key: KeyObject } | null,
  extensions: x509.Extension[],
  terms: Terms,
) {
  const { notBefore = Date.now() - 3_600_000, notAfter = Date.now() + 90 * DAY_MS } = terms
  const key = terms.key ?? generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey
  const value = new x509.AttributeValue({ utf8String: name.slice(0, 64) })
  const subject = new x509.Name([
    new x509.RelativeDistinguishedName([new x509.AttributeTypeAndValue({ type: '2.5.4.3', value })]),
  ])
  const algorithm = new x509.AlgorithmIdentifier({ algorithm: '1.2.840.10045.4.3.2' })
  const second = (ms: number) => new Date(ms - (ms % 1000))
  const spki = (key.type === 'public' ? key : createPublicKey(key)).export({ type: 'spki', format: 'der' })
  const padding = terms.paddingBytes
    ? [extension('2.999.1', new OctetString(randomBytes(terms.paddingBytes)))]
    : []
  const tbsCertificate = new x509.TBSCertificate({
    version: x509.Version.v3,
    serialNumber: Uint8Array.from(terms.serial ?? [1, ...randomBytes(16)]).buffer,
    signature: algorithm,
    issuer: issuer?.subject ?? subject,
    validity: new x509.Validity({ notBefore: second(notBefore), notAfter: second(notAfter) }),
    subject,
    subjectPublicKeyInfo: AsnConvert.parse(spki, x509.SubjectPublicKeyInfo),
    extensions: new x509.Extensions([...extensions, ...padding]),
  })
  const signature = sign('sha256', Buffer.from(AsnConvert.serialize(tbsCertificate)), issuer?.key ?? key)
  const signed = {
    tbsCertificate,
    signatureAlgorithm: algorithm,
    signatureValue: Uint8Array.from(signature).buffer,
  }
  const der = Buffer.from(AsnConvert.serialize(new x509.Certificate(signed)))
  return { pem: new X509Certificate(der).toString(), subject, key }
}
