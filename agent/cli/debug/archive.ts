import { gzipSync } from 'node:zlib'
import { TAR_END, tarHeader, tarPadding } from '../../../runtime/tar-header.ts'
import { renderTable } from '../table.ts'

const ROOT = 'constellation-debug'

/** A .tar.gz in the making. Each file is a gzip member of its own, so the logs of many nodes wait in memory compressed. */
export class DebugArchive {
  readonly #files: { readonly path: string; readonly bytes: number; readonly packed: Uint8Array }[] = []

  /** @param path at most 80 characters of ASCII */
  add(path: string, text: string): void {
    const data = Buffer.from(text)
    const header = tarHeader(`${ROOT}/${path}`, data.length, Math.floor(Date.now() / 1000))
    const packed = gzipSync(Buffer.concat([header, data, tarPadding(data.length)]))
    this.#files.push({ path, bytes: data.length, packed })
  }

  /** A table of the files, for people. */
  contents(): readonly string[] {
    const rows = this.#files.map(({ path, bytes }) => [path, String(bytes)])
    return renderTable(['FILE', 'BYTES'], rows.toSorted(), 'no files')
  }

  async *bytes(): AsyncGenerator<Uint8Array> {
    for (const { packed } of this.#files) yield packed
    yield gzipSync(TAR_END)
  }
}
