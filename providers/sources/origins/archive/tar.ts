import { type EntryData, type ParseEvent, Parser } from 'tar/core'
import { messageOf } from '../../../../runtime/errors.ts'
import { quoted, refuse } from '../../entry.ts'
import { ArchiveSelection, type UnpackTask } from './selection.ts'

/** Headers, long names, attributes and padding may take so much for each entry, and so much more in all. */
const OVERHEAD_BYTES = { each: 8192, more: 16 * 2 ** 20 }
const FILES: readonly string[] = ['File', 'OldFile', 'ContiguousFile']
const FOLDERS: readonly string[] = ['Directory', 'GNUDumpDir']
const REFUSALS: Readonly<Record<string, string>> = {
  CharacterDevice: 'is a device, which a source cannot hold',
  BlockDevice: 'is a device, which a source cannot hold',
  FIFO: 'is a named pipe, which a source cannot hold',
  SparseFile: 'is a sparse file; make the archive without --sparse',
}

/** As `unpack`, for a tar that is not compressed. `ifNoTar` completes the error for what does not even begin like one. */
export async function unpackTar(
  content: AsyncIterable<Buffer>,
  task: UnpackTask,
  ifNoTar: string,
): Promise<void> {
  const selection = new ArchiveSelection(task)
  const reader = new TarReader(content, task.name, ifNoTar)
  const taken = new Set<string>()
  for (let entry = await reader.entry(); entry !== null; entry = await reader.entry()) {
    await selection.count(entry.path, entry.size)
    if (entry.type === 'TapeVolumeHeader') continue
    const path = selection.place(entry.path, FOLDERS.includes(entry.type))
    // GNU tar writes a file that it is given twice as a link to itself.
    if (path === null || (entry.type === 'Link' && entry.linkpath === entry.path && taken.has(path))) continue
    await take(entry, path, reader, selection, task)
    taken.add(path)
  }
  selection.end()
}

async function take(
  entry: EntryData,
  path: string,
  reader: TarReader,
  selection: ArchiveSelection,
  { tree }: UnpackTask,
): Promise<void> {
  const { type, linkpath = '' } = entry
  // The parser puts this character in place of bytes that it cannot decode.
  if ((path + linkpath).includes('\ufffd')) refuse(entry.path, 'has a name that is not UTF-8; rename it')
  const file = { path, isExecutable: ((entry.mode ?? 0) & 0o100) !== 0 }
  if (FILES.includes(type)) await tree.file(file, reader.body())
  else if (FOLDERS.includes(type)) tree.folder(path)
  else if (type === 'SymbolicLink') tree.link(path, linkpath)
  else if (type === 'Link') {
    const from = /^\/|(^|\/)\.\.(\/|$)/.test(linkpath) ? null : selection.place(linkpath, false)
    if (from === null || !tree.copy(file, from))
      refuse(
        entry.path,
        `is a hard link to ${quoted(linkpath)}, which is no file of the source; make the archive with --hard-dereference`,
      )
  } else refuse(entry.path, REFUSALS[type] ?? 'is neither a file, a folder nor a link')
}

/** Never tells the parser that the input has ended: it would take a tar that is cut between two entries for a whole one. */
class TarReader {
  readonly #parser = new Parser({ strict: true })
  readonly #pieces: AsyncIterator<Buffer>
  readonly #name: string
  readonly #ifNoTar: string
  #last: string | null = null
  #piece: Buffer = Buffer.alloc(0)
  /** How many the parser has been given. */
  #bytes = 0
  #bytesLeft = OVERHEAD_BYTES.more

  constructor(content: AsyncIterable<Buffer>, name: string, ifNoTar: string) {
    this.#pieces = content[Symbol.asyncIterator]()
    this.#name = name
    this.#ifNoTar = ifNoTar
  }

  /** Skips what is left of the entry before. Null at the end, when all of the content has been read. */
  async entry(): Promise<EntryData | null> {
    for (;;) {
      const event = await this.#next()
      if (event.type === 'end') break
      if (event.type !== 'entry') continue
      this.#last = event.entry.path
      this.#bytesLeft += event.entry.size + OVERHEAD_BYTES.each
      return event.entry
    }
    // The checksums of gzip and of the download come last. A header that has been zeroed looks like the end.
    for (let unread: Buffer | null = this.#unread(); unread !== null; unread = await this.#read())
      if (!unread.equals(Buffer.alloc(unread.length)))
        this.#refuse('is damaged: more follows the mark of its end')
    return null
  }

  async *body(): AsyncGenerator<Uint8Array> {
    for (let event = await this.#next(); event.type === 'body'; event = await this.#next()) yield event.data
  }

  async #next(): Promise<ParseEvent> {
    for (;;) {
      const event = this.#parse()
      if (event) return event
      const piece = await this.#read()
      if (piece === null) this.#refuse('is cut off')
      this.#piece = piece
      this.#bytes += piece.length
      this.#parser.push(piece)
    }
  }

  #parse(): ParseEvent | undefined {
    try {
      return this.#parser.next()
    } catch (error) {
      return this.#refuse(`is damaged: ${messageOf(error).replace(/^TAR_\w+: /, '')}`)
    }
  }

  /** What follows the end in the last piece. */
  #unread(): Buffer {
    return this.#piece.subarray(this.#piece.length - (this.#bytes - this.#parser.offset))
  }

  async #read(): Promise<Buffer | null> {
    const { done, value } = await this.#pieces.next()
    if (done) return null
    this.#bytesLeft -= value.length
    if (this.#bytesLeft < 0) refuse(this.#name, 'holds too much that belongs to no file')
    return value
  }

  #refuse(why: string): never {
    if (this.#last !== null) refuse(this.#name, `${why}, at or after ${quoted(this.#last)}`)
    const isEmpty = this.#parser.offset > 0 && this.#piece.every((byte) => byte === 0)
    refuse(this.#name, isEmpty ? 'is an archive without a file' : this.#ifNoTar)
  }
}
