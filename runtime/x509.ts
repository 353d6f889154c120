import { createPublicKey, type KeyObject, X509Certificate } from 'node:crypto'
import { isIP } from 'node:net'
import { AsnConvert, OctetString } from '@peculiar/asn1-schema'
import * as x509 from '@peculiar/asn1-x509'

/** An extension of a certificate or of a signing request. `value` is an object of `@peculiar/asn1-x509`. */
export function extension(extnID: string, value: object, critical = false): x509.Extension {
  return new x509.Extension({ extnID, critical, extnValue: new OctetString(AsnConvert.serialize(value)) })
}

/** The extension that lists these host names and IP addresses. */
export function alternativeNames(hosts: readonly string[]): x509.Extension {
  const names = hosts.map(
    (host) => new x509.GeneralName(isIP(host) ? { iPAddress: host } : { dNSName: host }),
  )
  return extension(x509.id_ce_subjectAltName, new x509.SubjectAlternativeName(names))
}

/** The public half of a private key. */
export function publicKeyInfo(privateKey: KeyObject): x509.SubjectPublicKeyInfo {
  const der = createPublicKey(privateKey).export({ type: 'spki', format: 'der' })
  return AsnConvert.parse(der, x509.SubjectPublicKeyInfo)
}

/** What the issuer signed in the first certificate of a chain in PEM. @throws Error if it is no certificate */
export function signedPartOf(chain: string): x509.TBSCertificate {
  return AsnConvert.parse(new X509Certificate(chain).raw, x509.Certificate).tbsCertificate
}
