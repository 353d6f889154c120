import { CodedError } from '../../../runtime/errors.ts'

/** A name or a value is wrong; some node cannot follow; somebody else changed the settings first. */
type SettingsErrorCode = 'SET_INVALID' | 'SET_NOT_EVERYWHERE' | 'SET_CHANGED'

/** A change of the settings of the cluster was refused, and nothing was written. The message says what to do. */
export class SettingsError extends CodedError<SettingsErrorCode> {
  override name = 'SettingsError'
}
