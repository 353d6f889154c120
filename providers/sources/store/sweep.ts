import type { StoredBlob } from '../blobs.ts'
import { BLOBS_AT_ONCE, inBatches } from './batches.ts'
import { PACK_BLOBS_MAX, PACK_BYTES } from './pack.ts'
import type { Pack, Packs, Slot } from './packs.ts'
import { readBlobs } from './read.ts'

/** What a sweep must leave. Times are Unix ms. */
export interface SweepRetention {
  readonly hashes: ReadonlySet<string>
  /** All that was used from then on. */
  readonly usedSince: number
  /** All that was used from then on, and that no revision has been seen with since. */
  readonly awaitedSince: number
  /** All in packs that were written until then. */
  readonly writtenUntil: number
}

/** Each small change adds a tiny pack. When there are so many, they are joined. */
const TINY_PACKS_MAX = 64
const TINY = { bytes: 128 * 1024, slots: 128 }

/**
 * Drops all other blobs, and frees their room. At most as much as is kept stays in packs that are still in use. Answers whether
 * it has kept blobs only for their times. @throws SourceError
 */
export async function sweep(packs: Packs, keep: SweepRetention, signal: AbortSignal): Promise<boolean> {
  await packs.load()
  let hasSpared = false
  for await (const hashes of inBatches(packs.slots.keys(), BLOBS_AT_ONCE)) {
    signal.throwIfAborted()
    for (const hash of hashes) {
      const slot = packs.slots.get(hash)
      if (slot === undefined || keep.hashes.has(hash)) continue
      if (isSpared(slot, keep)) hasSpared = true
      else packs.drop(hash)
    }
  }
  await packs.removeUnused()
  const movable = [...packs.all].filter(({ writtenAt }) => writtenAt > keep.writtenUntil)
  const tiny = movable.filter(({ bytes, slots }) => bytes < TINY.bytes && slots < TINY.slots)
  const sparse = movable.filter(({ bytes, usedBytes }) => usedBytes < bytes / 2)
  await repack(packs, new Set([...sparse, ...(tiny.length > TINY_PACKS_MAX ? tiny : [])]), signal)
  return hasSpared
}

function isSpared({ pack, usedAt, isAwaited }: Slot, keep: SweepRetention): boolean {
  return (
    usedAt >= keep.usedSince ||
    (isAwaited && usedAt >= keep.awaitedSince) ||
    pack.writtenAt <= keep.writtenUntil
  )
}

/** Moves the blobs of these packs into new ones. */
async function repack(packs: Packs, old: ReadonlySet<Pack>, signal: AbortSignal): Promise<void> {
  if (old.size === 0) return
  const hashes: string[] = []
  for (const [hash, { pack }] of packs.slots) if (old.has(pack)) hashes.push(hash)
  let [blobs, contents, bytesInAll]: [StoredBlob[], Uint8Array[], number] = [[], [], 0]
  const write = async (): Promise<void> => {
    const file = packs.begin(true)
    await file.finish(contents, blobs).finally(() => file.discard())
    const before = blobs.map(({ hash }) => packs.slots.get(hash))
    packs.add(file.path, blobs)
    for (const [i, { hash }] of blobs.entries()) {
      const [was, slot] = [before[i], packs.slots.get(hash)]
      if (was && slot) Object.assign(slot, { usedAt: was.usedAt, isAwaited: was.isAwaited })
    }
    ;[blobs, contents, bytesInAll] = [[], [], 0]
    await packs.removeUnused()
  }
  for await (const { hash, bytes, content } of readBlobs(packs, hashes, signal)) {
    blobs.push({ hash, bytes })
    for await (const piece of content) contents.push(Buffer.from(piece))
    bytesInAll += bytes
    if (bytesInAll >= PACK_BYTES || blobs.length >= PACK_BLOBS_MAX) await write()
  }
  if (blobs.length > 0) await write()
}
