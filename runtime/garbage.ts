import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'

const BYTES_PER_COLLECTION = 16 * 1024 * 1024
/** When reads from TLS and from TCP alternate, each pair uses up a buffer of 64 KiB, however short they are. */
const READ_BYTES_MIN = 32 * 1024

/**
 * Frees the buffers that carried bytes have left behind. Node allocates one outside the heap for each read, so they never fill the
 * young generation. V8 would go through the whole heap after every 64 MB of them, which costs more than to carry the bytes.
 */
export class Garbage {
  #bytes = 0
  #collect: NodeJS.GCFunction | undefined

  /** Counts the bytes of one read, and collects the young generation after every few megabytes. */
  add(bytes: number): void {
    this.#bytes += Math.max(bytes, READ_BYTES_MIN)
    if (this.#bytes < BYTES_PER_COLLECTION) return
    this.#bytes = 0
    this.#collect ??= collector()
    this.#collect({ type: 'minor' })
  }
}

/** Passes a stream on, and frees its buffers as `Garbage` does. */
export async function* collecting(stream: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  const garbage = new Garbage()
  for await (const chunk of stream) {
    garbage.add(chunk.length)
    yield chunk
  }
}

/** It is made late, because V8 rejects the code caches of modules that load after a flag has changed. */
function collector(): NodeJS.GCFunction {
  setFlagsFromString('--expose-gc')
  return runInNewContext('gc')
}
