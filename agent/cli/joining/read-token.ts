import { createReadStream } from 'node:fs'
import { decodeAscii, EncodingError } from '../../../runtime/encoding.ts'
import { type JoinToken, looksLikeToken, parseToken } from '../../cluster/joining/token.ts'
import { CliError } from '../errors.ts'
import type { CliIo } from '../io.ts'

const INPUT_BYTES_MAX = 32_768

/** The token that is given as an argument, in a file, or for `-` on standard input. @throws CliError, JoinError */
export async function readToken(source: string, io: CliIo): Promise<JoinToken> {
  if (looksLikeToken(source)) return parseToken(source)
  // The whole output of `invite` will do, as text or as JSON.
  return parseToken((await readSource(source, io)).split(/\W+/).find(looksLikeToken) ?? '')
}

/** Reads the beginning of a file or of standard input; one line from a terminal. */
async function readSource(source: string, io: CliIo): Promise<string> {
  let bytes = Buffer.alloc(0)
  try {
    const input = source === '-' ? io.stdin : createReadStream(source.replace(/^@/, ''))
    const isTyped = 'isTTY' in input && input.isTTY === true
    if (isTyped) io.note('Paste the token:')
    for await (const chunk of input) {
      bytes = Buffer.concat([bytes, chunk])
      if (isTyped || bytes.length > INPUT_BYTES_MAX) break
    }
    return decodeAscii(bytes)
  } catch (error) {
    if (error instanceof EncodingError)
      throw new CliError('CLI_USAGE', `the invitation cannot be read: ${error.message}`)
    // The argument is not quoted, because it may be a token that has lost its first letter.
    const { code } = error as NodeJS.ErrnoException
    throw new CliError(
      'CLI_USAGE',
      `this is neither an invitation nor a file that can be read (${code}): "constellation invite" on a member prints the line to run`,
    )
  }
}
