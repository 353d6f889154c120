import { createHash, type Hash } from 'node:crypto'
import { quoted, refuse } from '../../entry.ts'
import { SourceError } from '../../errors.ts'
import { decompress, isCompression } from '../archive/decompress.ts'
import type { HttpDownload } from './download.ts'

interface BodyOptions {
  readonly name: string
  /** Whether it is stored as it is, not unpacked. */
  readonly isKept: boolean
  readonly sha256: string | null
}

/**
 * The file in an answer, without its Content-Encoding. Reading it throws a SourceError before its end unless it matches `sha256` and
 * the checksums that the server has sent.
 */
export async function* bodyOf(
  download: HttpDownload,
  { name, isKept, sha256 }: BodyOptions,
): AsyncGenerator<Buffer> {
  expectChecksums(download)
  const given = download.headers['content-encoding']?.toLowerCase().replace('x-gzip', 'gzip') || 'identity'
  // Servers call a stored .gz file an encoding, but whoever asks for it wants it compressed.
  const encoding = isKept && given === 'gzip' && /\.(gz|tgz|svgz)$/i.test(name) ? 'identity' : given
  // A published checksum may be that of the compressed file or of its content.
  const hashes: Hash[] = []
  const hashed = (content: AsyncIterable<Buffer>) => {
    if (sha256 === null) return content
    const hash = createHash('sha256')
    hashes.push(hash)
    return through(hash, content)
  }
  if (encoding === 'identity') yield* hashed(download)
  else if (isCompression(encoding)) yield* hashed(decompress(hashed(download), encoding, name))
  else refuse(name, `comes with the Content-Encoding ${quoted(given)}, which is not supported`)
  const found = hashes.map((hash) => hash.digest('hex'))
  if (sha256 !== null && !found.includes(sha256.toLowerCase()))
    throw new SourceError(
      'SRC_REFUSED',
      `${quoted(name)} has the SHA-256 ${found.at(-1)}, not ${sha256}: it is damaged or has been replaced`,
    )
}

async function* through(hash: Hash, content: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  for await (const piece of content) {
    hash.update(piece)
    yield piece
  }
}

/** RFC 9530, and the two headers that it has replaced. All are about the bytes as they are sent. */
function expectChecksums(download: HttpDownload): void {
  const hex = (base64: string) => Buffer.from(base64, 'base64').toString('hex')
  const md5 = String(download.headers['content-md5'])
  if (/^[\w+/]{22}==$/.test(md5)) download.expect('md5', hex(md5), 'the Content-MD5 of the server')
  for (const header of ['Content-Digest', 'Repr-Digest', 'Digest']) {
    const value = String(download.headers[header.toLowerCase()])
    const [, bits, base64] = /\bsha-(256|512)=:?([\w+/]{43}=|[\w+/]{86}==)/i.exec(value) ?? []
    if (base64) download.expect(`sha${bits}`, hex(base64), `the ${header} of the server`)
  }
}
