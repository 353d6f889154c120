import type { Blob, Blobs, StoredBlob } from './blobs.ts'
import type { Manifest } from './manifest.ts'
import type { HostReport, Revision } from './source.ts'

/** What this host has of the sources, as the rest of the agent sees it. */
export interface Copies {
  /** Also for a name that has no record yet, as before a first push. */
  blobs(name: string): Blobs
  /** The revision that this host has whole and gives to its clients. It outlasts a restart, and needs no quorum. */
  current(name: string): Revision | null
  /** Reads a manifest from this host, or else from another. @throws SourceError `SRC_NOT_FOUND` if none has it */
  manifest(name: string, id: string, signal: AbortSignal): Promise<Manifest>
  /** Reads files of a revision in the same way, each of up to 8 MiB. It stores nothing. @throws as `manifest` */
  read(name: string, id: string, hashes: readonly string[], signal: AbortSignal): Promise<readonly Buffer[]>
  /** Yields files of a revision of any size, in this order, also on a host that keeps no copies. @throws as `obtain` */
  stream(name: string, id: string, files: readonly StoredBlob[], signal: AbortSignal): AsyncIterable<Blob>
  /**
   * Gets from other hosts what this one lacks of a revision, and resolves when all of it is on its disk. It is quick where little
   * differs from the current revision. The revision need not be recorded yet.
   * @throws SourceError `SRC_NOT_FOUND` if no host that answers has it, `SRC_FAILED`, `SRC_BUSY`, or `SRC_REFUSED` beyond the limits
   */
  obtain(name: string, id: string, signal: AbortSignal): Promise<Manifest>
  report(name: string): Omit<HostReport, 'targets'>
  /** Calls `listener` when `current` or an error may have changed. Returns the function that ends the subscription. */
  onChange(listener: () => void): () => void
}
