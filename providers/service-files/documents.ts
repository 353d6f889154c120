import { missingSpace } from '../../runtime/documents/slips.ts'
import { keepDigits, parseYaml, YamlError } from '../../runtime/documents/yaml.ts'
import { isObject } from '../../runtime/json.ts'
import { ServiceFileError } from './errors.ts'

/** Largest file that is read, in bytes. */
export const FILE_BYTES_MAX = 512 * 1024
const WRAPPERS: readonly string[] = ['service', 'services']

/**
 * The service definitions in the text of a YAML or JSON file, not yet checked. A file holds one definition, a list of them,
 * or, like files of Consul, `service` with one and `services` with a list. YAML may have several documents.
 * @throws ServiceFileError `FIL_SYNTAX` with the line, `FIL_INVALID`, `FIL_TOO_LARGE`
 */
export function readDefinitions(text: string): readonly Readonly<Record<string, unknown>>[] {
  if (Buffer.byteLength(text) > FILE_BYTES_MAX) {
    throw new ServiceFileError('FIL_TOO_LARGE', `it has more than ${FILE_BYTES_MAX} bytes`)
  }
  const definitions = documents(text).flatMap(definitionsIn)
  if (definitions.length === 0) throw invalid('it holds no service')
  return definitions
}

/** JSON is YAML, so one parser reads both. */
function documents(text: string): readonly unknown[] {
  try {
    const { documents: parsed } = parseYaml(text, { merge: true })
    for (const document of parsed) keepDigits(document)
    return parsed.map((document): unknown => document.toJS()).filter((document) => document !== null)
  } catch (cause) {
    const place = cause instanceof YamlError ? `line ${cause.line}: ` : ''
    throw new ServiceFileError('FIL_SYNTAX', `${place}${(cause as Error).message}`, { cause })
  }
}

function definitionsIn(document: unknown): readonly Readonly<Record<string, unknown>>[] {
  if (Array.isArray(document)) return document.map((each) => definition(each, 'each entry of the list'))
  const fields = definition(document, 'the file')
  const names = Object.keys(fields)
  const wrappers = names.filter((name) => WRAPPERS.includes(name.toLowerCase()))
  const rest = names.filter((name) => !wrappers.includes(name))
  if (rest.length > 0 && rest.every((name) => /^checks?$/i.test(name))) {
    throw invalid(
      'a check outside of a service is not read from files; put it into its service, ' +
        'or register a check of the node with PUT /v1/agent/check/register',
    )
  }
  if (wrappers.length === 0) return [fields]
  if (isByName(fields.services)) {
    throw invalid('services must be a list; `constellation compose import` makes one from a Compose file')
  }
  const [other] = rest
  if (other !== undefined)
    throw invalid(`${JSON.stringify(other)} cannot stand beside ${wrappers.join(' and ')}`)
  return wrappers.flatMap((name) => {
    const value = fields[name]
    if (value === null) return []
    if (!Array.isArray(value)) return [definition(value, name)]
    return value.map((each) => definition(each, `each entry of ${name}`))
  })
}

/** True for a mapping of mappings, as Compose has its services. */
function isByName(value: unknown): boolean {
  if (!isObject(value)) return false
  return Object.values(value).every((each) => typeof each === 'object')
}

function definition(value: unknown, what: string): Readonly<Record<string, unknown>> {
  if (!isObject(value)) {
    const slip = typeof value === 'string' ? missingSpace(value) : null
    throw invalid(slip ?? `${what} must be a mapping, such as {name: web, port: 80}`)
  }
  return value
}

function invalid(message: string): ServiceFileError {
  return new ServiceFileError('FIL_INVALID', message)
}

/** True for the name of a file in Consul's own language. */
export function isHcl(name: string): boolean {
  return /\.hcl$/i.test(name)
}

/** Says that a file in Consul's own language is not read. @throws ServiceFileError `FIL_SYNTAX` if that is its name */
export function refuseHcl(name: string): void {
  if (!isHcl(name)) return
  throw new ServiceFileError(
    'FIL_SYNTAX',
    'HCL is not read; write the same fields in a .yaml or .json file, and remove this one',
  )
}
