import { ByteReader } from '../../../runtime/byte-reader.ts'
import { BINARY_MARK, BLOCK_BYTES, checksumOf, FIELD, tarPadding } from '../../../runtime/tar-header.ts'
import { damaged } from './errors.ts'

function field(header: Buffer, start: number, length: number): string {
  return header.toString('latin1', start, start + length).replace(/[\0 ].*$/s, '')
}

function octal(header: Buffer, start: number, length: number): number {
  const digits = field(header, start, length)
  return /^[0-7]+$/.test(digits) ? Number.parseInt(digits, 8) : Number.NaN
}

/** True for the block that ends an archive, false for a header. @throws ArchiveError for any other block */
function isTarEnd(block: Buffer): boolean {
  if (block.every((byte) => byte === 0)) return true
  if (octal(block, FIELD.checksum, 8) === checksumOf(block)) return false
  throw damaged('the archive is no tar, or its header is wrong')
}

/** A regular file of an archive. Its content must be read to the end before the next file is asked for. */
interface TarFile {
  readonly name: string
  readonly size: number
  readonly content: AsyncIterable<Buffer>
}

/**
 * The files of an archive as they arrive. A leading "./" of a name is removed.
 * @throws ArchiveError unless it is a complete archive of at most `filesMax` regular files with different names.
 */
export async function* readTar(chunks: AsyncIterable<Buffer>, filesMax: number): AsyncGenerator<TarFile> {
  const reader = new ByteReader(chunks, () => damaged('the archive is cut short'))
  const names = new Set<string>()
  for (;;) {
    const header = await reader.read(BLOCK_BYTES)
    if (isTarEnd(header)) return
    const name = field(header, FIELD.name, 100).replace(/^\.\//, '')
    const isBinary = header[FIELD.size] === BINARY_MARK
    const size = isBinary ? Number(header.readBigUInt64BE(FIELD.size + 4)) : octal(header, FIELD.size, 12)
    const type = field(header, FIELD.type, 1)
    if ((type !== '' && type !== '0') || !Number.isSafeInteger(size))
      throw damaged(`${JSON.stringify(name)} in the archive is no regular file`)
    if (names.has(name)) throw damaged(`${JSON.stringify(name)} is in the archive twice`)
    if (names.add(name).size > filesMax) throw damaged('the archive holds other files')
    yield { name, size, content: reader.pieces(size) }
    await reader.read(tarPadding(size).length)
  }
}
