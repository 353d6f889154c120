import { createCipheriv, createDecipheriv, hkdfSync, randomBytes } from 'node:crypto'
import type { KeyPair } from '../tls/certificate-files.ts'

/** The authority of a cluster as it is stored. */
interface SealedAuthority {
  readonly cert: string
  /** Version of the choice of the primary cluster key that encrypted it. */
  readonly keyVersion: number
  /** Nonce, tag and the encrypted private key, in base64. */
  readonly sealedKey: string
}

const CIPHER = 'aes-256-gcm'
const NONCE_BYTES = 12
const HEAD_BYTES = NONCE_BYTES + 16

/** Encrypts an authority, and answers the text to store. Nobody without the cluster key can exchange its certificate. */
export function seal({ cert, key }: KeyPair, clusterKey: Uint8Array, keyVersion: number): string {
  const nonce = randomBytes(NONCE_BYTES)
  const cipher = createCipheriv(CIPHER, derive(clusterKey), nonce).setAAD(Buffer.from(cert))
  const body = Buffer.concat([cipher.update(key), cipher.final()])
  const sealedKey = Buffer.concat([nonce, cipher.getAuthTag(), body]).toString('base64')
  return JSON.stringify({ cert, keyVersion, sealedKey } satisfies SealedAuthority)
}

/** Reads what `seal` made; null for anything else. */
export function parseSealed(stored: Uint8Array | undefined): SealedAuthority | null {
  try {
    const { cert, keyVersion, sealedKey } = JSON.parse(new TextDecoder().decode(stored))
    const isWhole = typeof cert === 'string' && typeof sealedKey === 'string' && Number.isInteger(keyVersion)
    return isWhole ? { cert, keyVersion, sealedKey } : null
  } catch {
    return null
  }
}

/** Decrypts an authority; null if none of the keys fits. */
export function unseal(sealed: SealedAuthority | null, clusterKeys: readonly Uint8Array[]): KeyPair | null {
  if (sealed === null) return null
  const bytes = Buffer.from(sealed.sealedKey, 'base64')
  for (const clusterKey of clusterKeys) {
    try {
      const decipher = createDecipheriv(CIPHER, derive(clusterKey), bytes.subarray(0, NONCE_BYTES), {
        authTagLength: HEAD_BYTES - NONCE_BYTES,
      })
      decipher.setAAD(Buffer.from(sealed.cert)).setAuthTag(bytes.subarray(NONCE_BYTES, HEAD_BYTES))
      const key = Buffer.concat([decipher.update(bytes.subarray(HEAD_BYTES)), decipher.final()]).toString()
      return { cert: sealed.cert, key }
    } catch {
      // The next key may fit.
    }
  }
  return null
}

function derive(clusterKey: Uint8Array): Buffer {
  return Buffer.from(hkdfSync('sha256', clusterKey, '', 'constellation tls authority', 32))
}
