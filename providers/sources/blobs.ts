/** Bytes that arrive piece by piece. */
export type Content = AsyncIterable<Uint8Array> | Iterable<Uint8Array>

/** What a blob has turned out to be. */
export interface StoredBlob {
  readonly hash: string
  readonly bytes: number
}

/** A blob on its way. Its content must be read to its end before the next blob is asked for. */
export interface Blob extends StoredBlob {
  readonly content: Content
}

/** Whatever gives out blobs: the disk of this host, another host, or the agent of a client. */
export interface BlobReader {
  /**
   * Yields these blobs in their order. The content of one that is cut or damaged throws before it ends.
   * @throws SourceError `SRC_NOT_FOUND` at the first that is missing
   */
  read(hashes: readonly string[], signal: AbortSignal): AsyncIterable<Blob>
}

/** Adds blobs. What it has added is not collected as garbage before `close`. */
export interface BlobWriter {
  /** @throws SourceError `SRC_FAILED` if the disk is full, or the content has not the `expected` hash; what `content` throws */
  add(content: Content, expected?: string): Promise<StoredBlob>
  /** Resolves when all that was added can be read, and outlasts a power cut. */
  flush(): Promise<void>
  /** Never rejects. */
  close(): Promise<void>
}

/** The blobs of one source on this host: its files and the pieces of its manifests, each under its SHA-256. */
export interface Blobs extends BlobReader {
  /** Those of the hashes that it lacks, each once. */
  missing(hashes: readonly string[]): Promise<readonly string[]>
  writer(): Promise<BlobWriter>
}

/** How long blobs wait for a record, as those of an upload that broke off and may be taken up again. */
export const GRACE_MS = 3_600_000
