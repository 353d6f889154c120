import { sign } from 'node:crypto'
import { AsnConvert } from '@peculiar/asn1-schema'
import * as x509 from '@peculiar/asn1-x509'
import { alternativeNames, publicKeyInfo, signedPartOf } from '../../../runtime/x509.ts'
import { AcmeError } from './errors.ts'
import type { SigningKey } from './keys.ts'

const TAG = { integer: 0x02, bitString: 0x03, sequence: 0x30, attributes: 0xa0 }
const EXTENSION_REQUEST = '1.2.840.113549.1.9.14'
const SHA256_WITH_RSA = '1.2.840.113549.1.1.11'
const ECDSA_WITH: Readonly<Record<number, string>> = {
  256: '1.2.840.10045.4.3.2',
  384: '1.2.840.10045.4.3.3',
  512: '1.2.840.10045.4.3.4',
}

/** A certificate signing request in DER (RFC 2986). Its subject is empty, because a common name holds only 64 characters. */
export function signingRequest(names: readonly string[], { key, isRsa, hashBits }: SigningKey): Buffer {
  const extensions = AsnConvert.serialize(new x509.Extensions([alternativeNames(names)]))
  const info = element(
    TAG.sequence,
    element(TAG.integer, Buffer.of(0)),
    element(TAG.sequence),
    encoded(publicKeyInfo(key)),
    element(TAG.attributes, encoded(new x509.Attribute({ type: EXTENSION_REQUEST, values: [extensions] }))),
  )
  const algorithm = new x509.AlgorithmIdentifier(
    isRsa ? { algorithm: SHA256_WITH_RSA, parameters: null } : { algorithm: ECDSA_WITH[hashBits] ?? '' },
  )
  const signature = element(TAG.bitString, Buffer.of(0), sign(`sha${hashBits}`, info, key))
  return element(TAG.sequence, info, encoded(algorithm), signature)
}

/**
 * The name by which a CA knows the first certificate of a chain in PEM (RFC 9773, section 4.1); null if it does not name its issuer's key.
 * @throws AcmeError `ACME_BAD_INPUT`
 */
export function certificateId(chain: string): string | null {
  try {
    const { extensions, serialNumber } = signedPartOf(chain)
    const authority = extensions?.find(({ extnID }) => extnID === x509.id_ce_authorityKeyIdentifier)
    const keyId =
      authority && AsnConvert.parse(authority.extnValue, x509.AuthorityKeyIdentifier).keyIdentifier
    if (keyId === undefined) return null
    // The serial number keeps the zero byte that DER puts before a high first bit.
    return [keyId.buffer, serialNumber].map((bytes) => Buffer.from(bytes).toString('base64url')).join('.')
  } catch {
    throw new AcmeError('ACME_BAD_INPUT', 'the certificate cannot be read')
  }
}

function encoded(value: object): Buffer {
  return Buffer.from(AsnConvert.serialize(value))
}

/** Frames encoded parts with a tag and their length. The packages in use have no schema for the frame of a request. */
function element(tag: number, ...parts: readonly Buffer[]): Buffer {
  const content = Buffer.concat(parts)
  const digits: number[] = []
  for (let rest = content.length; rest > 0; rest >>= 8) digits.unshift(rest & 0xff)
  const length = content.length < 0x80 ? [content.length] : [0x80 | digits.length, ...digits]
  return Buffer.concat([Buffer.of(tag, ...length), content])
}
