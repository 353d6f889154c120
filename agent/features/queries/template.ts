import type { RE2JS } from 're2js'
import { CodedError } from '../../../runtime/errors.ts'
import { onFirstUse } from '../../../runtime/on-first-use.ts'
import { FILTER_LIMITS } from '../../http/filter/expression.ts'
import type { Definition, ServiceQuery } from './query.ts'

const re2jsModule = onFirstUse<typeof import('re2js')>(import.meta, 're2js')

/** The message is Consul's where Consul refuses the same. */
export class QueryTemplateError extends CodedError<'QRY_TEMPLATE'> {
  override name = 'TemplateError'

  constructor(message: string) {
    super('QRY_TEMPLATE', message)
  }
}

/** Makes what a template looks for out of the name that was asked for. It never throws. */
export type Render = (name: string) => ServiceQuery

/** `$$` is a dollar sign, as in HashiCorp's interpolation language. The brace may be missing, so that this can be refused. */
const PLACEHOLDER = /\$\$|\$\{([^}]*)(\}?)/g
const MATCH = /^match\(\s*(-?\d+)\s*\)$/
const ALLOWED = 'name.full, name.prefix, name.suffix, agent.segment and match(N)'

/** @throws QueryTemplateError for another type than `name_prefix_match`, a bad expression or a bad placeholder */
export function compileTemplate({ Name: prefix, Template, Service }: Definition): Render {
  if (Template.Type !== 'name_prefix_match')
    throw new QueryTemplateError(`Bad Template.Type '${Template.Type}'`)
  const regexp = Template.Regexp === '' ? null : compileRegexp(Template.Regexp)
  const render: Render = (name) => {
    const matcher = regexp?.matcher(name)
    const groups = matcher?.find() ? matcher : null
    const variables = new Map([
      ['name.full', name],
      ['name.prefix', prefix],
      ['name.suffix', name.startsWith(prefix) ? name.slice(prefix.length) : name],
      // Segments are a feature of Consul Enterprise.
      ['agent.segment', ''],
    ])
    const evaluate = (expression: string): string | undefined => {
      const digits = MATCH.exec(expression)?.[1]
      if (digits === undefined) return variables.get(expression)
      const group = Number(digits)
      return groups !== null && group >= 0 && group <= groups.groupCount() ? (groups.group(group) ?? '') : ''
    }
    const service = mapTexts(Service, 'Service', (text, path) => interpolate(text, path, evaluate))
    if (!Template.RemoveEmptyTags) return service
    return { ...service, Tags: (service.Tags ?? []).filter((tag) => tag !== '') }
  }
  // Whether a placeholder is valid does not depend on the name.
  render(prefix)
  return render
}

/** RE2 takes time linear in the name, and anybody who reaches DNS chooses names. */
function compileRegexp(expression: string): RE2JS {
  const { regexChars, regexInstructions } = FILTER_LIMITS
  if (expression.length > regexChars)
    throw new QueryTemplateError(`Bad Regexp: it is longer than ${regexChars} characters`)
  let regexp: RE2JS
  try {
    regexp = re2jsModule().RE2JS.compile(expression)
  } catch (error) {
    throw new QueryTemplateError(`Bad Regexp: ${(error as Error).message}`)
  }
  if (regexp.programSize() > regexInstructions) throw new QueryTemplateError('Bad Regexp: it is too complex')
  return regexp
}

function interpolate(
  text: string,
  path: string,
  evaluate: (expression: string) => string | undefined,
): string {
  return text.replace(PLACEHOLDER, (_, expression: string | undefined, brace: string) => {
    if (expression === undefined) return '$'
    if (brace === '')
      throw new QueryTemplateError(`Bad format '${text}' in ${path}: the closing brace is missing`)
    const value = evaluate(expression.trim())
    if (value !== undefined) return value
    throw new QueryTemplateError(`Bad evaluation for '${text}' in ${path}: a template has only ${ALLOWED}`)
  })
}

/** A copy in which every text is changed, but no key of a map. */
function mapTexts<T>(value: T, path: string, change: (text: string, path: string) => string): T {
  if (typeof value === 'string') return change(value, path) as T
  if (typeof value !== 'object' || value === null) return value
  if (Array.isArray(value)) return value.map((item, at) => mapTexts(item, `${path}[${at}]`, change)) as T
  return Object.fromEntries(
    Object.entries(value).map(([key, field]) => [key, mapTexts(field, `${path}.${key}`, change)]),
  ) as T
}
