import { MESSAGE_CODES } from '../features/notify/codes.ts'
import { ACCESS_CODES } from './codes/access.ts'
import { BACKUP_CODES } from './codes/backups.ts'
import { CLUSTER_CODES } from './codes/cluster.ts'
import { ENGINE_CODES } from './codes/engine.ts'
import { HOST_CODES } from './codes/host.ts'
import { NETWORK_CODES } from './codes/network.ts'
import { PROTECTION_CODES } from './codes/protection.ts'
import { SERVICE_CODES } from './codes/services.ts'
import { SETTINGS_CODES } from './codes/settings.ts'

/** What `doctor` looks at, in the order of its lines. */
export const CHECKS = [
  'binary',
  'unit',
  'config',
  'key',
  'http',
  'health',
  'tls',
  'audit',
  'disk',
  'backup',
  'clock',
  'mesh',
  'members',
  'etcd',
  'leader',
  'ready',
  'settings',
  'dns',
  'docker',
  'services',
  'traefik',
  'entry',
  'zones',
  'messages',
] as const

export type Check = (typeof CHECKS)[number]

const CODES = {
  ...HOST_CODES,
  ...BACKUP_CODES,
  ...PROTECTION_CODES,
  ...ACCESS_CODES,
  ...NETWORK_CODES,
  ...CLUSTER_CODES,
  ...ENGINE_CODES,
  ...SETTINGS_CODES,
  ...SERVICE_CODES,
  ...MESSAGE_CODES,
}

/** Names one thing that can be wrong. A code is never reused for another meaning. */
export type Code = keyof typeof CODES

/** `fail`: something does not work. `warn`: it works, but is at risk. */
export type Severity = 'warn' | 'fail'

/** What all findings with one code have in common. */
export interface Kind {
  readonly check: Check
  readonly severity: Severity
  readonly meaning: string
  readonly remedy: string
  /** Its possible causes. While one of them is found for the same node, this one is hidden. */
  readonly dependsOn?: readonly Code[]
  /** How long it must last before subscribers hear of it. Default 0. */
  readonly afterMs?: number
}

/** Everything that can be wrong. `scripts/docs.ts` writes it into docs/reference/findings.md. */
export const CATALOGUE: Readonly<Record<Code, Kind>> = CODES

/** Undefined for a code that this release does not know. */
export function kindOf(code: string): Kind | undefined {
  return Object.hasOwn(CATALOGUE, code) ? CATALOGUE[code as Code] : undefined
}
