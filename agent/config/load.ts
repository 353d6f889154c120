import { closeSync, openSync, readSync } from 'node:fs'
import { dirname } from 'node:path'
import { decodeText } from '../../runtime/encoding.ts'
import { onFirstUse } from '../../runtime/on-first-use.ts'
import { assemble } from './assemble.ts'
import { ConfigError, fileReason, formatProblem } from './errors.ts'
import { type ConfigContext, Given } from './given.ts'
import { resolveSetting } from './paths.ts'
import { envName, type SettingPath, type SettingTables, schemaOf } from './schema.ts'
import { checkVariables, fromTexts } from './texts.ts'
import type { Config, FoundValue, KnownSetting } from './types.ts'

const yamlFileModule = onFirstUse<typeof import('./yaml-file.ts')>(import.meta, './yaml-file.ts')

const FILE_BYTES_MAX = 1024 * 1024

/** Flags of the command line by the path of their setting; lists may be given as several values. */
export type ConfigFlags = { readonly [Path in SettingPath]?: string | readonly string[] | undefined }

/** Where a configuration comes from. */
export interface ConfigSources extends ConfigContext {
  readonly flags: ConfigFlags
  readonly tables: SettingTables
  /** Takes the place of what `file` holds, to check a change before it is written. */
  readonly text?: string
  /** Called for each setting that is accepted but probably not meant, with one line in the form of an error. */
  readonly onWarning?: (line: string) => void
}

/**
 * Merges flags, environment, file and defaults (in that order) and checks the result, including that the cluster key
 * can be read. Reads files, changes nothing.
 * @throws ConfigError with every problem found, one line each.
 */
export function loadConfig(sources: ConfigSources): Config {
  const schema = schemaOf(sources.tables)
  const flags: Readonly<Record<string, ConfigFlags[SettingPath]>> = sources.flags
  const found = new Map<string, FoundValue>()
  const given = new Given(found, sources)
  const { problems, warnings } = given
  if (sources.file !== null) {
    const fromFile = yamlFileModule().readSettings(
      schema,
      sources.file,
      sources.text ?? readText(sources.file),
    )
    problems.push(...fromFile.problems)
    for (const [path, value] of fromFile.found) keep(path, value, dirname(sources.file))
  }
  checkVariables(schema, sources.env, problems, warnings)
  for (const [path, setting] of schema.settings) {
    const variable = envName(path)
    const fromEnv = sources.env[variable]
    // An empty variable counts as unset: EnvironmentFile= and compose files cannot unset one.
    if (fromEnv !== undefined && fromEnv !== '') take(setting, variable, [fromEnv])
    const fromFlag = [flags[path] ?? []].flat()
    if (fromFlag.length > 0) take(setting, setting.flag ?? path, fromFlag)
  }
  const config = assemble(given, schema, sources.tables.settings)
  if (problems.length > 0) throw new ConfigError('CFG_INVALID', problems)
  for (const warning of warnings) sources.onWarning?.(formatProblem(warning))
  return config

  function take(setting: KnownSetting, where: string, texts: readonly string[]): void {
    const before = problems.length
    const value = fromTexts(setting, where, texts, problems)
    if (problems.length === before) keep(setting.path, { value, where }, '.')
  }

  function keep(path: string, value: FoundValue, folder: string): void {
    const isPath = 'isPath' in (schema.settings.get(path)?.kind ?? {})
    found.set(path, isPath ? resolveSetting(path, value, folder, given) : value)
  }
}

/** The text of a configuration file. @throws ConfigError */
export function readText(file: string): string {
  try {
    return decodeText(readBytes(file))
  } catch (error) {
    const what = `the configuration file cannot be read: ${fileReason(error)}`
    throw new ConfigError('CFG_UNREADABLE', [{ where: file, key: null, what, allowed: null }])
  }
}

/** Reads no more than the limit: the size of a pipe or a device is not known beforehand. */
function readBytes(file: string): Uint8Array {
  const bytes = Buffer.alloc(FILE_BYTES_MAX + 1)
  const descriptor = openSync(file, 'r')
  try {
    let length = 0
    for (let read = -1; read !== 0 && length < bytes.length; length += read) {
      read = readSync(descriptor, bytes, length, bytes.length - length, null)
    }
    if (length > FILE_BYTES_MAX) throw new Error(`larger than ${FILE_BYTES_MAX} bytes`)
    return bytes.subarray(0, length)
  } finally {
    closeSync(descriptor)
  }
}
