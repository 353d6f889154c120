import { mkdir } from 'node:fs/promises'
import type { Copies } from '../copies.ts'
import { SourceError } from '../errors.ts'
import { type Manifest, missingManifestBlobs } from '../manifest.ts'
import type { Origin } from '../source.ts'
import type { Fetcher, FetchResult, FetchTask } from './fetcher.ts'
import { FetchedTree, type KnownFiles } from './tree.ts'

/** What a fetch has found and stored. */
export interface StoredFetch extends FetchResult {
  readonly manifest: Manifest
}

/** One fetch of the source `name`. `known` lasts from one fetch of an origin to the next. */
type Order = Omit<FetchTask<Origin>, 'tree'> & { readonly name: string; readonly known: KnownFiles }

/** Loads the fetcher for the kind of the origin, and runs it. */
export const fetchAny: Fetcher<Origin> = async (task) => {
  const { origin } = task
  switch (origin.kind) {
    case 'git':
      return (await import('./git/fetch.ts')).fetchGit({ ...task, origin })
    case 'http':
      return (await import('./http/fetch.ts')).fetchHttp({ ...task, origin })
    case 's3':
      return (await import('./s3/fetch.ts')).fetchS3({ ...task, origin })
    case 'oci':
      return (await import('./oci/fetch.ts')).fetchOci({ ...task, origin })
    default:
      throw new SourceError('SRC_REFUSED', 'the host that fetches knows no such kind of origin; upgrade it')
  }
}

/**
 * Fetches an origin. Resolves when all its files and their manifest are on the disk of this host; with null if it is still at
 * `order.stamp`. @throws SourceError, also that of the fetcher
 */
export async function fetchOrigin(
  { name, known, ...task }: Order,
  {
    copies,
    fetcher,
  }: { readonly copies: Pick<Copies, 'blobs' | 'obtain'>; readonly fetcher: Fetcher<Origin> },
): Promise<StoredFetch | null> {
  await mkdir(task.folder, { recursive: true, mode: 0o700 })
  const blobs = copies.blobs(name)
  const writer = await blobs.writer()
  try {
    const tree = new FetchedTree(writer, known, task.bytesMax)
    const fetched = await fetcher({ ...task, tree }).catch(async (error: unknown) => {
      await writer.flush().catch(() => known.clear())
      throw error
    })
    if (fetched === null) return null
    try {
      const manifest = await tree.manifest()
      for (const encode of await missingManifestBlobs(manifest, blobs)) {
        const { content, hash } = encode()
        await writer.add(content, hash)
      }
      await writer.flush()
      await copies.obtain(name, manifest.id, task.signal)
      return { ...fetched, manifest }
    } catch (error) {
      // A blob of an earlier fetch may have been damaged or collected since.
      known.clear()
      throw error
    }
  } finally {
    await writer.close()
  }
}
