import { setImmediate as nextTurn } from 'node:timers/promises'

/** So many blobs are looked up between two turns of the event loop, and so many pages of a manifest. */
export const BLOBS_AT_ONCE = 8192
export const PAGES_AT_ONCE = 16

/** The items in lists of at most `size`, with a turn of the event loop between two lists. */
export async function* inBatches<T>(items: Iterable<T>, size: number): AsyncGenerator<readonly T[]> {
  let batch: T[] = []
  for (const item of items) {
    if (batch.push(item) < size) continue
    yield batch
    batch = []
    await nextTurn()
  }
  if (batch.length > 0) yield batch
}
