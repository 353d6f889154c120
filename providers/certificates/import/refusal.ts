import { CodedError } from '../../../runtime/errors.ts'

/** Why a file, a certificate or an account is not imported. A code is never reused for another meaning. */
export const REFUSAL_CODES = [
  'unreadable',
  'format',
  'passphrase',
  'no-key',
  'wrong-key',
  'no-certificate',
  'unusable-key',
  'unusable-certificate',
  'authority',
  'no-names',
  'expired',
  'not-yet-valid',
  'staging',
  'incomplete-chain',
  'expired-chain',
  'older',
  'less-trusted',
  'other-account',
  'limit',
] as const

export type ImportRefusalCode = (typeof REFUSAL_CODES)[number]

/** The message gives the reason and what to do. It holds nothing of a key, and there is no `cause` that could. */
export class ImportRefusal extends CodedError<ImportRefusalCode> {
  override name = 'ImportRefusal'
}

/** The result of `step`, or its refusal. @throws any other error of `step` */
export function attempt<T>(step: () => T): T | ImportRefusal {
  try {
    return step()
  } catch (error) {
    if (error instanceof ImportRefusal) return error
    throw error
  }
}
