import { hash } from 'node:crypto'
import type { MemberMeta } from '../../../discovery/membership/types.ts'
import type { Config, Schema } from '../../config/types.ts'
import { toWritten } from '../../config/written.ts'
import { clusterSettings, groupOf, groupsOf, takesPart } from './groups.ts'

/** What gossip says about the settings of a node. */
interface Announcement {
  /** A hash of the settings that its release knows. Only nodes with the same one can compare `hashes`. */
  readonly schema: string
  readonly ignores: boolean
  /** For each group, a hash of the values, with those that wait for a restart; empty if the node takes no part. */
  readonly hashes: readonly string[]
}

/** The values of the cluster's settings that a node runs with, in written form, without the groups that are off. */
export function valuesInForce(config: Config): Readonly<Record<string, unknown>> {
  const { schema } = config.origin
  const used = clusterSettings(schema).filter(({ path }) => takesPart(config, groupOf(schema, path)))
  return Object.fromEntries(used.map((each) => [each.path, toWritten(each, each.read(config))]))
}

/** The text that a node with this configuration gossips. */
export function announce(config: Config): string {
  const values = valuesInForce(config)
  const { schema } = config.origin
  const hashes = groupsOf(schema).map((group) => {
    const own = clusterSettings(schema).filter(({ path }) => groupOf(schema, path) === group)
    return takesPart(config, group) ? short(own.map(({ path }) => values[path])) : ''
  })
  return [schemaHash(schema), config.cluster.ignoreSettings ? 'i' : '', ...hashes].join('.')
}

/** `Announcement.schema` of this release. */
export function schemaHash(schema: Schema): string {
  return short(clusterSettings(schema).map(({ path, kind }) => [path, kind.allowed]))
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
