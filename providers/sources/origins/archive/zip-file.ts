import { randomUUID } from 'node:crypto'
import { type FileHandle, open, unlink } from 'node:fs/promises'
import { join } from 'node:path'
import { RandomAccessReader } from 'yauzl'
import { refuse } from '../../entry.ts'
import { SourceError } from '../../errors.ts'
import type { UnpackTask } from './selection.ts'

const WINDOW_BYTES = 256 * 1024
/** More unwritten data would hold up the next fsync of Raft. */
const UNSYNCED_BYTES_MAX = 16 * 2 ** 20
/** The headers of the entries come on top of their contents. */
const HEADERS_BYTES_MAX = 64 * 2 ** 20

/** A zip on the disk, where it must lie because its directory comes last. The file has no name, so a crash leaves nothing behind. */
export class ZipOnDisk extends RandomAccessReader implements AsyncDisposable {
  bytes = 0
  readonly #file: FileHandle
  /** The last two reads. Reading alternates between the directory and the contents, and goes forward in both. */
  #windows: readonly { readonly at: number; readonly data: Buffer }[] = []

  private constructor(file: FileHandle) {
    super()
    this.#file = file
  }

  /** @throws SourceError if the zip is too large or cannot be written; what `content` throws */
  static async of(
    content: AsyncIterable<Buffer>,
    { name, folder, bytesMax }: UnpackTask,
  ): Promise<ZipOnDisk> {
    const failed = ({ code }: NodeJS.ErrnoException): never => {
      throw new SourceError(
        'SRC_FAILED',
        `the zip cannot be stored in data_dir: ${code === 'ENOSPC' ? 'the disk is full' : code}`,
      )
    }
    const path = join(folder, `${randomUUID()}.zip`)
    const file = await open(path, 'wx+', 0o600).catch(failed)
    const zip = new ZipOnDisk(file)
    try {
      await unlink(path).catch(failed)
      let synced = 0
      for await (const piece of content) {
        zip.bytes += piece.length
        if (zip.bytes > bytesMax + HEADERS_BYTES_MAX)
          refuse(name, `is larger than ${bytesMax / 2 ** 20} MiB; the setting files.size_max_mb allows more`)
        await file.appendFile(piece).catch(failed)
        if (zip.bytes - synced < UNSYNCED_BYTES_MAX) continue
        await file.datasync().catch(failed)
        synced = zip.bytes
      }
      return zip
    } catch (error) {
      await file.close()
      throw error
    }
  }

  /** @throws Error if the zip ends before */
  async slice(at: number, length: number): Promise<Buffer> {
    if (at + length > this.bytes) throw new Error('it points beyond its end')
    let window = this.#windows.find((each) => each.at <= at && at + length <= each.at + each.data.length)
    if (window === undefined) {
      const data = Buffer.allocUnsafe(Math.max(length, WINDOW_BYTES))
      const { bytesRead } = await this.#file.read(data, 0, data.length, at)
      window = { at, data: data.subarray(0, bytesRead) }
    }
    this.#windows = [window, ...this.#windows.filter((each) => each !== window)].slice(0, 2)
    return window.data.subarray(at - window.at, at - window.at + length)
  }

  /** As `slice`, piece by piece. */
  async *pieces(at: number, length: number): AsyncGenerator<Buffer> {
    for (let done = 0; done < length; done += WINDOW_BYTES)
      yield await this.slice(at + done, Math.min(WINDOW_BYTES, length - done))
  }

  override read(
    buffer: Buffer,
    offset: number,
    length: number,
    at: number,
    done: (error: Error | null, bytes?: number) => void,
  ): void {
    this.slice(at, length).then((data) => done(null, data.copy(buffer, offset)), done)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#file.close()
  }
}
