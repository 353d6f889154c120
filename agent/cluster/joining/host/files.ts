import { existsSync } from 'node:fs'
import { access, constants, realpath, stat } from 'node:fs/promises'
import { dirname } from 'node:path'
import { type Ownership, replaceFile } from '../../../../runtime/atomic-file.ts'
import { fileReason } from '../../../config/errors.ts'
import { refusal } from '../errors.ts'

/** Checks that files can be made in a folder, or that the folder can be made. @throws JoinError */
export async function checkWritable(folder: string): Promise<void> {
  let path = folder
  while (!existsSync(path)) path = dirname(path)
  await access(path, constants.W_OK | constants.X_OK).catch((error: unknown) => {
    throw refusal(
      `cannot write in ${folder}: ${fileReason(error)}`,
      `${(error as NodeJS.ErrnoException).code === 'EACCES' ? 'run this with sudo, or ' : ''}name places of your own with --config and --data-dir`,
    )
  })
}

/**
 * Who owns a new file in a folder: the owner of the folder. If that is root with another group, as for /etc/constellation, the
 * agent reads as a member of that group.
 */
export async function ownershipIn(folder: string): Promise<Ownership> {
  const { uid, gid } = await stat(folder)
  return { uid, gid, mode: uid === 0 && gid !== 0 && process.getuid?.() === 0 ? 0o640 : 0o600 }
}

/** Writes a file of the operator, whole or not at all. One that exists keeps its owner, the bits of `modeMask`, and links to it. */
export async function rewrite(path: string, text: string, modeMask: number): Promise<void> {
  if (existsSync(path)) {
    const { uid, gid, mode } = await stat(path)
    await replaceFile(await realpath(path), text, { ownership: { uid, gid, mode: mode & modeMask } })
  } else await replaceFile(path, text, { ownership: await ownershipIn(dirname(path)) })
}
