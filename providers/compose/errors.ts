/** A Compose file cannot be read. The message names file and line. */
export class ComposeError extends Error {
  readonly code = 'CMP_UNREADABLE'
  override name = 'ComposeError'
}
