import type { Content } from '../blobs.ts'
import type { OriginCredentials } from '../source.ts'

/** A file of an origin. */
export interface OriginFile {
  readonly path: string
  readonly isExecutable: boolean
  /** Changes whenever the content does, as the id of a git object or an ETag. */
  readonly version?: string
}

/**
 * Takes the tree of an origin, in any order. Several `file` may be under way at once.
 * Each method throws SourceError `SRC_REFUSED` for a path or link that leaves the tree, and beyond the limits.
 */
export interface TreeBuilder {
  /** Takes a file without its content if this host knows that `version` of that path. False if `file` is needed. */
  reuse(file: OriginFile): boolean
  file(file: OriginFile, content: Content): Promise<void>
  /** Takes a file with the content of the one that it has at the path `from`. False if it has no file there. */
  copy(file: OriginFile, from: string): boolean
  link(path: string, target: string): void
  folder(path: string): void
  /** Starts over, while no `file` is under way. `reuse` still knows what it has taken. */
  clear(): void
}

/** One look at an origin. */
export interface FetchTask<Kind> {
  readonly origin: Kind & OriginCredentials
  /** The value of the secret that the origin names. */
  readonly secret: Buffer | null
  /** What the last fetch has answered; null to fetch in any case. */
  readonly stamp: string | null
  readonly tree: TreeBuilder
  /** An existing folder that is the fetcher's own on this host. It lasts while the origin stays the same, but may be emptied. */
  readonly folder: string
  /** The most that the files of a revision may hold together. `tree` enforces it for what it is given. */
  readonly bytesMax: number
  readonly signal: AbortSignal
}

/** What a fetch has found. */
export interface FetchResult {
  /** Tells the next fetch, on any host, whether the origin has changed. Short, and not secret. Null if the origin gives nothing. */
  readonly stamp: string | null
  readonly commit?: string
}

/**
 * Puts the files of an origin into `task.tree`. Answers null if the origin is still at `task.stamp`. It gives up by itself when
 * the origin stalls.
 * @throws SourceError; nothing of the tree counts then
 */
export type Fetcher<Kind> = (task: FetchTask<Kind>) => Promise<FetchResult | null>
