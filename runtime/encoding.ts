import { isUtf8 } from 'node:buffer'

const SAVE = 'save the file as UTF-8'

/** Bytes that are no text in an encoding this program can tell. The message completes "FILE: …" and says what to do. */
export class EncodingError extends Error {
  readonly code = 'FIL_ENCODING'
  override name = 'EncodingError'
}

/**
 * The text of a file in UTF-8 or UTF-16, without its byte order mark. UTF-16 is also known without a mark, by the zeros beside the
 * first character, which is ASCII in all our formats (YAML 1.2 §5.2). Windows code pages have no mark, so they are refused, not guessed.
 * @throws EncodingError
 */
export function decodeText(bytes: Uint8Array): string {
  const encoding = encodingOf(bytes)
  if (encoding === 'utf-8' && !isUtf8(bytes)) throw new EncodingError(notUtf8(bytes))
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes)
  } catch {
    throw new EncodingError(`it is damaged UTF-16 text; ${SAVE}`)
  }
}

/** As `decodeText`, for files that another program reads too, which may not know UTF-16. @throws EncodingError */
export function decodeUtf8(bytes: Uint8Array): string {
  if (encodingOf(bytes).startsWith('utf-16')) throw new EncodingError(`it is UTF-16 text; ${SAVE}`)
  return decodeText(bytes)
}

/**
 * As `decodeText`, for formats in which only ASCII counts, such as PEM and invitations. Remarks around it may be in any code page,
 * and the bytes may be cut off: what cannot be read becomes U+FFFD. All lines end with LF, and the byte order marks of files that
 * were concatenated are dropped.
 * @throws EncodingError for UTF-32
 */
export function decodeAscii(bytes: Uint8Array): string {
  return new TextDecoder(encodingOf(bytes))
    .decode(bytes)
    .replaceAll('\ufeff', '')
    .replace(/\r+\n?/g, '\n')
}

function encodingOf(bytes: Uint8Array): 'utf-8' | 'utf-16le' | 'utf-16be' {
  const [a = 1, b = 1, c = 1, d = 1] = bytes
  if ((a === 0 && b === 0) || (c === 0 && d === 0)) throw new EncodingError(`it is UTF-32 text; ${SAVE}`)
  if ((a === 0xff && b === 0xfe) || (a !== 0 && b === 0)) return 'utf-16le'
  if ((a === 0xfe && b === 0xff) || (a === 0 && b !== 0)) return 'utf-16be'
  return 'utf-8'
}

/** Names the line, because one letter of another file may have been pasted into one that is UTF-8. */
function notUtf8(bytes: Uint8Array): string {
  let line = 1
  let start = 0
  for (let end = 0; end <= bytes.length; end++) {
    if (end < bytes.length && bytes[end] !== 0x0a) continue
    if (!isUtf8(bytes.subarray(start, end))) break
    line++
    start = end + 1
  }
  return `line ${line} is not UTF-8, but probably in a Windows code page such as Windows-1252; ${SAVE}`
}
