import type { Transform } from 'node:stream'
import {
  createBrotliDecompress,
  createGunzip,
  createInflate,
  createInflateRaw,
  createZstdDecompress,
} from 'node:zlib'
import { messageOf } from '../../../../runtime/errors.ts'
import { countGarbage } from '../../../../runtime/garbage.ts'
import { refuse } from '../../entry.ts'

/** Each piece is one trip to the thread pool. */
const OPTIONS = { chunkSize: 128 * 1024 }
const DECODERS = {
  gzip: createGunzip,
  zstd: createZstdDecompress,
  br: createBrotliDecompress,
  deflate: createInflate,
  'deflate-raw': createInflateRaw,
} satisfies Record<string, (options: typeof OPTIONS) => Transform>
/** What may follow the end of the compressed data, such as the zeros that fill a block. */
const PADDING_BYTES_MAX = 2 ** 20

export type Compression = keyof typeof DECODERS

/** Whether `decompress` knows this Content-Encoding. */
export function isCompression(encoding: string): encoding is Compression {
  return Object.hasOwn(DECODERS, encoding)
}

/**
 * Decompresses only as fast as it is read. It ends after `content` has, so that what checks the content has had its say.
 * @throws SourceError `SRC_REFUSED` that names the file if it is cut or damaged; what `content` throws
 */
export async function* decompress(
  content: AsyncIterable<Buffer>,
  compression: Compression,
  name: string,
): AsyncGenerator<Buffer> {
  const decoder: Transform & { readonly bytesWritten: number } = DECODERS[compression](OPTIONS)
  let failure: { readonly error: unknown } | undefined
  const feed = async () => {
    let bytes = 0
    for await (const piece of content) {
      bytes += piece.length
      if (bytes - piece.length - decoder.bytesWritten > PADDING_BYTES_MAX)
        refuse(name, 'is damaged: it goes on after the end of its compressed data')
      if (!decoder.destroyed) await untilWritten(decoder, piece)
      if (decoder.destroyed && !decoder.readableEnded) return
    }
    decoder.end()
  }
  const fed = feed().catch((error: unknown) => {
    failure = { error }
    decoder.destroy()
  })
  try {
    for await (const piece of decoder as AsyncIterable<Buffer>) {
      countGarbage(piece.length)
      yield piece
    }
    await fed
  } catch (error) {
    const isCut = (error as NodeJS.ErrnoException).code === 'Z_BUF_ERROR'
    if (!failure)
      refuse(name, isCut ? 'is cut off: its compressed data has no end' : `is damaged: ${messageOf(error)}`)
  }
  if (failure) throw failure.error
}

/** zlib does not call back a write that has failed. */
function untilWritten(decoder: Transform, piece: Buffer): Promise<void> {
  return new Promise((resolve) => {
    const done = () => {
      decoder.off('close', done)
      resolve()
    }
    decoder.on('close', done).write(piece, done)
  })
}
