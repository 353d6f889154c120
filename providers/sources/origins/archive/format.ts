/** The header of a tar entry is that long. */
const HEAD_BYTES = 512

/** By the first bytes, in hex. */
const SIGNATURES = {
  gzip: /^1f8b/,
  zstd: /^(28b52ffd|5.2a4d18)/,
  zip: /^504b(0304|0506|0708)/,
  xz: /^fd377a585a00/,
  bzip2: /^425a683.314159/,
  '7z': /^377abcaf271c/,
  rar: /^526172211a07/,
  lz4: /^04224d18/,
  lzip: /^4c5a495001/,
}

export type ArchiveFormat = keyof typeof SIGNATURES | 'tar'

/** What a file that begins like this is. Null if that cannot be told, as for a tar from before POSIX. */
export function formatOf(head: Buffer): ArchiveFormat | null {
  // A tar begins with the name of a file, which can look like anything.
  if (
    head.toString('latin1', 257, 262) === 'ustar' &&
    !head.subarray(0, 4).some((byte) => byte > 0 && byte < 32)
  )
    return 'tar'
  const hex = head.toString('hex', 0, 8)
  return (
    (Object.entries(SIGNATURES).find(([, signature]) => signature.test(hex))?.[0] as
      | ArchiveFormat
      | undefined) ?? null
  )
}

/** Whether a file that begins like this is HTML. */
export function isWebPage(head: Buffer): boolean {
  const text = head.toString('utf8', 0, HEAD_BYTES)
  return /^\s*</.test(text) && /<(!doctype html|html|head|body)[\s>]/i.test(text)
}

/** The first 512 bytes or more, unless there are fewer, and the whole content with them. @throws what `given` throws */
export async function peek(
  given: AsyncIterable<Buffer>,
): Promise<{ readonly head: Buffer; readonly content: AsyncIterable<Buffer> }> {
  const rest = given[Symbol.asyncIterator]()
  let head = Buffer.alloc(0)
  while (head.length < HEAD_BYTES) {
    const { done, value } = await rest.next()
    if (done) break
    head = Buffer.concat([head, value])
  }
  async function* whole(): AsyncGenerator<Buffer> {
    try {
      if (head.length > 0) yield head
      yield* { [Symbol.asyncIterator]: () => rest }
    } finally {
      await rest.return?.()
    }
  }
  return { head, content: whole() }
}
