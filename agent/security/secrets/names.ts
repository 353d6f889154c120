import { type ByteKey, FEATURE_PREFIX, keyToText, textToKey } from '../../../consensus/client.ts'
import type { SecretKind } from './seal.ts'

/** Where the secrets of `SealedMap` lie. Release 0.1.0 takes these keys for those of users, who can delete them through its agents. */
export const SECRETS_PREFIX = `${FEATURE_PREFIX}secrets/`

/** Where the names of `constellation secrets` lie. Each points to a sealed value, so a restore must weigh them together. */
export const SECRET_NAMES_PREFIX = `${FEATURE_PREFIX}projects/secrets/`

/** Where the records of projects lie. They name sealed values too. */
export const PROJECTS_PREFIX = `${FEATURE_PREFIX}projects/projects/`

/** Where the backup policies are stored. They name the sealed passwords of their repositories. */
export const BACKUP_POLICIES_PREFIX = `${FEATURE_PREFIX}projects/backups/`

/** Begins the names of the secrets that `access.keep_secrets` keeps. The accessor of the token follows. */
export const TOKEN_SECRETS = 'token/'

/** Begins the names of the secrets of the tokens that prepared queries store. */
export const QUERY_TOKENS = 'query-token/'

/** Begins the name of the client secret for OpenID Connect. */
export const OIDC_SECRETS = 'oidc/'

/** Begins the names of the age keys that decrypt the files of SOPS. The public key follows. */
export const AGE_KEYS = 'age-key/'

/** Each name has a purpose of its own, so a value that is copied to another key does not open there. */
export function kindOf(name: string): SecretKind {
  return { key: SECRETS_PREFIX + textToKey(name), purpose: `secret ${name}` }
}

/** The name of the secret in a key below `SECRETS_PREFIX`. */
export function nameOf(key: ByteKey): string {
  return keyToText(key.slice(SECRETS_PREFIX.length))
}
