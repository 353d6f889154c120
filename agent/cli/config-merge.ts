import { hostname } from 'node:os'
import { dirname, resolve } from 'node:path'
import { checkWritable, rewrite } from '../cluster/joining/host/files.ts'
import { USUAL_FILE } from '../cluster/joining/host/installation.ts'
import { ConfigError } from '../config/errors.ts'
import { loadConfig, readText } from '../config/load.ts'
import { merged, traced } from '../config/merge.ts'
import { schemaOf } from '../config/schema.ts'
import { inputName, inputText, readInput } from './input.ts'
import type { CliIo } from './io.ts'

const INPUT_BYTES_MAX = 1024 * 1024

/**
 * Writes the settings of a file or of standard input into the configuration, and answers the names of those that differed.
 * The file may have mistakes as long as the result has none. @throws ConfigError, CliError, JoinError
 */
export async function mergeIntoFile(
  source: string,
  options: { readonly config?: string; readonly dryRun?: boolean },
  io: CliIo,
): Promise<readonly string[]> {
  const { env, tables } = io
  const file = resolve(options.config ?? (env.CONSTELLATION_CONFIG || USUAL_FILE))
  const patch = {
    name: inputName(source),
    text: inputText(await readInput(source, io, INPUT_BYTES_MAX), source),
  }
  const present = { name: file, text: readText(file) }
  const { text, changed } = merged(schemaOf(tables), present, patch)
  try {
    // Before `init` and `join` there is no key.
    loadConfig({ file, text, flags: {}, env, tables, hostname: hostname(), isKeyOptional: true })
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error
    throw new ConfigError(
      error.code,
      error.details.map((problem) => traced(problem, present, patch, changed)),
    )
  }
  if (changed.length > 0 && options.dryRun !== true) {
    await checkWritable(dirname(file))
    await rewrite(file, text, 0o666)
  }
  return changed
}
