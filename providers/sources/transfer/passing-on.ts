import { createHash } from 'node:crypto'
import { PassThrough } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { messageOf } from '../../../runtime/errors.ts'
import type { Blob, StoredBlob } from '../blobs.ts'
import { SourceError } from '../errors.ts'
import { short } from '../source.ts'
import type { Download } from './download.ts'

/**
 * Yields blobs of other hosts at the reader's pace, without storing them, and then closes the download.
 * The content of a blob that is missing, cut or damaged throws SourceError before it ends.
 */
export async function* passOn(
  download: Pick<Download, 'get' | 'close'>,
  wanted: readonly StoredBlob[],
): AsyncGenerator<Blob> {
  try {
    for (const { hash, bytes } of wanted) yield { hash, bytes, content: contentOf(download, { hash, bytes }) }
  } finally {
    download.close()
  }
}

async function* contentOf(
  download: Pick<Download, 'get'>,
  { hash, bytes }: StoredBlob,
): AsyncGenerator<Uint8Array> {
  const [pieces, digest] = [new PassThrough(), createHash('sha256')]
  // The reader has the beginning of a blob that breaks off, so the error goes to the reader, and no other host is asked.
  const getting = download
    .get(new Map([[hash, bytes]]), ({ content }) => pipeline(content, pieces).catch(() => {}))
    .catch((error) => void pieces.destroy(error))
  try {
    for await (const piece of pieces) {
      digest.update(piece)
      yield piece
    }
  } catch (error) {
    throw error instanceof SourceError ? error : new SourceError('SRC_FAILED', messageOf(error))
  }
  await getting
  if (digest.digest('hex') !== hash)
    throw new SourceError('SRC_FAILED', `the blob ${short(hash)} has arrived damaged`)
}
