import { decodeText } from '../../../../runtime/encoding.ts'
import { messageOf } from '../../../../runtime/errors.ts'
import { SourceError } from '../../errors.ts'

/**
 * A password, token or key as an editor or `echo` has saved it: without the byte order mark and the line breaks at its end.
 * @throws SourceError `SRC_REFUSED` if it is not one line of text
 */
export function secretLine(secret: Buffer, name: string | null): string {
  const unusable = (why: string) =>
    new SourceError('SRC_REFUSED', `the secret "${name}" cannot be used: ${why}`)
  let lines: readonly string[]
  try {
    lines = decodeText(secret)
      .split(/[\r\n]/)
      .filter((line) => line !== '')
  } catch (error) {
    throw unusable(messageOf(error))
  }
  const [line] = lines
  if (line === undefined) throw unusable('it is empty')
  if (lines.length > 1) throw unusable('it has several lines; keep only the password, token or key in it')
  return line
}
