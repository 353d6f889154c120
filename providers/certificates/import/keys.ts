import { createPrivateKey, createPublicKey, hash, type KeyObject, sign, verify } from 'node:crypto'
import { ImportRefusal } from './refusal.ts'

/** The curves of TLS in Go, by OpenSSL's names. */
const CURVES = ['prime256v1', 'secp384r1', 'secp521r1']
const RSA_BITS = { min: 2048, max: 8192 }
const RSA_EXPONENT_MAX = 2n ** 31n - 1n
const OTHER_KEY = 'get a certificate for an ECDSA key (P-256 or P-384) or an RSA key of 2048 to 8192 bits'

/** Encoding a key takes OpenSSL longer than checking a signature. */
const publicDers = new WeakMap<KeyObject, Buffer>()

/** A private key in DER, as PKCS #8, PKCS #1 or SEC 1; null for anything else. */
export function keyFromDer(der: Buffer): KeyObject | null {
  for (const type of ['pkcs8', 'pkcs1', 'sec1'] as const) {
    try {
      return createPrivateKey({ key: der, format: 'der', type })
    } catch {
      // The next type may fit.
    }
  }
  return null
}

/** The same text for a private key and its public key, however they were encoded. */
export function keyId(key: KeyObject): string {
  return hash('sha256', publicDer(key))
}

/** The SubjectPublicKeyInfo of a key. That of an EC key names its curve and has the whole point. */
export function publicDer(key: KeyObject): Buffer {
  const known = publicDers.get(key)
  if (known !== undefined) return known
  const publicKey = key.type === 'private' ? createPublicKey(key) : key
  const plain = hasKnownCurve(key)
    ? createPublicKey({ key: publicKey.export({ format: 'jwk' }), format: 'jwk' })
    : publicKey
  const der = plain.export({ type: 'spki', format: 'der' })
  publicDers.set(key, der)
  return der
}

/**
 * A private key as PKCS #8 in PEM, as Go reads it.
 * @throws ImportRefusal `unusable-key` for a key that Traefik or its clients would refuse
 */
export function writeKey(key: KeyObject): string {
  const kind = unusableKind(key)
  if (kind !== null)
    throw new ImportRefusal(
      'unusable-key',
      `its key is ${kind}, which Traefik or browsers refuse; ${OTHER_KEY}`,
    )
  if (!isSound(key))
    throw new ImportRefusal(
      'unusable-key',
      'its key is damaged: the numbers in it do not fit together; copy it again',
    )
  // OpenSSL would keep the explicit parameters of a curve, which Go does not read.
  const plain = hasKnownCurve(key)
    ? createPrivateKey({ key: key.export({ format: 'jwk' }), format: 'jwk' })
    : key
  return plain.export({ type: 'pkcs8', format: 'pem' })
}

/** What to know about a key that Traefik serves and some clients refuse; null for any other. */
export function keyWarning({ asymmetricKeyType, asymmetricKeyDetails }: KeyObject): string | null {
  if (asymmetricKeyType === 'ed25519') return 'its key is Ed25519, which browsers do not support'
  return asymmetricKeyDetails?.namedCurve === 'secp521r1'
    ? 'its key is P-521, which Chrome does not support'
    : null
}

function hasKnownCurve({ asymmetricKeyDetails }: KeyObject): boolean {
  return CURVES.includes(asymmetricKeyDetails?.namedCurve ?? '')
}

function unusableKind(key: KeyObject): string | null {
  const { asymmetricKeyType: type = 'unknown', asymmetricKeyDetails: details = {} } = key
  const { modulusLength: bits = 0, publicExponent = 0n, namedCurve = 'without a name' } = details
  if (type === 'ec') return hasKnownCurve(key) ? null : `on the curve ${namedCurve}`
  if (type !== 'rsa') return type === 'ed25519' ? null : `of the type ${type.toUpperCase()}`
  if (bits < RSA_BITS.min || bits > RSA_BITS.max) return `RSA with ${bits} bits`
  return publicExponent > RSA_EXPONENT_MAX ? 'RSA with an exponent above 2^31' : null
}

/** A key file holds the public key too. So one with a wrong letter in its private part still matches its certificate. */
function isSound(key: KeyObject): boolean {
  try {
    if (key.asymmetricKeyType === 'rsa') return isSoundRsa(key)
    const data = Buffer.from('constellation')
    return verify(null, data, createPublicKey(key), sign(null, data, key))
  } catch {
    return false
  }
}

/** A signature would not tell: OpenSSL works around a wrong factor, and Go does not. */
function isSoundRsa(key: KeyObject): boolean {
  const jwk = key.export({ format: 'jwk' })
  const [n = 0n, e = 0n, d = 0n, p = 0n, q = 0n, dp, dq, qi = 0n] = (
    ['n', 'e', 'd', 'p', 'q', 'dp', 'dq', 'qi'] as const
  ).map((name) => BigInt(`0x0${Buffer.from(jwk[name] ?? '', 'base64url').toString('hex')}`))
  const fits = (prime: bigint, exponent: bigint | undefined): boolean =>
    d % (prime - 1n) === exponent && (e * d) % (prime - 1n) === 1n
  return n % (p * q) === 0n && fits(p, dp) && fits(q, dq) && (qi * q) % p === 1n
}
