import { createCipheriv, createDecipheriv, hkdfSync, randomBytes } from 'node:crypto'
import type { RingStore } from '../../../discovery/keyring/ring-store.ts'

/** What a secret is for, and where it is stored. None of this can change once a release has stored one. */
export interface SecretKind {
  readonly key: string
  /** Its name in the derivation of the encryption key. Each secret needs its own: a value opens only for its purpose. */
  readonly purpose: string
  /** The field of the stored JSON that holds the label. Default `label`. */
  readonly labelField?: string
}

export interface Secret {
  /** Tells this secret from earlier and later ones, as a certificate does for its key. It is authenticated, but not encrypted. */
  readonly label: string
  readonly text: string
}

/** A secret as it is stored. */
export interface Sealed {
  readonly label: string
  /** Version of the choice of the primary cluster key that encrypted it. */
  readonly keyVersion: number
  /** Nonce, tag and the encrypted text, in base64. */
  readonly sealedKey: string
}

/** The cluster keys of this node. */
export type SealingKeyring = Pick<RingStore, 'ring' | 'keys'>

const CIPHER = 'aes-256-gcm'
const NONCE_BYTES = 12
const HEAD_BYTES = NONCE_BYTES + 16

/** Encrypts a secret with the primary key. Nobody without that key can exchange its label. @throws Error if there is no key */
export function seal(kind: SecretKind, { label, text }: Secret, ring: SealingKeyring): Sealed {
  const [primary] = ring.keys()
  if (primary === undefined) throw new Error(`the ${kind.purpose} needs a cluster key`)
  const nonce = randomBytes(NONCE_BYTES)
  const cipher = createCipheriv(CIPHER, derive(kind, primary), nonce).setAAD(Buffer.from(label))
  const body = Buffer.concat([cipher.update(text), cipher.final()])
  const sealedKey = Buffer.concat([nonce, cipher.getAuthTag(), body]).toString('base64')
  return { label, keyVersion: keyVersionOf(ring), sealedKey }
}

/** Decrypts a secret; null if none of the keys fits. */
export function unseal(
  kind: SecretKind,
  sealed: Sealed | null,
  clusterKeys: readonly Uint8Array[],
): Secret | null {
  if (sealed === null) return null
  const bytes = Buffer.from(sealed.sealedKey, 'base64')
  for (const clusterKey of clusterKeys) {
    try {
      const decipher = createDecipheriv(CIPHER, derive(kind, clusterKey), bytes.subarray(0, NONCE_BYTES), {
        authTagLength: HEAD_BYTES - NONCE_BYTES,
      })
      decipher.setAAD(Buffer.from(sealed.label)).setAuthTag(bytes.subarray(NONCE_BYTES, HEAD_BYTES))
      const text = Buffer.concat([decipher.update(bytes.subarray(HEAD_BYTES)), decipher.final()]).toString()
      return { label: sealed.label, text }
    } catch {
      // The next key may fit.
    }
  }
  return null
}

/** The bytes to store. */
export function encodeSealed(
  { labelField = 'label' }: SecretKind,
  { label, keyVersion, sealedKey }: Sealed,
): Buffer {
  return Buffer.from(JSON.stringify({ [labelField]: label, keyVersion, sealedKey }))
}

/** Reads what `encodeSealed` made; null for anything else. */
export function decodeSealed(
  { labelField = 'label' }: SecretKind,
  stored: Uint8Array | undefined,
): Sealed | null {
  try {
    const { [labelField]: label, keyVersion, sealedKey } = JSON.parse(new TextDecoder().decode(stored))
    const isWhole = typeof label === 'string' && typeof sealedKey === 'string' && Number.isInteger(keyVersion)
    return isWhole ? { label, keyVersion, sealedKey } : null
  } catch {
    return null
  }
}

/** The `keyVersion` of what this node seals now. */
export function keyVersionOf({ ring }: SealingKeyring): number {
  return ring?.primary.version ?? 0
}

function derive({ purpose }: SecretKind, clusterKey: Uint8Array): Buffer {
  return Buffer.from(hkdfSync('sha256', clusterKey, '', `constellation ${purpose}`, 32))
}
