import { CodedError } from '../../runtime/errors.ts'

/** Stable codes of the errors of the catalog. A code is never reused for another meaning. */
export type CatalogErrorCode =
  | 'CAT_INVALID'
  | 'CAT_TOO_LARGE'
  | 'CAT_UNKNOWN_SERVICE'
  | 'CAT_NOT_STARTED'
  | 'CAT_BAD_MESSAGE'
  | 'CAT_FILE_DAMAGED'
  | 'CAT_FILE_FAILED'

/** An expected failure of the catalog; the message is a sentence for the operator. */
export class CatalogError extends CodedError<CatalogErrorCode> {
  override name = 'CatalogError'
}
