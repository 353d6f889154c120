import type { KeyObject } from 'node:crypto'
import { createHmac, createPrivateKey, generateKeyPair, generateKeyPairSync, hash, sign } from 'node:crypto'
import { promisify } from 'node:util'
import { AcmeError } from './errors.ts'
import type { ExternalAccount } from './types.ts'

/** The size of the hash that goes with each curve (RFC 7518, section 3.4). */
const HASH_BITS: Readonly<Record<string, number>> = { prime256v1: 256, secp384r1: 384, secp521r1: 512 }

/** The algorithm of a key, and its size in bits. */
export type KeyType = 'ec256' | 'ec384' | 'rsa2048' | 'rsa4096'

/** Makes a private key for an account or a certificate, in PEM (PKCS #8). */
export async function newKey(type: KeyType = 'ec256'): Promise<string> {
  const bits = Number(type.replace(/\D+/, ''))
  const { privateKey } = type.startsWith('ec')
    ? generateKeyPairSync('ec', { namedCurve: `P-${bits}` })
    : await promisify(generateKeyPair)('rsa', { modulusLength: bits })
  return privateKey.export({ type: 'pkcs8', format: 'pem' })
}

/** What answers the challenge with this token (RFC 8555, section 8.1). @throws AcmeError `ACME_BAD_INPUT` */
export function keyAuthorization(token: string, accountKey: string): string {
  return `${token}.${hash('sha256', JSON.stringify(new SigningKey(accountKey).jwk), 'base64url')}`
}

/** The TXT value that answers a DNS-01 challenge (section 8.4). */
export function dnsDigest(keyAuthorization: string): string {
  return hash('sha256', keyAuthorization, 'base64url')
}

/** A JSON Web Signature in its flattened form (RFC 7515, section 7.2.2). */
interface Jws {
  readonly protected: string
  readonly payload: string
  readonly signature: string
}

/** A private key of a kind that CAs accept. */
export class SigningKey {
  readonly key: KeyObject
  readonly isRsa: boolean
  /** Of the SHA-2 hash that it signs. */
  readonly hashBits: number

  /** @throws AcmeError `ACME_BAD_INPUT` */
  constructor(pem: string) {
    try {
      this.key = createPrivateKey(pem)
    } catch {
      throw new AcmeError('ACME_BAD_INPUT', 'the private key cannot be read')
    }
    this.isRsa = this.key.asymmetricKeyType === 'rsa'
    const hashBits = this.isRsa ? 256 : HASH_BITS[this.key.asymmetricKeyDetails?.namedCurve ?? '']
    if (hashBits === undefined)
      throw new AcmeError('ACME_BAD_INPUT', 'the private key is neither RSA nor on P-256, P-384 or P-521')
    this.hashBits = hashBits
  }

  /** The public key, with the members and in the order that its thumbprint needs (RFC 7638). */
  get jwk(): object {
    const { crv, e, kty, n, x, y } = this.key.export({ format: 'jwk' })
    return this.isRsa ? { e, kty, n } : { crv, kty, x, y }
  }

  /** @param payload null for a request that only reads (RFC 8555, section 6.3) */
  sign(header: object, payload: object | null): Jws {
    const alg = `${this.isRsa ? 'RS' : 'ES'}${this.hashBits}`
    return jws({ alg, ...header }, payload, (input) =>
      sign(`sha${this.hashBits}`, input, { key: this.key, dsaEncoding: 'ieee-p1363' }),
    )
  }

  /** Proves that the customer of the CA wants an account with this key (section 7.3.4). */
  bindTo({ keyId, hmacKey }: ExternalAccount, url: string): Jws {
    if (!/^[\w+/-]+={0,2}$/.test(hmacKey.trim()))
      throw new AcmeError('ACME_BAD_INPUT', 'the key of the external account is not base64url')
    const secret = Buffer.from(hmacKey.trim(), 'base64url')
    return jws({ alg: 'HS256', kid: keyId, url }, this.jwk, (input) =>
      createHmac('sha256', secret).update(input).digest(),
    )
  }
}

function jws(header: object, content: object | null, signatureOf: (input: Buffer) => Buffer): Jws {
  const encoded = (value: object) => Buffer.from(JSON.stringify(value)).toString('base64url')
  const parts = { protected: encoded(header), payload: content === null ? '' : encoded(content) }
  const signature = signatureOf(Buffer.from(`${parts.protected}.${parts.payload}`))
  return { ...parts, signature: signature.toString('base64url') }
}
