import { hash } from 'node:crypto'
import type { MemberMeta } from '../../../discovery/membership/types.ts'
import { SETTINGS } from '../../config/schema.ts'
import type { Config } from '../../config/types.ts'
import { toWritten } from '../../config/written.ts'
import { CLUSTER_PATHS, GROUPS, groupOf, takesPart } from './groups.ts'

/** What gossip says about the settings of a node. */
interface Announcement {
  /** A hash of the settings that its release knows. Only nodes with the same one can compare `hashes`. */
  readonly schema: string
  readonly ignores: boolean
  /** For each of `GROUPS`, a hash of the values, with those that wait for a restart; empty if the node takes no part. */
  readonly hashes: readonly string[]
}

/** The values of the cluster's settings that a node runs with, in written form, without the groups that are off. */
export function valuesInForce(config: Config): Readonly<Record<string, unknown>> {
  const paths = CLUSTER_PATHS.filter((path) => takesPart(config, groupOf(path)))
  return Object.fromEntries(paths.map((path) => [path, toWritten(path, SETTINGS[path].read(config))]))
}

/** The text that a node with this configuration gossips. */
export function announce(config: Config): string {
  const values = valuesInForce(config)
  const hashes = GROUPS.map((group) => {
    const paths = CLUSTER_PATHS.filter((path) => groupOf(path) === group)
    return takesPart(config, group) ? short(paths.map((path) => values[path])) : ''
  })
  return [schemaHash(), config.cluster.ignoreSettings ? 'i' : '', ...hashes].join('.')
}

/** `Announcement.schema` of this release. */
export function schemaHash(): string {
  return short(CLUSTER_PATHS.map((path) => [path, SETTINGS[path].kind.allowed]))
}

/** What a member gossips; null for one of a release without settings of the cluster. */
export function announcementOf({ settings }: MemberMeta): Announcement | null {
  if (settings === undefined) return null
  const [schema = '', flags = '', ...hashes] = settings.split('.')
  return { schema, ignores: flags.includes('i'), hashes }
}

function short(value: unknown): string {
  return hash('sha256', JSON.stringify(value), 'base64url').slice(0, 4)
}
