import { isDeepStrictEqual } from 'node:util'
import { suggest } from '../../../runtime/suggest.ts'
import { type ConfigProblem, formatProblem, quoteValue } from '../../config/errors.ts'
import type { Config, KnownSetting, Schema } from '../../config/types.ts'
import { fromWritten, toWritten } from '../../config/written.ts'
import { problemsAlone } from './effective.ts'
import { SettingsError } from './errors.ts'
import { clusterSetting, clusterSettings } from './groups.ts'
import { encodeRecord, RECORD_BYTES_MAX, type SettingsRecord } from './record.ts'

/** New values by name, in written form or as text. Null takes a setting out of the record. */
export type SettingsEdit = Readonly<Record<string, unknown>>

/** What became of one setting in the record. Null stands for "not set". */
export interface SettingsChange {
  readonly name: string
  readonly before: unknown
  readonly value: unknown
  readonly needsRestart: boolean
}

const PROBLEMS_SHOWN = 5

/** The setting of the cluster with this name. @throws SettingsError `SET_INVALID` */
export function requireClusterSetting(schema: Schema, name: string): KnownSetting {
  const setting = clusterSetting(schema, name)
  if (setting !== undefined) return setting
  if (schema.settings.has(name))
    throw new SettingsError(
      'SET_INVALID',
      `${name} belongs to each node: set it in the configuration file; \`constellation config show\` prints it`,
    )
  const near =
    clusterSettings(schema).find(({ path }) => path.endsWith(`.${name}`))?.path ??
    suggest(name, [...schema.settings.keys()])
  const advice = near === null ? '`constellation settings list` names them' : `did you mean ${near}?`
  throw new SettingsError('SET_INVALID', `${quoteValue(name)} is no setting; ${advice}`)
}

/** What flags, variables and file of a node say about settings of the cluster. */
export function ownValues({ origin: { found, schema } }: Config): SettingsEdit {
  const given = clusterSettings(schema).filter(({ path }) => found.has(path))
  return Object.fromEntries(given.map((each) => [each.path, toWritten(each, found.get(each.path)?.value)]))
}

/**
 * The record with these wishes, checked as a whole. All other entries stay as they are, also those of a later release.
 * @throws SettingsError `SET_INVALID`
 */
export function edit(
  old: SettingsRecord,
  wishes: SettingsEdit,
  { own, ...author }: { readonly own: Config; readonly setBy: string; readonly setAt: string },
): { readonly record: SettingsRecord; readonly changes: readonly SettingsChange[] } {
  const { schema } = own.origin
  const entries = new Map(Object.entries(old))
  const changes: SettingsChange[] = []
  for (const [name, wish] of Object.entries(wishes)) {
    const before = entries.get(name)?.value ?? null
    const value =
      wish === null && entries.has(name) ? null : checked(requireClusterSetting(schema, name), wish)
    if (isDeepStrictEqual(before, value)) continue
    if (value === null) entries.delete(name)
    else entries.set(name, { value, ...author })
    const setting = clusterSetting(schema, name)
    changes.push({ name, before, value, needsRestart: setting !== undefined && !setting.reloadable })
  }
  const record = Object.fromEntries(entries)
  if (encodeRecord(record).length > RECORD_BYTES_MAX)
    throw new SettingsError('SET_INVALID', `the settings would have more than ${RECORD_BYTES_MAX} bytes`)
  refuse(problemsAlone(own, record), '; one command can change several settings together')
  return { record, changes }
}

function checked(setting: KnownSetting, wish: unknown): unknown {
  if (wish === null) return null
  const problems: ConfigProblem[] = []
  const value = fromWritten(setting, wish, problems)
  refuse(problems)
  return toWritten(setting, value)
}

function refuse(problems: readonly ConfigProblem[], advice = ''): void {
  const lines = problems.slice(0, PROBLEMS_SHOWN).map((problem) => formatProblem({ ...problem, where: null }))
  if (lines.length > 0) throw new SettingsError('SET_INVALID', lines.join('; ') + advice)
}
