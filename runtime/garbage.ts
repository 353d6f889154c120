import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'

const BYTES_PER_COLLECTION = 16 * 1024 * 1024
/** When reads from TLS and from TCP alternate, each pair uses up a buffer of 64 KiB, however short they are. */
const READ_BYTES_MIN = 32 * 1024

/** The count belongs to the process, because V8 also adds up the buffers of all streams and of all their stages. */
let countedBytes = 0
let collect: NodeJS.GCFunction | undefined

/**
 * Counts the bytes of one read or copy, and collects the young generation after every few megabytes. Node allocates such buffers outside
 * the heap, so they never fill that generation. V8 would go through the whole heap after some 32 MB of them, which costs more than to carry the bytes.
 */
export function countGarbage(bytes: number): void {
  countedBytes += Math.max(bytes, READ_BYTES_MIN)
  if (countedBytes < BYTES_PER_COLLECTION) return
  countedBytes = 0
  collect ??= collector()
  collect({ type: 'minor' })
}

/** Passes a stream on, and counts its buffers with `countGarbage`. */
export async function* collecting(stream: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  for await (const chunk of stream) {
    countGarbage(chunk.length)
    yield chunk
  }
}

/** It is made late, because V8 rejects the code caches of modules that load after a flag has changed. */
function collector(): NodeJS.GCFunction {
  setFlagsFromString('--expose-gc')
  return runInNewContext('gc')
}
