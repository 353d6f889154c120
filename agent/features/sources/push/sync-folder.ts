import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { quoted } from '../../../../providers/sources/entry.ts'
import { CliError } from '../../../cli/errors.ts'

/** A push of a folder of `files sync` would nest all its releases, and its state, in the source. @throws CliError */
export function refuseSyncFolder(folder: string): void {
  if (!['.constellation', 'releases'].every((name) => existsSync(join(folder, name)))) return
  throw new CliError(
    'CLI_FAILED',
    `${quoted(folder)} is a folder of \`files sync\`, with all its releases; its files are in ${quoted(join(folder, 'current'))}`,
  )
}
