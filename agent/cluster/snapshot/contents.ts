import {
  type CLUSTER_KEYS,
  clusterKeyOf,
  type KeyRecord,
  REVOKED_PREFIX,
  recordBytes,
  SOURCES_PREFIX,
} from '../../../consensus/client.ts'
import {
  BACKUP_POLICIES_PREFIX,
  PROJECTS_PREFIX,
  SECRET_NAMES_PREFIX,
  SECRETS_PREFIX,
} from '../../security/secrets/names.ts'
import { LEVEL, levelOfKey } from '../levels/table.ts'

/** The part of a snapshot that each of the agents' own keys belongs to; null for what belongs to the running cluster. */
const PART_OF = {
  'constellation/access/': 'access',
  'constellation/autopilot': 'autopilot',
  'constellation/catalog/': 'declared',
  'constellation/claim/': null,
  'constellation/cluster-settings': 'settings',
  'constellation/cordon/': null,
  'constellation/feature-state/': 'features',
  'constellation/lease/': null,
  'constellation/public-dns/': 'public-dns',
  'constellation/restart/': null,
  'constellation/tls-authority': 'tls-root',
  'constellation/traefik/service/': 'routes',
} as const satisfies Record<(typeof CLUSTER_KEYS)[number], string | null>

/** What a restore decides and reports as a whole. */
export type RestorePart =
  | 'keys'
  | 'ttl-keys'
  | 'revoked'
  | 'projects'
  | 'backups'
  | 'secrets'
  | 'sources'
  | NonNullable<(typeof PART_OF)[keyof typeof PART_OF]>

const STREAMED: readonly RestorePart[] = ['keys', 'ttl-keys', 'declared', 'routes', 'features']

/** Null for a key that no restore brings back. */
export function partOf({ key, ttlMs }: KeyRecord): RestorePart | null {
  const place = clusterKeyOf(key)
  if (place === undefined) return ttlMs === undefined ? 'keys' : 'ttl-keys'
  if (ttlMs !== undefined) return null
  if (key.startsWith(SECRETS_PREFIX) || key.startsWith(SECRET_NAMES_PREFIX)) return 'secrets'
  if (key.startsWith(PROJECTS_PREFIX)) return 'projects'
  if (key.startsWith(BACKUP_POLICIES_PREFIX)) return 'backups'
  if (key.startsWith(SOURCES_PREFIX)) return 'sources'
  return key.startsWith(REVOKED_PREFIX) ? 'revoked' : PART_OF[place]
}

/** True for the parts that can be large and need no decision. They go from the file to the log, and are never held. */
export function isStreamed(part: RestorePart | null): boolean {
  return part !== null && STREAMED.includes(part)
}

/** What an archive holds, gathered while it is read. */
export class Contents {
  /** As the store counts them. */
  bytes = 0
  /** Those of them that are in memory. */
  heldBytes = 0
  /** The highest level that one of the keys needs. */
  level: number = LEVEL.first
  readonly #counts = new Map<RestorePart, number>()
  readonly #held: KeyRecord[] = []

  add(record: KeyRecord): void {
    const part = partOf(record)
    if (part === null) return
    this.bytes += recordBytes(record)
    this.level = Math.max(this.level, levelOfKey(record.key))
    this.#counts.set(part, this.count(part) + 1)
    if (isStreamed(part)) return
    this.heldBytes += recordBytes(record)
    this.#held.push({ ...record, value: new Uint8Array(record.value) })
  }

  /** The number of keys of a part. */
  count(part: RestorePart): number {
    return this.#counts.get(part) ?? 0
  }

  /** The keys of a part that is not streamed. */
  records(part: RestorePart): readonly KeyRecord[] {
    return this.#held.filter((record) => partOf(record) === part)
  }
}
