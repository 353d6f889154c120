import { closeSync, openSync, readSync } from 'node:fs'
import { dirname } from 'node:path'
import { decodeText } from '../../runtime/encoding.ts'
import { assemble } from './assemble.ts'
import { ConfigError, fileReason, formatProblem } from './errors.ts'
import { Given, type Surroundings } from './given.ts'
import { resolveSetting } from './paths.ts'
import { envName, SETTING_PATHS, SETTINGS, type SettingPath } from './schema.ts'
import { checkVariables, fromTexts } from './texts.ts'
import type { Config, FoundValue } from './types.ts'
import { readSettings } from './yaml-file.ts'

const FILE_BYTES_MAX = 1024 * 1024

/** Flags of the command line by the path of their setting; lists may be given as several values. */
export type ConfigFlags = { readonly [Path in SettingPath]?: string | readonly string[] | undefined }

/** Where a configuration comes from. */
export interface ConfigSources extends Surroundings {
  readonly flags: ConfigFlags
  /** Called for each setting that is accepted but probably not meant, with one line in the form of an error. */
  readonly onWarning?: (line: string) => void
}

/**
 * Merges flags, environment, file and defaults (in that order) and checks the result, including that the cluster key
 * can be read. Reads files, changes nothing.
 * @throws ConfigError with every problem found, one line each.
 */
export function loadConfig(sources: ConfigSources): Config {
  const found = new Map<SettingPath, FoundValue>()
  const given = new Given(found, sources)
  const { problems, warnings } = given
  if (sources.file !== null) {
    const fromFile = readSettings(sources.file, readText(sources.file))
    problems.push(...fromFile.problems)
    for (const [settingPath, value] of fromFile.found) {
      keep(settingPath, value, dirname(sources.file))
    }
  }
  checkVariables(sources.env, problems, warnings)
  for (const settingPath of SETTING_PATHS) {
    const variable = envName(settingPath)
    const fromEnv = sources.env[variable]
    // An empty variable counts as unset: EnvironmentFile= and compose files cannot unset one.
    if (fromEnv !== undefined && fromEnv !== '') take(settingPath, variable, [fromEnv])
    const fromFlag = [sources.flags[settingPath] ?? []].flat()
    if (fromFlag.length > 0) take(settingPath, SETTINGS[settingPath].flag ?? settingPath, fromFlag)
  }
  const config = assemble(given)
  if (problems.length > 0) throw new ConfigError('CFG_INVALID', problems)
  for (const warning of warnings) sources.onWarning?.(formatProblem(warning))
  return config

  function take(settingPath: SettingPath, where: string, texts: readonly string[]): void {
    const before = problems.length
    const value = fromTexts(settingPath, where, texts, problems)
    if (problems.length === before) keep(settingPath, { value, where }, '.')
  }

  function keep(settingPath: SettingPath, value: FoundValue, folder: string): void {
    const isPath = 'isPath' in SETTINGS[settingPath].kind
    found.set(settingPath, isPath ? resolveSetting(settingPath, value, folder, given) : value)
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
