// biome-ignore-all lint/suspicious/noTemplateCurlyInString: the syntax of Compose looks like it

import { deepStrictEqual, equal } from 'node:assert/strict'
import { parse, stringify } from 'yaml'
import { CliError } from '../../../agent/cli/errors.ts'
import { parseEntries } from '../../../agent/cli/transfer/entries.ts'
import { parseOperations } from '../../../agent/cli/transfer/operations.ts'
import { readDuration } from '../../../agent/config/duration-text.ts'
import { ConfigError } from '../../../agent/config/errors.ts'
import { readSettings } from '../../../agent/config/yaml-file.ts'
import { readFields } from '../../../agent/service-files/fields.ts'
import { readEnvFile } from '../../../providers/compose/dotenv.ts'
import { ComposeError } from '../../../providers/compose/errors.ts'
import { outsideCheck } from '../../../providers/compose/health-test.ts'
import { interpolate } from '../../../providers/compose/interpolate.ts'
import { shellCommands } from '../../../providers/compose/shell-words.ts'
import { readTrees } from '../../../providers/compose/tree.ts'
import { readDefinitions } from '../../../providers/service-files/documents.ts'
import { ServiceFileError } from '../../../providers/service-files/errors.ts'
import { findJsonSlip } from '../../../runtime/documents/json.ts'
import { parseYaml } from '../../../runtime/documents/yaml.ts'
import { decodeText, EncodingError } from '../../../runtime/encoding.ts'
import { SCHEMA } from '../../agent/tables.ts'
import { fc } from '../../fast-check.ts'
import type { NamedProperty } from './property.ts'

/** Texts made of the pieces of a syntax, with any other character now and then. @param pieces with · between them */
function soup(pieces: string, maxLength = 16): fc.Arbitrary<string> {
  const unit = fc.oneof(
    { weight: 12, arbitrary: fc.constantFrom(...pieces.split('·')) },
    { weight: 1, arbitrary: fc.string({ unit: 'binary', maxLength: 1 }) },
  )
  return fc.array(unit, { maxLength, size: 'max' }).map((parts) => parts.join(''))
}

const ENV = soup('A·X·=·A=·export ·\n·\r\n· ·#·"·\'·\\·$·${·${X·${A:-·:+·?·{·}·\\0101')
const SHELL = soup(' ·a·"·\'·\\·\n·|·&·;·>·2>&1·#·$A·`')
const OPTIONS = soup(
  ' -f· -H · -u · -d · -m· --header=· --· constructor:a· __proto__:a· localhost· http://%ł@localhost·:80·/·@· || ·"',
  6,
)
const YAML = soup(
  'name: ·node: ·tags: ·check: ·labels: ·__proto__: ·<<: ·\n·\n  ·\r·\t·- ·? ·[·]·{·}·, ·&a ·*a ·a·1.10·"·|·---\n·!reset ·!!set ·!!omap ·!!binary ·\u00a0·${',
  10,
)
const JSON_TEXT = soup('[·]·{·}·[{·}]·,·:·"KV":·"key":·"flags":·"__proto__":·"a"·1·1e999·null·"·\\·\n·//', 8)
const variables = (name: string): string | undefined => (name === 'X' ? '$x' : undefined)

/** Lets any error through but the one that the reader documents. */
function readOrRefuse(refusal: new (...args: never[]) => Error, read: () => unknown): void {
  try {
    read()
  } catch (error) {
    if (!(error instanceof refusal)) throw error
  }
}

/** The readers of the files that people write. */
export const FILE_PROPERTIES: readonly NamedProperty[] = [
  {
    name: 'env files and variables are read or refused, and what is escaped comes back as it was',
    property: fc.property(ENV, (text) => {
      readOrRefuse(ComposeError, () => readEnvFile('.env', text, variables))
      readOrRefuse(ComposeError, () => interpolate(text, variables))
      equal(interpolate(`${text.split('$').join('$$')}\${X}`, variables).text, `${text}$x`)
      const file = `A="${text.replace(/["\\$]/g, '\\$&')}" # a comment\n`
      equal(readEnvFile('.env', file, variables).values.get('A')?.value, text)
    }),
  },
  {
    name: 'words for a shell come back from either kind of quotes',
    property: fc.property(SHELL, SHELL, (a, b) => {
      shellCommands(a + b)
      const line = `'${a.replaceAll("'", "'\\''")}' "${b.replace(/["\\$`]/g, '\\$&')}"`
      deepStrictEqual(shellCommands(line), [{ words: [a, b], operator: '' }])
    }),
  },
  {
    name: 'any curl or wget becomes a check of a port, or none',
    property: fc.property(fc.constantFrom('curl -f', 'wget'), OPTIONS, (program, options) => {
      const check = outsideCheck(['CMD-SHELL', program + options])
      return check === null || (Number.isInteger(check.port) && options.includes('localhost'))
    }),
  },
  {
    name: 'a text is the same in every encoding, and any bytes are read or refused',
    property: fc.property(
      fc.string({ unit: 'binary' }),
      fc.constantFrom('', '\ufeff'),
      fc.uint8Array(),
      (rest, mark, bytes) => {
        const text = `a: b${rest}`
        const wide = (): Buffer => Buffer.from(mark + text, 'utf16le')
        for (const saved of [Buffer.from(mark + text), wide(), wide().swap16()])
          equal(decodeText(saved), text)
        readOrRefuse(EncodingError, () => decodeText(bytes))
      },
    ),
  },
  {
    name: 'any text is read or refused as a configuration, a service file and a Compose file',
    property: fc.property(YAML, (text) => {
      readOrRefuse(ConfigError, () => readSettings(SCHEMA, 'F', text))
      readOrRefuse(ServiceFileError, () => readDefinitions(text).map(readFields))
      readOrRefuse(ComposeError, () => readTrees('F', text, variables, { unset: [], slips: [] }))
    }),
  },
  {
    name: 'aliases stand for what the library of YAML makes of them',
    property: fc.property(fc.array(fc.jsonValue({ maxDepth: 2 }), { maxLength: 3 }), (shared) => {
      const outer = { shared }
      const text = stringify([...shared, outer, shared, { outer }])
      deepStrictEqual(parseYaml(text, { lenient: true }).documents[0]?.toJS(), parse(text))
    }),
  },
  {
    name: 'valid JSON has no slip, and any text is read or refused as keys and as a transaction',
    property: fc.property(fc.jsonValue({ stringUnit: JSON_TEXT, maxDepth: 2 }), JSON_TEXT, (value, text) => {
      equal(findJsonSlip(JSON.stringify(value, null, 1)), null)
      for (const each of [text, JSON.stringify([value]), JSON.stringify([{ KV: value }])]) {
        readOrRefuse(CliError, () => parseEntries(each, 'F'))
        readOrRefuse(CliError, () => parseOperations(each, 'F'))
      }
    }),
  },
  {
    name: 'the duration that a refusal proposes is taken',
    property: fc.property(soup(`1·30·000·${'9'.repeat(200)}·.·,· ·s·min·Hours·d·weeks·-`, 5), (text) => {
      try {
        return Number.isFinite(readDuration(text))
      } catch (error) {
        const [whole, hint = '0'] =
          /^(?:has no unit|is not a duration)(?:; write (.+))?$/.exec((error as Error).message) ?? []
        return whole !== undefined && Number.isFinite(readDuration(hint))
      }
    }),
  },
]
