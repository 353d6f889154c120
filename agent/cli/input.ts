import { readFile } from 'node:fs/promises'
import { findJsonSlip } from '../../runtime/documents/json.ts'
import { decodeText, decodeUtf8 } from '../../runtime/encoding.ts'
import { readUpTo } from '../../runtime/read.ts'
import { CliError } from './errors.ts'
import { parseExact } from './exact-json.ts'
import type { CliIo } from './io.ts'

const STDIN_BYTES_MAX = 500 * 1024 * 1024

/**
 * Reads a whole file, `FILE` or `@FILE`, or all of standard input, `-`.
 * @throws CliError `CLI_FAILED` if it cannot be read, or if standard input has more than `bytesMax`
 */
export async function readInput(source: string, io: CliIo, bytesMax = STDIN_BYTES_MAX): Promise<Buffer> {
  if (source === '-') return readStdin(io, bytesMax)
  const file = source.startsWith('@') ? source.slice(1) : source
  try {
    return await readFile(file)
  } catch (cause) {
    throw new CliError('CLI_FAILED', `cannot read ${file}: ${(cause as Error).message}`, { cause })
  }
}

/** Reads all of standard input. @throws CliError `CLI_FAILED` if it has more than `bytesMax` */
export async function readStdin(io: CliIo, bytesMax: number): Promise<Buffer> {
  const tooLarge = () => new CliError('CLI_FAILED', `standard input exceeds ${bytesMax} bytes`)
  return readUpTo(io.stdin, bytesMax, tooLarge)
}

/** The bytes as text, without a byte order mark. @throws CliError `CLI_FAILED` unless they are UTF-8. */
export function utf8Text(bytes: Uint8Array, source: string): string {
  try {
    return decodeUtf8(bytes)
  } catch (cause) {
    throw new CliError('CLI_FAILED', `${inputName(source)} is not UTF-8 text: ${(cause as Error).message}`, {
      cause,
    })
  }
}

/** As `utf8Text`, but also takes UTF-16, which `>` writes in Windows PowerShell. */
export function inputText(bytes: Uint8Array, source: string): string {
  try {
    return decodeText(bytes)
  } catch (cause) {
    throw new CliError('CLI_FAILED', `${inputName(source)}: ${(cause as Error).message}`, { cause })
  }
}

/** Reads JSON that a person may have written, as `parseExact` does. @throws CliError `CLI_FAILED`, which quotes no values */
export function parseJsonInput(text: string, name: string): unknown {
  const slip = findJsonSlip(text)
  if (slip !== null) throw new CliError('CLI_FAILED', `${name} is not JSON: line ${slip.line}: ${slip.what}`)
  try {
    return parseExact(text)
  } catch (cause) {
    const reason =
      cause instanceof RangeError
        ? 'nested too deep'
        : (cause as Error).message.replace(/, (?:\.{3})?".*/s, '')
    throw new CliError('CLI_FAILED', `${name} is not JSON: ${reason}`, { cause })
  }
}

/** The name of an input in messages. */
export function inputName(source: string): string {
  return source === '-' ? 'standard input' : source.replace(/^@/, '')
}
