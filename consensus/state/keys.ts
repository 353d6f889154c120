import type { ByteKey } from './types.ts'

/** Prefix of the keys of leases. */
export const LEASE_PREFIX = 'constellation/lease/'

/** Prefix of the keys by which nodes claim leases. Each key is locked with a session of its node. */
export const CLAIM_PREFIX = 'constellation/claim/'

/** Prefix of the locks on floating addresses, and of the names of their sessions. */
export const ADDRESS_PREFIX = `${CLAIM_PREFIX}address/`

/** Prefix of the invitations (`agent/cluster/joining`). It is below the claims, so that no release puts them into a backup. */
export const INVITATION_PREFIX = `${CLAIM_PREFIX}invitation/`

/** Prefix of the turn to reboot (`agent/features/reboot`). As a claim it is in no backup. */
export const REBOOT_PREFIX = `${CLAIM_PREFIX}reboot/`

/** Prefix of the outbox of messages (`providers/notify`). As a claim it is in no backup, so a restore sends nothing again. */
export const NOTIFY_PREFIX = `${CLAIM_PREFIX}notify/`

/** Prefix of the DNS writes under way (`providers/public-dns/keeper/journal.ts`). As a claim it is in no backup, so no restore repeats one. */
export const DNS_JOURNAL_PREFIX = `${CLAIM_PREFIX}dns-journal/`

/** Prefix of the revoked hosts (`agent/cluster/revocation`). It is below the claims, so that no restore lets one in again. */
export const REVOKED_PREFIX = `${CLAIM_PREFIX}revoked/`

/**
 * Prefix of the cordons. For each cordoned node there is one key, named by the id of the node. So a cordon is a
 * decision like any other: it is in the log and in every snapshot, can be watched like a key (`{kind: 'prefix'}`), and
 * outlives restarts of the node and changes of its address. It ends only when somebody lifts it.
 */
export const CORDON_PREFIX = 'constellation/cordon/'

/** Key of the autopilot configuration. It is a key for the same reasons. */
export const AUTOPILOT_KEY = 'constellation/autopilot'

/** Key of the encrypted certificate authority (`agent/security/tls/cluster-authority.ts`). */
export const AUTHORITY_KEY = 'constellation/tls-authority'

/** Key of the settings that hold for all nodes (`agent/cluster/settings`). */
export const SETTINGS_KEY = 'constellation/cluster-settings'

/** Prefix of the declared nodes, services and checks (`agent/cluster/external`). */
export const CATALOG_PREFIX = 'constellation/catalog/'

/** Prefix of what the cluster knows about its records in outside zones (`providers/public-dns/keeper/memory.ts`). */
export const DNS_PREFIX = 'constellation/public-dns/'

/** Prefix of the keys that bound how many containers restart at once (`providers/docker/restarts/restart-brake.ts`). */
export const RESTART_PREFIX = 'constellation/restart/'

/** Prefix of the services whose routes outlive their last instance (`agent/features/traefik/route-memory.ts`). */
export const ROUTES_PREFIX = 'constellation/traefik/service/'

/** Prefix of tokens, policies and roles (`agent/security/access`). */
export const ACCESS_PREFIX = 'constellation/access/'

/** Below this, each feature has a prefix for keys that are in backups (`Host.keys`). */
export const FEATURE_PREFIX = 'constellation/feature-state/'

/** The records of the sources of files, which a restore and access control weigh. */
export const SOURCES_PREFIX = `${FEATURE_PREFIX}files/sources/`

/** The same for its keys that are in no backup. */
export const FEATURE_CLAIM_PREFIX = `${CLAIM_PREFIX}feature-state/`

/**
 * Everything that the agents themselves keep in keys: the keys below a name that ends with a slash, else the one key. All
 * other keys are the users', also those below `constellation/`. A new feature uses the two prefixes above.
 */
export const CLUSTER_KEYS = [
  ACCESS_PREFIX,
  AUTOPILOT_KEY,
  CATALOG_PREFIX,
  CLAIM_PREFIX,
  CORDON_PREFIX,
  FEATURE_PREFIX,
  LEASE_PREFIX,
  DNS_PREFIX,
  RESTART_PREFIX,
  AUTHORITY_KEY,
  ROUTES_PREFIX,
  SETTINGS_KEY,
] as const

/** The entry of `CLUSTER_KEYS` that a key belongs to; undefined for a key of a user. */
export function clusterKeyOf(key: ByteKey): (typeof CLUSTER_KEYS)[number] | undefined {
  if (!key.startsWith('constellation/')) return undefined
  return CLUSTER_KEYS.find((name) => (name.endsWith('/') ? key.startsWith(name) : key === name))
}

/**
 * True for keys about this cluster and its nodes. A restore neither changes nor deletes them, and a backup has only those of
 * `isAddedByRestore`. The log is applied by members of several versions, so no key may be added here or removed.
 */
export function isLeftOutOfBackup(key: ByteKey): boolean {
  const prefixes = [LEASE_PREFIX, CLAIM_PREFIX, CORDON_PREFIX]
  return prefixes.some((prefix) => key.startsWith(prefix)) || key === AUTOPILOT_KEY
}

/** True for those of them that a full restore adds where the cluster lacks them. This list may not change either. */
export function isAddedByRestore(key: ByteKey): boolean {
  return key.startsWith(REVOKED_PREFIX) || key === AUTOPILOT_KEY
}

const CHUNK = 8192

/** A key from its bytes. */
export function bytesToKey(bytes: Uint8Array): ByteKey {
  let key = ''
  for (let i = 0; i < bytes.length; i += CHUNK) key += String.fromCharCode(...bytes.subarray(i, i + CHUNK))
  return key
}

/** The bytes of a key. */
export function keyToBytes(key: ByteKey): Uint8Array {
  const bytes = new Uint8Array(key.length)
  for (let i = 0; i < key.length; i++) bytes[i] = key.charCodeAt(i)
  return bytes
}

/** A key from text, encoded as UTF-8. */
export function textToKey(text: string): ByteKey {
  return bytesToKey(new TextEncoder().encode(text))
}

/** A key as text; bytes that are not UTF-8 become U+FFFD. */
export function keyToText(key: ByteKey): string {
  return /[\u0080-\uffff]/.test(key) ? new TextDecoder().decode(keyToBytes(key)) : key
}

/** The smallest key that is larger than every key with this prefix; undefined if there is none. */
export function prefixEnd(prefix: ByteKey): ByteKey | undefined {
  for (let i = prefix.length - 1; i >= 0; i--) {
    const code = prefix.charCodeAt(i)
    if (code < 0xff) return prefix.slice(0, i) + String.fromCharCode(code + 1)
  }
  return undefined
}
