import { createHash } from 'node:crypto'
import { type FileHandle, open } from 'node:fs/promises'
import { countGarbage } from '../../../runtime/garbage.ts'
import type { Blob } from '../blobs.ts'
import { SourceError } from '../errors.ts'
import { hashOf } from '../manifest.ts'
import { short } from '../source.ts'
import { nullIfLost, readAt, SMALL_BYTES_MAX, withFile } from './pack.ts'
import type { Packs, Slot } from './packs.ts'

type Located = readonly [hash: string, slot: Slot]

/** So much of small blobs is read in one turn at the disk. */
const BATCH_BYTES = 2 ** 20
const BATCH_BLOBS = 1024
/** To read over such a gap costs less than another call. */
const GAP_BYTES_MAX = 16 * 1024
const PIECE_BYTES = 512 * 1024

/** As `BlobReader.read`. A damaged blob is dropped. */
export async function* readBlobs(
  packs: Packs,
  hashes: readonly string[],
  signal: AbortSignal,
): AsyncGenerator<Blob> {
  await packs.load()
  for (let at = 0; at < hashes.length;) {
    signal.throwIfAborted()
    const hash = hashes[at] as string
    const slot = packs.slots.get(hash)
    if (slot === undefined) throw notFound(hash)
    if (slot.bytes > SMALL_BYTES_MAX) {
      yield { hash, bytes: slot.bytes, content: readLarge(packs, [hash, slot], signal) }
      at += 1
      continue
    }
    // The slots are looked up during the turn, because a collection moves blobs.
    const batch = await packs.disk.read(() => readSmall(packs, hashes.slice(at, at + BATCH_BLOBS)))
    for (const [hash, content] of batch) {
      if (content === undefined) throw damaged(hash)
      yield { hash, bytes: content.length, content: [content] }
    }
    at += batch.length
  }
}

export function notFound(hash: string): SourceError {
  return new SourceError('SRC_NOT_FOUND', `this host lacks the blob ${short(hash)}`)
}

/** Reads the first few of these blobs, up to one that is large or missing. A damaged one has no content. */
async function readSmall(
  packs: Packs,
  hashes: readonly string[],
): Promise<readonly (readonly [string, Buffer | undefined])[]> {
  const batch: Located[] = []
  let bytes = 0
  for (const hash of hashes) {
    const slot = packs.slots.get(hash)
    if (slot === undefined || slot.bytes > SMALL_BYTES_MAX || bytes >= BATCH_BYTES) break
    batch.push([hash, slot])
    bytes += slot.bytes
  }
  const contents = new Map<string, Buffer>()
  for (const [{ path }, some] of Map.groupBy(batch, ([, { pack }]) => pack))
    await withFile(path, (file) => readFromPack(file, some, contents))
  packs.dropDamaged(batch.filter(([hash]) => !contents.has(hash)))
  return batch.map(([hash]) => [hash, contents.get(hash)])
}

async function readFromPack(
  file: FileHandle,
  blobs: Located[],
  contents: Map<string, Buffer>,
): Promise<void> {
  const runs: { readonly from: number; to: number; readonly blobs: Located[] }[] = []
  for (const blob of blobs.sort(([, a], [, b]) => a.offset - b.offset)) {
    const { offset, bytes } = blob[1]
    const run = runs.at(-1)
    if (run === undefined || offset - run.to > GAP_BYTES_MAX)
      runs.push({ from: offset, to: offset + bytes, blobs: [blob] })
    else {
      run.to = Math.max(run.to, offset + bytes)
      run.blobs.push(blob)
    }
  }
  for (const { from, to, blobs } of runs) {
    const read = await readAt(file, from, to - from)
    for (const [hash, { offset, bytes }] of blobs) {
      const content = read.subarray(offset - from, offset - from + bytes)
      if (hashOf(content) === hash) contents.set(hash, content)
    }
  }
}

/** It holds back the last piece of a damaged blob. */
async function* readLarge(packs: Packs, [hash, slot]: Located, signal: AbortSignal): AsyncGenerator<Buffer> {
  const file = await packs.disk.read(() => open(slot.pack.path).catch(nullIfLost))
  try {
    const digest = createHash('sha256')
    for (let at = 0; at < slot.bytes; at += PIECE_BYTES) {
      signal.throwIfAborted()
      const bytes = Math.min(PIECE_BYTES, slot.bytes - at)
      const piece =
        file && (await packs.disk.read(() => readAt(file, slot.offset + at, bytes).catch(nullIfLost)))
      if (piece?.length === bytes) digest.update(piece)
      if (piece?.length !== bytes || (at + bytes === slot.bytes && digest.digest('hex') !== hash)) {
        packs.dropDamaged([[hash, slot]])
        throw damaged(hash)
      }
      countGarbage(bytes)
      yield piece
    }
  } finally {
    await file?.close()
  }
}

function damaged(hash: string): SourceError {
  return new SourceError(
    'SRC_FAILED',
    `the blob ${short(hash)} is damaged on the disk of this host, which will copy it again`,
  )
}
