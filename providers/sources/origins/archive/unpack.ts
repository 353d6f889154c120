import { refuse } from '../../entry.ts'
import { decompress } from './decompress.ts'
import { formatOf, isWebPage, peek } from './format.ts'
import type { UnpackTask } from './selection.ts'

const SUPPORTED = 'use tar, tar.gz, tar.zst or zip, or keep it as one file with --no-unpack'

/**
 * Puts the entries of an archive into `task.tree`. Its first bytes tell its format. It reads `archive` to the end.
 * @throws SourceError `SRC_REFUSED` that names the archive or the entry; what `archive` and the tree throw
 */
export async function unpack(archive: AsyncIterable<Buffer>, task: UnpackTask): Promise<void> {
  const { name } = task
  const { head, content } = await peek(archive)
  const format = formatOf(head)
  if (head.length === 0) refuse(name, 'is empty, not an archive')
  if (format === null && isWebPage(head))
    refuse(
      name,
      'is a web page, not an archive: perhaps a login or an error. Check the URL and the secret, or add --git if it is that of a repository',
    )
  if (format === 'zip') return (await import('./zip.ts')).unpackZip(content, task)
  const isCompressed = format === 'gzip' || format === 'zstd'
  if (!isCompressed && format !== 'tar' && format !== null)
    refuse(name, `is packed with ${format}, which cannot be unpacked; ${SUPPORTED}`)
  const { unpackTar } = await import('./tar.ts')
  await unpackTar(
    isCompressed ? decompress(content, format, name) : content,
    task,
    `is no archive; ${SUPPORTED}`,
  )
}
