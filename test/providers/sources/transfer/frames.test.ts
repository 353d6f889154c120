import { randomBytes } from 'node:crypto'
import t from 'tap'
import type { Blob } from '../../../../providers/sources/blobs.ts'
import { SourceError } from '../../../../providers/sources/errors.ts'
import { hashOf } from '../../../../providers/sources/manifest.ts'
import {
  decodeBlobs,
  decodeHashes,
  encodeBlobs,
  encodeHashes,
  HASHES_MAX,
} from '../../../../providers/sources/transfer/frames.ts'
import { safety } from '../../../safety.ts'

const blobOf = (content: Buffer): Blob => ({
  hash: hashOf(content),
  bytes: content.length,
  content: [content],
})
const encoded = async (blobs: Iterable<Blob>) => Buffer.concat(await Array.fromAsync(encodeBlobs(blobs)))

async function decoded(pieces: Iterable<Uint8Array>): Promise<Buffer[]> {
  const contents: Buffer[] = []
  for await (const { content } of decodeBlobs(pieces))
    contents.push(Buffer.concat(await Array.fromAsync(content)))
  return contents
}

function* inPieces(bytes: Buffer, length: number): Generator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += length) yield new Uint8Array(bytes.subarray(at, at + length))
}

t.test('blobs and hashes arrive as they were, however the stream is cut into pieces', async (t) => {
  const contents = [0, 1, 5000, 131_072, 131_073, 0, 400_000].map((bytes) => randomBytes(bytes))
  const bytes = await encoded(contents.map(blobOf))
  const hashes = contents.map(hashOf)
  for (const length of [37, 65_536, bytes.length]) {
    t.same((await decoded(inPieces(bytes, length))).map(hashOf), hashes)
    t.same(await decodeHashes(inPieces(encodeHashes(hashes), length)), hashes)
  }
  t.same(await decoded([await encoded([])]), [])
  t.same(await decodeHashes([encodeHashes([])]), [])
})

t.test('a stream that is cut or changed anywhere never yields other blobs', async (t) => {
  const bytes = await encoded(['one', 'two'].map((text) => blobOf(Buffer.from(text))))
  const passed: string[] = []
  for (let at = 0; at < bytes.length; at++) {
    const changed = Buffer.from(bytes)
    changed.writeUInt8(bytes.readUInt8(at) ^ 0x41, at)
    for (const [how, bad] of Object.entries({ cut: bytes.subarray(0, at), changed })) {
      const outcome = await decoded([bad]).catch((error: unknown) => error)
      // Which kind of frame ends the stream does not matter.
      const isHarmless = how === 'changed' && String(outcome) === 'one,two'
      if (!(outcome instanceof SourceError || isHarmless)) passed.push(`${how} at ${at}`)
    }
  }
  t.same(passed, [], safety('no damaged stream passes'))
})

t.test('a large blob that is damaged never yields all its bytes', async (t) => {
  const bytes = await encoded([{ ...blobOf(randomBytes(300_000)), content: [randomBytes(300_000)] }])
  let got = 0
  const read = async () => {
    for await (const { content } of decodeBlobs(inPieces(bytes, 16_384)))
      for await (const piece of content) got += piece.length
  }
  await t.rejects(read(), { code: 'SRC_FAILED', message: /has changed on its way/ })
  t.ok(got < 300_000)
})

t.test('what the sender throws is thrown at the other end', async (t) => {
  function* failing(): Generator<Blob> {
    yield blobOf(Buffer.from('one'))
    throw new SourceError('SRC_NOT_FOUND', 'it is\u001b[2Jgone')
  }
  await t.rejects(decoded([await encoded(failing())]), { code: 'SRC_NOT_FOUND', message: 'it is [2Jgone' })
  for (const bytes of [2, 4])
    await t.rejects(decoded([await encoded([{ ...blobOf(Buffer.from('one')), bytes }])]), {
      code: 'SRC_FAILED',
      message: /has changed/,
    })
})

t.test('a list that is too long, and other bytes, are refused', async (t) => {
  await t.rejects(decodeHashes([encodeHashes(Array(HASHES_MAX + 1).fill('0'.repeat(64)))]), {
    code: 'SRC_REFUSED',
  })
  await t.rejects(decodeHashes([encodeHashes(['abcd'])]), { code: 'SRC_REFUSED' })
  await t.rejects(decodeHashes([encodeHashes([]), Buffer.from('more')]), { code: 'SRC_REFUSED' })
  await t.rejects(decodeHashes([Buffer.from('{"hashes": []}')]), { code: 'SRC_FAILED' })
})
