import { type Document, LineCounter, parseAllDocuments, type Scalar, visit } from 'yaml'
import { CURLY_QUOTES_SLIP, findForeignLine, findLineSlip, missingSpace, type Slip } from './slips.ts'
import { NodeWalk, type YamlProblem } from './yaml-nodes.ts'

/** Text that is not YAML, or surely not the YAML that its author means. The message quotes no values, which may be secret. */
export class YamlError extends Error {
  readonly code = 'FIL_SYNTAX'
  /** From 1. */
  readonly line: number
  /** Whether the message reports a missing closing quote or curly quotes. */
  readonly isBadQuote: boolean
  /** The key, if the mistake is that a mapping has it twice. */
  readonly repeatedKey: string | undefined

  constructor(
    line: number,
    message: string,
    { isBadQuote = false, repeatedKey }: Partial<Pick<YamlError, 'isBadQuote' | 'repeatedKey'>> = {},
  ) {
    super(message)
    this.name = 'YamlError'
    this.line = line
    this.repeatedKey = repeatedKey
    this.isBadQuote = isBadQuote
  }
}

/** A text of YAML, parsed. */
export interface YamlText {
  /** They hold no aliases: the node of its anchor stands for each. */
  readonly documents: readonly Document.Parsed[]
  readonly lines: LineCounter
  /** Only a lenient reading has any. */
  readonly slips: readonly Slip[]
}

interface YamlOptions {
  /** Whether a key that is given twice is a mistake. Default true. */
  readonly uniqueKeys?: boolean
  /** Whether `toJS` merges the mappings under `<<`. */
  readonly merge?: boolean
  /** For the files of another program: takes whatever is valid, with unknown tags and slips. */
  readonly lenient?: boolean
}

/** A line up to its fault, which is a lone `*` or the word after what the parser takes for an alias. */
const STARRED_TEXT = /(?:[:-]\s|[[,])\s*\*(?:\S*[^\s,:\]}]\s+\S)?$/

interface Fault {
  readonly pos: readonly [number, number]
  readonly code: string
  readonly message: string
}

/**
 * Parses YAML 1.2, and JSON, which is YAML. Of several mistakes it names the first, as the others mostly follow from it.
 * @throws YamlError
 */
export function parseYaml(
  content: string,
  { uniqueKeys = true, merge = false, lenient = false }: YamlOptions = {},
): YamlText {
  // A lone CR is a line break, too (YAML 1.2 §5.4), which the parser does not know.
  const text = content.replace(/\r(?!\n)/g, '\n')
  const lines = new LineCounter()
  let documents: readonly Document.Parsed[]
  try {
    const options = {
      stringKeys: !lenient,
      uniqueKeys: false,
      merge,
      lineCounter: lines,
      prettyErrors: false,
    }
    documents = parseAllDocuments(text, options)
  } catch (error) {
    // The parser runs out of stack where thousands of blocks end at once.
    throw error instanceof RangeError ? new YamlError(lines.lineStarts.length, 'nested too deep') : error
  }
  const faults = documents.flatMap(({ errors, warnings }) => (lenient ? errors : [...errors, ...warnings]))
  const [first] = faults.toSorted((a, b) => a.pos[0] - b.pos[0])
  if (first !== undefined) {
    const foreign = findForeignLine(text)
    throw foreign === null ? explain(first, text, lines) : new YamlError(foreign.line, foreign.what)
  }
  const walk = new NodeWalk(text, { uniqueKeys, dashes: lenient })
  for (const { contents } of documents) walk.document(contents)
  const placed = ({ at, what }: YamlProblem): Slip => ({ line: Math.max(1, lines.linePos(at).line), what })
  const mistake = walk.faults[0] ?? (lenient ? undefined : walk.slips[0])
  if (mistake !== undefined) throw new YamlError(placed(mistake).line, mistake.what, mistake)
  return { documents, lines, slips: walk.slips.map(placed) }
}

function explain({ pos, code, message }: Fault, text: string, counter: LineCounter): YamlError {
  const position = counter.linePos(pos[0])
  const line = Math.max(1, position.line)
  const written = text.split('\n')[line - 1]?.slice(0, 1000) ?? ''
  const missing = code === 'MULTILINE_IMPLICIT_KEY' ? missingSpace(written) : null
  const known = findLineSlip(written) ?? missing ?? explainCode(code, text[pos[0]] ?? '', written)
  if (known !== null) return new YamlError(line, known, { isBadQuote: known === CURLY_QUOTES_SLIP })
  if (STARRED_TEXT.test(written.slice(0, position.col)))
    return new YamlError(line, 'text that begins with * needs quotes')
  // The parser quotes a token that it does not expect.
  const reason = message.replace(/: ".*/s, '')
  // The parser uses this code for other missing characters too.
  const isBadQuote = code === 'MISSING_CHAR' && reason.endsWith('quote')
  return new YamlError(line, `not valid YAML at column ${Math.max(1, position.col)}: ${reason}`, {
    isBadQuote,
  })
}

/** The reasons of the parser that say little to somebody who does not know its words. */
function explainCode(code: string, char: string, line: string): string | null {
  switch (code) {
    case 'BAD_SCALAR_START':
    case 'TAG_RESOLVE_FAILED':
      return `text that begins with ${char} needs quotes`
    case 'RESOURCE_EXHAUSTION':
      return 'nested too deep'
    case 'TAB_AS_INDENT':
      return 'the line is indented with a tab; use spaces'
    case 'BLOCK_AS_IMPLICIT_KEY':
      return /:\s.*:(?:\s|$)/.test(line)
        ? 'a value with ": " in it needs quotes'
        : 'the line after this one is indented too far'
    case 'MULTILINE_IMPLICIT_KEY':
      return 'this line is neither "key: value" nor an item of a list'
    case 'BAD_DQ_ESCAPE':
      return 'a \\ between double quotes has a meaning of its own; write \\\\, or use single quotes'
    default:
      return null
  }
}

/**
 * Gives numbers that would lose something as text: 1.10, 007 and 12345678901234567890 stay as they were typed. Others stay
 * numbers.
 */
export function keepDigits(document: Document.Parsed): void {
  visit(document, {
    Scalar(_, scalar: Scalar) {
      const { value, source } = scalar
      if (typeof value === 'number' && source !== undefined && String(value) !== source) scalar.value = source
    },
  })
}
