/* Gives markers an ACL and an extended attribute, which every operation must carry along. */

import { execFile } from 'node:child_process'
import { rename, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'

const run = promisify(execFile)

/** Creates an empty file with both. It gets its name last, so that no snapshot has the file without them. */
export async function createWithMetadata(dir: string, file: string): Promise<void> {
  const pending = join(dir, `.${file}`)
  await writeFile(pending, '')
  await run('setfacl', ['-m', 'u:7:r', pending])
  await run('setfattr', ['-n', 'user.marker', '-v', file, pending])
  await rename(pending, join(dir, file))
}

/** Returns those of the files that lack either; none if they cannot be read, as when their container has ended. */
export async function withoutMetadata(dir: string, files: readonly string[]): Promise<string[]> {
  if (files.length === 0) return []
  const dump = await run('getfattr', ['--dump', '--match=-', ...files.map((file) => join(dir, file))]).catch(
    () => null,
  )
  if (dump === null) return []
  const withAcl = dump.stdout.split('\n\n').filter((block) => block.includes('system.posix_acl_access='))
  return files.filter((file) => !withAcl.some((block) => block.includes(`user.marker="${file}"`)))
}
