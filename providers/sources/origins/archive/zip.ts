import { isUtf8 } from 'node:buffer'
import { crc32, inflateRawSync } from 'node:zlib'
import { type Entry, fromRandomAccessReaderPromise, getFileNameLowLevel, type ZipFile } from 'yauzl'
import { messageOf } from '../../../../runtime/errors.ts'
import { countGarbage } from '../../../../runtime/garbage.ts'
import { readUpTo } from '../../../../runtime/read.ts'
import { refuse } from '../../entry.ts'
import { SourceError } from '../../errors.ts'
import { decompress } from './decompress.ts'
import { ArchiveSelection, type UnpackTask } from './selection.ts'
import { ZipOnDisk } from './zip-file.ts'

/** Up to here, a stream costs more than to inflate at once. */
const SMALL_BYTES = 64 * 1024
const LINK_BYTES_MAX = 4096
const ENTRY_SIGNATURE = 0x02014b50
const UTF8_FLAG = 0x800
/** Unix and macOS: the systems whose entries have a mode. */
const SYSTEMS_WITH_MODE: readonly number[] = [3, 19]
const TYPE = { mask: 0o170000, file: 0o100000, folder: 0o040000, link: 0o120000 }

interface Listed {
  readonly zip: ZipFile
  readonly entry: Entry
  readonly name: string
  readonly mode: number
  readonly isFolder: boolean
}

/** As `unpack`, for a zip. */
export async function unpackZip(content: AsyncIterable<Buffer>, task: UnpackTask): Promise<void> {
  await using disk = await ZipOnDisk.of(content, task)
  const selection = new ArchiveSelection(task)
  // The directory alone shows most of what is refused, before anything is inflated.
  let compressedBytes = 0
  for await (const listed of entriesOf(disk, task.name)) {
    await selection.count(listed.name, listed.entry.uncompressedSize)
    compressedBytes += listed.entry.compressedSize
    if (compressedBytes > disk.bytes) refuse(task.name, 'is damaged: its entries overlap')
    if (selection.place(listed.name, listed.isFolder) !== null && !listed.isFolder) checkReadable(listed)
  }
  selection.end()
  const again = new ArchiveSelection(task)
  for await (const listed of entriesOf(disk, task.name)) {
    const { name, mode, isFolder } = listed
    await again.count(name, 0)
    const path = again.place(name, isFolder)
    if (path === null) continue
    const body = contentOf(disk, listed, task.signal)
    if (isFolder) task.tree.folder(path)
    else if ((mode & TYPE.mask) === TYPE.link) task.tree.link(path, await targetOf(name, body))
    else await task.tree.file({ path, isExecutable: (mode & 0o100) !== 0 }, body)
  }
}

async function* entriesOf(disk: ZipOnDisk, archive: string): AsyncGenerator<Listed> {
  try {
    const zip = await fromRandomAccessReaderPromise(disk, disk.bytes, {
      decodeStrings: false,
      autoClose: false,
    })
    for await (const entry of zip.eachEntry()) {
      // macOS and Linux write UTF-8 without saying so. Text in the code page of Windows is hardly ever valid UTF-8.
      const flags = isUtf8(entry.fileNameRaw) ? UTF8_FLAG : entry.generalPurposeBitFlag
      const name = getFileNameLowLevel(flags, entry.fileNameRaw, entry.extraFields, false)
      if (/^[a-z]:\//i.test(name)) refuse(name, 'leads out of the folder')
      const mode = SYSTEMS_WITH_MODE.includes(entry.versionMadeBy >> 8)
        ? entry.externalFileAttributes >>> 16
        : 0
      yield { zip, entry, name, mode, isFolder: name.endsWith('/') || (mode & TYPE.mask) === TYPE.folder }
    }
    // yauzl stops at the number that the zip states, which some programs write modulo 65,536.
    if ((await disk.slice(Number(zip.readEntryCursor), 4)).readUInt32LE() === ENTRY_SIGNATURE)
      throw new Error('it has more entries than it states')
  } catch (error) {
    if (error instanceof SourceError) throw error
    const why = messageOf(error)
    refuse(
      archive,
      why.startsWith('End of central') ? 'is cut off: its directory is missing' : `cannot be read: ${why}`,
    )
  }
}

function checkReadable({ entry, name, mode }: Listed): void {
  if (entry.isEncrypted()) refuse(name, 'is encrypted; make the zip without a password')
  if (!entry.canDecodeFileData())
    refuse(name, `is compressed with method ${entry.compressionMethod}; make the zip with Deflate`)
  if (![0, TYPE.file, TYPE.link].includes(mode & TYPE.mask))
    refuse(name, 'is a device, a pipe or a socket, which a source cannot hold')
}

/** yauzl's own streams do not compare the CRC. */
async function* contentOf(
  disk: ZipOnDisk,
  { zip, entry, name }: Listed,
  signal: AbortSignal,
): AsyncGenerator<Buffer> {
  const { compressedSize, uncompressedSize } = entry
  let [bytes, crc] = [0, 0]
  try {
    const { fileDataStart, fileName } = await zip.readLocalFileHeaderPromise(entry)
    // No checksum covers the name, but it is written twice.
    if (asciiOf(fileName) !== asciiOf(entry.fileNameRaw)) throw new Error('the zip has two names for it')
    let pieces: AsyncIterable<Buffer> | readonly Buffer[]
    if (entry.compressionMethod === 0 || compressedSize === 0)
      pieces = disk.pieces(fileDataStart, compressedSize)
    else if (Math.max(compressedSize, uncompressedSize) <= SMALL_BYTES)
      pieces = [
        inflateRawSync(await disk.slice(fileDataStart, compressedSize), { maxOutputLength: SMALL_BYTES }),
      ]
    else pieces = decompress(disk.pieces(fileDataStart, compressedSize), 'deflate-raw', name)
    for await (const piece of pieces) {
      signal.throwIfAborted()
      bytes += piece.length
      if (bytes > uncompressedSize) break
      // zlib answers 0 for a buffer without memory.
      if (piece.length > 0) crc = crc32(piece, crc)
      countGarbage(piece.length)
      yield piece
    }
  } catch (error) {
    throw error instanceof SourceError ? error : refuse(name, `is damaged: ${messageOf(error)}`)
  }
  if (bytes !== uncompressedSize) refuse(name, 'is damaged: it has not the size that the zip states')
  if (crc !== entry.crc32) refuse(name, 'is damaged: it does not match its CRC')
}

/** Some programs write the two names in different code pages, or with different slashes. */
function asciiOf(name: Buffer): string {
  return name.toString('latin1').replace(/[\x80-\xff\\/]+/g, '/')
}

async function targetOf(name: string, content: AsyncIterable<Buffer>): Promise<string> {
  const invalid = () => refuse(name, 'is a link to no valid path')
  const target = await readUpTo(content, LINK_BYTES_MAX, invalid)
  return isUtf8(target) ? target.toString() : invalid()
}
