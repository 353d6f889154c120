import { ByteReader } from './byte-reader.ts'
import { damaged } from './errors.ts'

const BLOCK_BYTES = 512
/** From 8 GiB on, a size does not fit into octal digits. GNU tar and Go then read this byte and a binary number. */
const BINARY_MARK = 0x80
/** Two empty blocks end an archive (POSIX pax, ustar format). */
export const TAR_END = new Uint8Array(2 * BLOCK_BYTES)

/** Offsets of the header fields that are used (POSIX pax, ustar format). */
const FIELD = {
  name: 0,
  mode: 100,
  uid: 108,
  gid: 116,
  size: 124,
  mtime: 136,
  checksum: 148,
  type: 156,
  magic: 257,
}

/** The header of a regular file that only its owner can read. `size` in bytes, `mtime` in Unix seconds. */
export function tarHeader(name: string, size: number, mtime: number): Uint8Array {
  const header = Buffer.alloc(BLOCK_BYTES)
  const octal = (value: number, at: number, length: number) =>
    header.write(value.toString(8).padStart(length - 1, '0'), at, 'latin1')
  header.write(name, FIELD.name, 'latin1')
  octal(0o600, FIELD.mode, 8)
  octal(0, FIELD.uid, 8)
  octal(0, FIELD.gid, 8)
  if (size < 8 ** 11) octal(size, FIELD.size, 12)
  else {
    header[FIELD.size] = BINARY_MARK
    header.writeBigUInt64BE(BigInt(size), FIELD.size + 4)
  }
  octal(mtime, FIELD.mtime, 12)
  header.write('0', FIELD.type, 'latin1')
  header.write('ustar\x0000', FIELD.magic, 'latin1')
  octal(checksumOf(header), FIELD.checksum, 7)
  return header
}

/** The padding from the end of a file to the next block. */
export function tarPadding(size: number): Uint8Array {
  return new Uint8Array((BLOCK_BYTES - (size % BLOCK_BYTES)) % BLOCK_BYTES)
}

/** Sum of the bytes of the header, in which the checksum field counts as spaces. */
function checksumOf(header: Uint8Array): number {
  let sum = 0
  for (let i = 0; i < BLOCK_BYTES; i++) {
    const inside = i >= FIELD.checksum && i < FIELD.checksum + 8
    sum += inside ? 0x20 : (header[i] ?? 0)
  }
  return sum
}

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
export async function* readTar(chunks: AsyncIterator<Buffer>, filesMax: number): AsyncGenerator<TarFile> {
  const reader = new ByteReader(chunks)
  const names = new Set<string>()
  for (;;) {
    const header = await reader.take(BLOCK_BYTES)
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
    await reader.take(tarPadding(size).length)
  }
}
