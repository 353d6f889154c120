import { CodedError } from '../../../runtime/errors.ts'

/** Why an archive of keys cannot be used. A code is never reused for another meaning. */
type ArchiveErrorCode = 'SNP_DAMAGED' | 'SNP_ENCRYPTED' | 'SNP_FOREIGN' | 'SNP_TOO_LARGE'

/** An archive that is damaged, encrypted, not ours or too large. The message completes "the snapshot …". Nothing was changed. */
export class ArchiveError extends CodedError<ArchiveErrorCode> {
  override name = 'ArchiveError'
}

/** The archive differs from what was written. */
export function damaged(what: string, cause?: unknown): ArchiveError {
  return new ArchiveError('SNP_DAMAGED', `the snapshot is damaged: ${what}`, { cause })
}

/** The archive was made by another program, or by a newer version of this one. */
export function foreign(what: string): ArchiveError {
  return new ArchiveError('SNP_FOREIGN', `this is not a snapshot of Constellation: ${what}`)
}

/** A sound archive was not restored, and nothing was changed. The message says what to do. */
export class RestoreRefusal extends Error {
  readonly code = 'SNP_REFUSED'

  constructor(reasons: readonly string[]) {
    super(`nothing was restored: ${reasons.join('. Also, ')}`)
    this.name = 'RestoreRefusal'
  }
}
