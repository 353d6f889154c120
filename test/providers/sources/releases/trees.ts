import { readdirSync, readFileSync, readlinkSync } from 'node:fs'
import { join, relative } from 'node:path'
import type { Blob, BlobReader } from '../../../../providers/sources/blobs.ts'
import type { SourceEntry } from '../../../../providers/sources/entry.ts'
import { SourceError } from '../../../../providers/sources/errors.ts'
import {
  buildManifest,
  hashOf,
  type Manifest,
  pageBlob,
  rootBlob,
} from '../../../../providers/sources/manifest.ts'

/** By path: the text of a file, which is executable if it begins with `#!`; `-> TARGET` for a link; `/` for an empty folder. */
export type Files = Readonly<Record<string, string>>

/** Blobs in memory. */
export class Trees implements BlobReader {
  readonly blobs = new Map<string, Buffer>()
  /** The text of each blob that was read. */
  reads: string[] = []
  /** Awaited before each blob. */
  beforeBlob: (text: string) => unknown = () => {}

  /** Keeps the blobs of these files, and those of their manifest. */
  async add(files: Files): Promise<Manifest> {
    const entries = Object.entries(files).map(([path, text]): SourceEntry => {
      if (text === '/') return { kind: 'folder', path }
      if (text.startsWith('-> ')) return { kind: 'link', path, target: text.slice(3) }
      const blob = Buffer.from(text)
      return {
        kind: 'file',
        path,
        hash: this.#keep(blob),
        bytes: blob.length,
        isExecutable: text.startsWith('#!'),
      }
    })
    const manifest = await buildManifest(entries)
    for (const blob of [rootBlob(manifest), ...manifest.pages.map(pageBlob)]) this.#keep(blob)
    return manifest
  }

  async *read(hashes: readonly string[]): AsyncIterable<Blob> {
    for (const hash of hashes) {
      const blob = this.blobs.get(hash)
      if (blob === undefined) throw new SourceError('SRC_NOT_FOUND', 'a blob is missing')
      await this.beforeBlob(blob.toString())
      this.reads.push(blob.toString())
      yield { hash, bytes: blob.length, content: [blob] }
    }
  }

  #keep(blob: Buffer): string {
    this.blobs.set(hashOf(blob), blob)
    return hashOf(blob)
  }
}

/** What a folder holds, in the form that `Trees.add` takes. */
export function filesIn(top: string, folder = top): Files {
  const children = readdirSync(folder, { withFileTypes: true })
  if (children.length === 0 && folder !== top) return { [relative(top, folder)]: '/' }
  return Object.fromEntries(
    children.flatMap((child) => {
      const path = join(folder, child.name)
      if (child.isDirectory()) return Object.entries(filesIn(top, path))
      return [[relative(top, path), child.isFile() ? readFileSync(path, 'utf8') : `-> ${readlinkSync(path)}`]]
    }),
  )
}
