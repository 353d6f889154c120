import {
  createPrivateKey,
  createPublicKey,
  generateKeyPairSync,
  hash,
  type KeyObject,
  randomBytes,
  sign,
  X509Certificate,
} from 'node:crypto'
import { AsnConvert } from '@peculiar/asn1-schema'
import * as x509 from '@peculiar/asn1-x509'
import { alternativeNames, extension, publicKeyInfo, signedPartOf } from '../../../runtime/x509.ts'
import type { KeyPair } from '../../config/certificate-files.ts'

const ECDSA_WITH_SHA256 = '1.2.840.10045.4.3.2'
const COMMON_NAME = '2.5.4.3'
const COMMON_NAME_CHARS_MAX = 64
const AUTHORITY_LIFETIME_MS = 20 * 365 * 24 * 3_600_000
/** A certificate is valid from this long ago, for clients whose clock is behind. */
const BACKDATED_MS = 3_600_000

/** What a certificate says. Times are in milliseconds, `now` since 1970. */
interface Subject {
  readonly name: string
  readonly now: number
  readonly lifetimeMs: number
}

/** Makes the self-signed root of a cluster. */
export function makeAuthority(cluster: string, now: number): KeyPair {
  // Clients find a root by its name, so two roots of one cluster must differ in it.
  const name = `Constellation ${randomBytes(4).toString('hex')} ${cluster}`
  return certify({ name, now, lifetimeMs: AUTHORITY_LIFETIME_MS }, null, [
    extension(
      x509.id_ce_basicConstraints,
      new x509.BasicConstraints({ cA: true, pathLenConstraint: 0 }),
      true,
    ),
    extension(x509.id_ce_keyUsage, new x509.KeyUsage(x509.KeyUsageFlags.keyCertSign), true),
  ])
}

/** Makes a new key and a certificate for a server with these names and addresses. */
export function issueForServer(authority: KeyPair, subject: Subject, hosts: readonly string[]): KeyPair {
  const keyIdentifier = new x509.KeyIdentifier(identify(createPublicKey(authority.key)))
  return certify(subject, authority, [
    extension(x509.id_ce_basicConstraints, new x509.BasicConstraints(), true),
    extension(x509.id_ce_keyUsage, new x509.KeyUsage(x509.KeyUsageFlags.digitalSignature), true),
    extension(x509.id_ce_extKeyUsage, new x509.ExtendedKeyUsage([x509.id_kp_serverAuth])),
    alternativeNames(hosts),
    extension(x509.id_ce_authorityKeyIdentifier, new x509.AuthorityKeyIdentifier({ keyIdentifier })),
  ])
}

function certify(
  { name, now, lifetimeMs }: Subject,
  issuer: KeyPair | null,
  extensions: x509.Extension[],
): KeyPair {
  const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  const algorithm = new x509.AlgorithmIdentifier({ algorithm: ECDSA_WITH_SHA256 })
  const subject = commonName(name)
  const tbsCertificate = new x509.TBSCertificate({
    version: x509.Version.v3,
    // The first byte keeps the number positive and its encoding minimal.
    serialNumber: Uint8Array.of(1, ...randomBytes(16)).buffer,
    signature: algorithm,
    issuer: issuer === null ? subject : signedPartOf(issuer.cert).subject,
    validity: new x509.Validity({
      notBefore: wholeSecond(now - BACKDATED_MS),
      notAfter: wholeSecond(now + lifetimeMs),
    }),
    subject,
    subjectPublicKeyInfo: publicKeyInfo(privateKey),
    extensions: new x509.Extensions([
      ...extensions,
      extension(x509.id_ce_subjectKeyIdentifier, new x509.SubjectKeyIdentifier(identify(publicKey))),
    ]),
  })
  const signer = issuer === null ? privateKey : createPrivateKey(issuer.key)
  const signature = sign('sha256', Buffer.from(AsnConvert.serialize(tbsCertificate)), signer)
  const certificate = new x509.Certificate({
    tbsCertificate,
    signatureAlgorithm: algorithm,
    signatureValue: Uint8Array.from(signature).buffer,
  })
  return {
    cert: new X509Certificate(Buffer.from(AsnConvert.serialize(certificate))).toString(),
    key: privateKey.export({ type: 'pkcs8', format: 'pem' }),
  }
}

function commonName(name: string): x509.Name {
  const value = new x509.AttributeValue({ utf8String: name.slice(0, COMMON_NAME_CHARS_MAX) })
  return new x509.Name([
    new x509.RelativeDistinguishedName([new x509.AttributeTypeAndValue({ type: COMMON_NAME, value })]),
  ])
}

/** RFC 5280 §4.1.2.5 forbids fractions of a second. */
function wholeSecond(ms: number): Date {
  return new Date(ms - (ms % 1000))
}

function identify(publicKey: KeyObject): ArrayBuffer {
  const der = publicKey.export({ type: 'spki', format: 'der' })
  return Uint8Array.from(hash('sha256', der, 'buffer').subarray(0, 20)).buffer
}
