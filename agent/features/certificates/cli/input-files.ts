import { createReadStream, type Dirent } from 'node:fs'
import { readdir, stat } from 'node:fs/promises'
import { join } from 'node:path'
import type { FileOutcome, InputFile } from '../../../../providers/certificates/import/gather.ts'
import {
  FILE_BYTES_MAX,
  FILES_MAX,
  INPUT_BYTES_MAX,
} from '../../../../providers/certificates/import/limits.ts'
import { refusedOutcome } from '../../../../providers/certificates/import/outcome.ts'
import { ImportRefusal } from '../../../../providers/certificates/import/refusal.ts'
import { readUpTo } from '../../../../runtime/read.ts'
import { byName } from '../../../../runtime/text.ts'
import { CliError } from '../../../cli/errors.ts'
import { inputName } from '../../../cli/input.ts'
import type { CliIo } from '../../../cli/io.ts'

/** Enough for certbot's `live`, and for Caddy's `certificates` with a folder for each CA. */
const DEPTH_MAX = 3
const REASONS: Readonly<Record<string, string>> = {
  ENOENT: 'it does not exist',
  EACCES: 'you may not read it; use sudo',
}

/**
 * Reads files, `-`, and the files in and below folders. There it follows links to files, and passes over hidden names.
 * @throws CliError `CLI_FAILED` if all of them are too much
 */
export async function readInputFiles(
  paths: readonly string[],
  io: CliIo,
): Promise<{ readonly files: readonly InputFile[]; readonly unread: readonly FileOutcome[] }> {
  const files: InputFile[] = []
  const unread: FileOutcome[] = []
  let bytesRead = 0
  const tooLarge = () => new ImportRefusal('limit', `it has more than ${FILE_BYTES_MAX >> 20} MiB`)

  const read = async (path: string, depth: number, entry?: Dirent): Promise<void> => {
    const name = depth === 0 && path === '-' ? inputName(path) : path
    try {
      const stats = name === path ? await stat(path) : null
      if (stats?.isDirectory()) {
        if (depth >= DEPTH_MAX || entry?.isSymbolicLink()) return
        for (const each of (await readdir(path, { withFileTypes: true })).sort(byName))
          if (!each.name.startsWith('.')) await read(join(path, each.name), depth + 1, each)
      } else if (depth === 0 || stats?.isFile()) {
        const bytes = await readUpTo(
          stats === null ? io.stdin : createReadStream(path),
          FILE_BYTES_MAX,
          tooLarge,
        )
        bytesRead += bytes.length
        files.push({ name, bytes, isInFolder: depth > 0, isPiped: stats === null })
      }
    } catch (error) {
      if (error instanceof CliError) throw error
      const { code = 'unknown' } = error as NodeJS.ErrnoException
      const refusal =
        error instanceof ImportRefusal
          ? error
          : new ImportRefusal('unreadable', REASONS[code] ?? `it cannot be read (${code})`)
      unread.push({ source: name, ...refusedOutcome('', refusal) })
    }
    if (files.length + unread.length > FILES_MAX || bytesRead > INPUT_BYTES_MAX)
      throw new CliError(
        'CLI_FAILED',
        `one command reads at most ${FILES_MAX} files and ${INPUT_BYTES_MAX >> 20} MiB; name fewer`,
      )
  }

  // `import "$KEY"` is an easy slip, and the message about a missing file would repeat it.
  if (paths.some((path) => /-----BEGIN|^LS0tLS1CRUdJTi|\n.*\n/.test(path)))
    throw new CliError(
      'CLI_USAGE',
      'an argument is the content of a file, not its name; pass content through standard input, with -',
    )
  for (const path of new Set(paths)) await read(path, 0)
  return { files, unread }
}
