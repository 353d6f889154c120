import { readFileSync } from 'node:fs'
import { readFile } from 'node:fs/promises'

/** The content of a file; null if there is none. @throws any other error of the file system */
export function readIfThere(path: string): Promise<Buffer | null> {
  return readFile(path).catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return null
    throw error
  })
}

/** The text of a file that a host may lack or hide, such as one below /proc; empty if it cannot be read. */
export function readOrEmpty(path: string): string {
  try {
    return readFileSync(path, 'utf8')
  } catch {
    return ''
  }
}

/** All bytes of a stream. @throws what the stream throws, or `tooLarge()` after more than `bytesMax`, which ends the stream */
export async function readUpTo(
  stream: AsyncIterable<Uint8Array>,
  bytesMax: number,
  tooLarge: () => Error,
): Promise<Buffer> {
  const chunks: Uint8Array[] = []
  let bytes = 0
  for await (const chunk of stream) {
    bytes += chunk.length
    if (bytes > bytesMax) throw tooLarge()
    chunks.push(chunk)
  }
  return Buffer.concat(chunks)
}
