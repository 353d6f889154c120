import { AUTHORITY_KEY } from '../../../consensus/client.ts'
import type { SecretKind } from '../secrets/seal.ts'

/** The authority of the cluster as a secret: its label is the root certificate, and its text the private key, both in PEM. */
export const AUTHORITY: SecretKind = { key: AUTHORITY_KEY, purpose: 'tls authority', labelField: 'cert' }
