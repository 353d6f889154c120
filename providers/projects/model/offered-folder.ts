/** A writable folder with files on the caller's side. */
export interface OfferedFolder {
  /** Of its data item. */
  readonly key: string
  readonly files: readonly { readonly path: string; readonly base64: string; readonly mode: number }[]
  /** The paths of links, logs and folders of data within it. They count neither as files nor as deleted. */
  readonly skipped: readonly string[]
  /** Its name or its target says that it holds configuration. */
  readonly isConfiguration?: boolean
  /** As `identityOf`; absent for a folder of a source. */
  readonly identity?: string
  /** Why its files were not read. */
  readonly unreadBecause?: string
}
