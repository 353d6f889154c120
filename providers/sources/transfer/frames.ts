import { createHash } from 'node:crypto'
import { ByteReader } from '../../../runtime/byte-reader.ts'
import { messageOf } from '../../../runtime/errors.ts'
import { FRAMES, frameHead, readFrames } from '../../../runtime/framed-socket.ts'
import { countGarbage } from '../../../runtime/garbage.ts'
import { readUpTo } from '../../../runtime/read.ts'
import { shorten } from '../../../runtime/text.ts'
import type { Blob, Content } from '../blobs.ts'
import { SourceError } from '../errors.ts'
import { ENTRIES_MAX, hashOf } from '../manifest.ts'
import { short } from '../source.ts'

/*
 * Blobs and lists of hashes in the frames of runtime/framed-socket.ts, for the mesh and for bodies of HTTP. The data frames carry one
 * stream of bytes. In it a hash takes 32 bytes, and a blob is its hash, six bytes for its length, and its content.
 */

/** The longest list: the files, the pages and the root of one revision. */
export const HASHES_MAX = 2 * ENTRIES_MAX + 1

const HASH_BYTES = 32
const HEAD_BYTES = HASH_BYTES + 6
/** Small blobs share a frame of about this size, and a blob up to it is handed on in one piece. */
const FRAME_BYTES = 128 * 1024
const CODES = ['SRC_REFUSED', 'SRC_NOT_FOUND', 'SRC_BUSY'] as const
const END = jsonFrame(FRAMES.result, null)

/** A whole body, which is read to its end, or a reader that is left at the next frame. After an error the caller ends the stream. */
type Input = Content | ByteReader

/** A list of hashes as bytes. */
export function encodeHashes(hashes: readonly string[]): Buffer {
  const body = Buffer.from(hashes.join(''), 'hex')
  return Buffer.concat([frameHead(FRAMES.data, body.length), body, END])
}

/** @throws SourceError `SRC_REFUSED` if it is no list or has more than `HASHES_MAX`, `SRC_FAILED` if it breaks off */
export async function decodeHashes(input: Input): Promise<readonly string[]> {
  const bytes = await readUpTo(
    dataOf(input),
    HASHES_MAX * HASH_BYTES,
    () => new SourceError('SRC_REFUSED', `a list may have at most ${HASHES_MAX} hashes`),
  ).catch(brokenOff)
  if (bytes.length % HASH_BYTES !== 0) throw new SourceError('SRC_REFUSED', 'that is no list of hashes')
  return Array.from({ length: bytes.length / HASH_BYTES }, (_, i) =>
    bytes.toString('hex', i * HASH_BYTES, (i + 1) * HASH_BYTES),
  )
}

/**
 * Blobs as bytes. It never throws: what `blobs` or a content throws goes to `failed`, and travels to the other end, where
 * `decodeBlobs` throws it. So does a content that has another length than its blob says.
 */
export async function* encodeBlobs(
  blobs: AsyncIterable<Blob> | Iterable<Blob>,
  failed?: (error: unknown) => void,
): AsyncGenerator<Buffer> {
  let waiting: Uint8Array[] = []
  let waitingBytes = 0
  const add = (bytes: Uint8Array): void => {
    waiting.push(bytes)
    waitingBytes += bytes.length
  }
  const frame = (...after: readonly Buffer[]): Buffer => {
    const bytes = Buffer.concat([frameHead(FRAMES.data, waitingBytes), ...waiting, ...after])
    waiting = []
    waitingBytes = 0
    countGarbage(bytes.length)
    return bytes
  }
  let last = END
  try {
    for await (const { hash, bytes, content } of blobs) {
      const head = Buffer.allocUnsafe(HEAD_BYTES).fill(hash, 0, HASH_BYTES, 'hex')
      head.writeUIntBE(bytes, HASH_BYTES, 6)
      add(head)
      let left = bytes
      for await (const piece of content) {
        left -= piece.length
        if (left < 0) break
        add(piece)
        if (waitingBytes >= FRAME_BYTES) yield frame()
      }
      if (left !== 0) throw damaged(hash)
      if (waitingBytes >= FRAME_BYTES) yield frame()
    }
  } catch (error) {
    failed?.(error)
    last = errorFrame(error)
  }
  yield frame(last)
}

/**
 * The blobs that `encodeBlobs` has made bytes of, each compared with its hash. `checksHashes: false` is for a caller that passes
 * each hash to `BlobWriter.add`, which compares too. Whether they are those that were asked for is the caller's to check.
 * @throws SourceError of the sender, or `SRC_FAILED` if the stream breaks off or a blob is damaged; so does a content
 */
export async function* decodeBlobs(input: Input, { checksHashes = true } = {}): AsyncGenerator<Blob> {
  const reader = new ByteReader(dataOf(input))
  let unread = 0
  async function* large(hash: string): AsyncGenerator<Buffer> {
    const digest = checksHashes ? createHash('sha256') : null
    try {
      for await (const piece of reader.pieces(unread)) {
        unread -= piece.length
        countGarbage(piece.length)
        digest?.update(piece)
        if (unread === 0 && digest && digest.digest('hex') !== hash) throw damaged(hash)
        yield piece
      }
    } catch (error) {
      brokenOff(error)
    }
  }
  try {
    while (!(await reader.hasEnded())) {
      const head = await reader.read(HEAD_BYTES)
      const [hash, bytes] = [head.toString('hex', 0, HASH_BYTES), head.readUIntBE(HASH_BYTES, 6)]
      if (bytes > FRAME_BYTES) {
        unread = bytes
        yield { hash, bytes, content: large(hash) }
        if (unread > 0) throw new Error('a blob was not read to its end')
        continue
      }
      const content = await reader.read(bytes)
      if (checksHashes && hashOf(content) !== hash) throw damaged(hash)
      yield { hash, bytes, content: [content] }
    }
  } catch (error) {
    brokenOff(error)
  }
}

/** The frame that makes the other end throw this. */
export function errorFrame(error: unknown): Buffer {
  const code = error instanceof SourceError ? error.code : 'SRC_FAILED'
  return jsonFrame(FRAMES.error, { code, message: messageOf(error) })
}

/** What the fields of an error frame stand for. */
export function errorOf({ code, message }: Readonly<Record<string, unknown>>): SourceError {
  const text = shorten(String(message), 500).replace(/\p{Cc}/gu, ' ')
  return new SourceError(CODES.find((known) => known === code) ?? 'SRC_FAILED', text)
}

export function jsonFrame(kind: number, value: unknown): Buffer {
  const body = Buffer.from(JSON.stringify(value))
  return Buffer.concat([frameHead(kind, body.length), body])
}

async function* dataOf(input: Input): AsyncGenerator<Buffer> {
  const reader = input instanceof ByteReader ? input : new ByteReader(buffersOf(input))
  if ((yield* readFrames(reader, errorOf)) !== null || (reader !== input && !(await reader.hasEnded())))
    throw new SourceError('SRC_REFUSED', 'these are not the frames of a transfer of files')
}

async function* buffersOf(content: Content): AsyncGenerator<Buffer> {
  for await (const piece of content) yield Buffer.from(piece.buffer, piece.byteOffset, piece.length)
}

function damaged(hash: string): SourceError {
  return new SourceError('SRC_FAILED', `the content of the blob ${short(hash)} has changed on its way`)
}

function brokenOff(cause: unknown): never {
  if (cause instanceof SourceError) throw cause
  throw new SourceError('SRC_FAILED', `the transfer broke off: ${messageOf(cause)}`, { cause })
}
