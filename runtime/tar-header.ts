export const BLOCK_BYTES = 512
/** From 8 GiB on, a size does not fit into octal digits. GNU tar and Go then read this byte and a binary number. */
export const BINARY_MARK = 0x80
/** Two empty blocks end an archive (POSIX pax, ustar format). */
export const TAR_END = Buffer.alloc(2 * BLOCK_BYTES)

/** Offsets of the header fields that are used (POSIX pax, ustar format). */
export const FIELD = {
  name: 0,
  mode: 100,
  uid: 108,
  gid: 116,
  size: 124,
  mtime: 136,
  checksum: 148,
  type: 156,
  linkName: 157,
  magic: 257,
}

interface EntryKind {
  /** A type flag of POSIX. */
  readonly type?: string
  readonly mode?: number
  /** The target of a link. */
  readonly linkTo?: string
}

/**
 * Writes the header of an entry that belongs to root, by default a regular file that only its owner can read.
 * @param size in bytes
 * @param mtime in Unix seconds
 */
export function tarHeader(
  name: string,
  size: number,
  mtime: number,
  { type = '0', mode = 0o600, linkTo = '' }: EntryKind = {},
): Uint8Array {
  const header = Buffer.alloc(BLOCK_BYTES)
  const octal = (value: number, at: number, length: number) =>
    header.write(value.toString(8).padStart(length - 1, '0'), at, 'latin1')
  header.write(name, FIELD.name, 'latin1')
  octal(mode, FIELD.mode, 8)
  octal(0, FIELD.uid, 8)
  octal(0, FIELD.gid, 8)
  if (size < 8 ** 11) octal(size, FIELD.size, 12)
  else {
    header[FIELD.size] = BINARY_MARK
    header.writeBigUInt64BE(BigInt(size), FIELD.size + 4)
  }
  octal(mtime, FIELD.mtime, 12)
  header.write(type, FIELD.type, 'latin1')
  header.write(linkTo, FIELD.linkName)
  header.write('ustar\x0000', FIELD.magic, 'latin1')
  octal(checksumOf(header), FIELD.checksum, 7)
  return header
}

/** The padding from the end of a file to the next block. */
export function tarPadding(size: number): Uint8Array {
  return new Uint8Array((BLOCK_BYTES - (size % BLOCK_BYTES)) % BLOCK_BYTES)
}

/** Sum of the bytes of the header, in which the checksum field counts as spaces. */
export function checksumOf(header: Uint8Array): number {
  let sum = 0
  for (let i = 0; i < BLOCK_BYTES; i++) {
    const inside = i >= FIELD.checksum && i < FIELD.checksum + 8
    sum += inside ? 0x20 : (header[i] ?? 0)
  }
  return sum
}
