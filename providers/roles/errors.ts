import { CodedError, messageOf } from '../../runtime/errors.ts'
import { shorten } from '../../runtime/text.ts'

const MESSAGE_CHARS_MAX = 300

/**
 * `ROL_LOGIN`: the login is missing, wrong, or lacks a right. `ROL_BUSY`: the database lives, but cannot answer now.
 * `ROL_REFUSED`: a step was not taken, because what it relies on no longer holds. `ROL_MOVED`: the address of a member in its set
 * no longer leads to it. `ROL_FAILED`: anything else.
 */
export class RoleError extends CodedError<
  'ROL_LOGIN' | 'ROL_BUSY' | 'ROL_REFUSED' | 'ROL_MOVED' | 'ROL_FAILED'
> {
  override readonly name = 'RoleError'
}

/**
 * What a client library threw, as one line that may be shown. It drops the cause and hides the password, because libraries
 * attach the command to the error, and servers quote its arguments.
 */
export function withoutSecret(thrown: unknown, password: string): RoleError {
  // Node gives an empty message if each address of a name has refused.
  const message = messageOf(thrown) || String(Object(thrown).code)
  const text = password === '' ? message : message.replaceAll(password, '***')
  const code = thrown instanceof RoleError ? thrown.code : 'ROL_FAILED'
  return new RoleError(code, shorten(text.replace(/[\s\p{Cc}]+/gu, ' ').trim(), MESSAGE_CHARS_MAX))
}
