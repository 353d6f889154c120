import type { KeyPair } from '../../../../agent/config/certificate-files.ts'
import { decodeSealed, encodeSealed, seal, unseal } from '../../../../agent/security/secrets/seal.ts'
import { AUTHORITY } from '../../../../agent/security/tls/authority-secret.ts'

/** The stored text of an authority, from a node whose primary key has this version. */
export function sealAuthority({ cert, key }: KeyPair, clusterKey: Uint8Array, version: number): string {
  const ring = { ring: { primary: { version } }, keys: () => [clusterKey] }
  return encodeSealed(AUTHORITY, seal(AUTHORITY, { label: cert, text: key }, ring)).toString()
}

/** Null if the key does not open these bytes. */
export function openAuthority(stored: Uint8Array | undefined, clusterKey: Uint8Array): KeyPair | null {
  const secret = unseal(AUTHORITY, decodeSealed(AUTHORITY, stored), [clusterKey])
  return secret && { cert: secret.label, key: secret.text }
}
