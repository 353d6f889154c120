import { createHash } from 'node:crypto'
import type { SourceEntry } from '../../../../providers/sources/entry.ts'
import { contentOf, reusing } from './content.ts'
import type { HashCache } from './hash-cache.ts'
import type { FileToPush, FolderListing } from './walk.ts'

/** A folder with the hashes of its files. */
export interface ScannedFolder extends FolderListing {
  readonly top: string
  /** In the order of `files`. */
  readonly hashes: readonly string[]
  /** How many files the cache did not know. */
  readonly filesRead: number
}

/**
 * Reads the files that the cache does not know. `onProgress` gets the bytes that are done.
 * @throws SourceError as `contentOf`
 */
export function scan(
  top: string,
  found: FolderListing,
  cache: HashCache,
  onProgress: (bytes: number) => void,
): ScannedFolder {
  const allocate = reusing()
  let [bytes, filesRead] = [0, 0]
  const read = (file: FileToPush): string => {
    filesRead += 1
    const hash = createHash('sha256')
    for (const chunk of contentOf(top, file, allocate)) {
      hash.update(chunk)
      bytes += chunk.length
      onProgress(bytes)
    }
    return hash.digest('hex')
  }
  const hashes = found.files.map((file) => {
    const known = cache.get(file)
    if (known !== undefined) bytes += file.size
    return known ?? read(file)
  })
  return { ...found, top, hashes, filesRead }
}

/** What the manifest of the folder lists. */
export function entriesIn({ files, hashes, others }: ScannedFolder): readonly SourceEntry[] {
  const entries = files.map(
    ({ path, size, isExecutable }, i): SourceEntry => ({
      kind: 'file',
      path,
      hash: hashes[i] ?? '',
      bytes: size,
      isExecutable,
    }),
  )
  return entries.concat(others)
}
