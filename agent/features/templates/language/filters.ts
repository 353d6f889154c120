import { type FilterImplOptions, type Liquid, LiquidError, toValue } from 'liquidjs'
import { isObject } from '../../../../runtime/json.ts'
import type { TemplateService } from '../data.ts'
import type { RenderContext } from './context.ts'
import { Unprintable } from './errors.ts'
import { argument, FORMATS, identifier, isPlain, type QuotingFormat, shell } from './escaping.ts'
import { mapOf } from './scope.ts'
import { sitesOf } from './sites.ts'
import { Escaped, Missing, PLACEHOLDER_PREFIX, Placeholder, UNREAD } from './values.ts'

/** Most characters of a rendering, and so of any text on the way there. */
export const OUTPUT_CHARS_MAX = 16 * 1024 * 1024

type Handler = Extract<FilterImplOptions, (...args: never[]) => unknown>
type Call = ThisParameterType<Handler>

const TAKE_NIL = ['default', 'json', 'jsonify', 'inspect']
const ARITHMETIC = /^(plus|minus|times|divided_by|modulo|abs|ceil|floor|round|at_least|at_most)$/
const NO_VALUE = 'this has no value; test for that with `if`, or use `| default: …`'
const NOT_PLAIN =
  'this text has a space, a quote, a line break or another character that could add a directive; end it with a filter: ' +
  'nginx, haproxy, caddy, shell, json or identifier, or raw if you trust whoever can write it'

/** What `{{ }}` prints. Whoever registers a service chooses its texts, so only plain ones pass without a filter. */
export function printed(this: Call, value: unknown): string {
  if (value === UNREAD) return ''
  const text = textOf(value)
  this.context.memoryLimit.use(text.length)
  if (value instanceof Escaped || isPlain(text)) return text
  throw new Unprintable(NOT_PLAIN)
}

/** @throws Error unless it is a number, a text that spells one, or has not been read yet */
export function demandNumber(value: unknown): void {
  if (value === UNREAD) return
  const text = textOf(value)
  if (text.trim() === '' || !Number.isFinite(Number(text))) throw new Unprintable('this is no number')
}

/** Adds the filters for configuration files, and makes Liquid's own refuse what is missing. */
export function addFilters(liquid: Liquid): void {
  // A random choice would change the file at each look.
  const { sample: _sample, ...own } = liquid.filters
  const builtIn = (name: string): Handler => {
    const filter = own[name] as FilterImplOptions
    return typeof filter === 'function' ? filter : filter.handler
  }
  const filters: Record<string, Handler> = Object.fromEntries(
    Object.keys(own).map((name) => [name, builtIn(name)]),
  )
  filters.raw = (value) => new Escaped(textOf(value))
  filters.identifier = (value) => identifier(textOf(value))
  filters.shell = (value) => new Escaped(shell(textOf(value)))
  filters.json = filters.jsonify = function (value, ...rest) {
    return new Escaped(builtIn('json').call(this, toValue(value) ?? null, ...rest))
  }
  filters.parse_json = function (value) {
    const text = textOf(value)
    this.context.memoryLimit.use(text.length)
    return parseJsonText(text, (this.context as RenderContext).found.exact)
  }
  filters.join = function (value, separator = ' ') {
    const items: unknown[] = [toValue(value)].flat()
    const text: string = builtIn('join').call(this, items.map(textOf), separator)
    // The separator may be data too, so it is trusted only if it stands in the template.
    const isWritten = this.token.args.every((each) => 'content' in each)
    const isFit = (item: unknown): boolean => item instanceof Escaped || isPlain(textOf(item))
    return isWritten && items.every(isFit) ? new Escaped(text) : text
  }
  filters.sites = (value, tag) => {
    const services: unknown[] = [toValue(value)].flat()
    if (typeof tag === 'string' && services.every(isService)) return sitesOf(services, tag)
    throw new Error('sites takes services and the name of a tag, as in `services | sites: "proxy.host"`')
  }
  for (const [name, format] of Object.entries(FORMATS)) {
    filters[name] = function (value) {
      const text = textOf(value)
      return new Escaped(argument(format, text, isExact(this, text, format)))
    }
  }
  liquid.unregisterFilter('sample')
  for (const [name, handler] of Object.entries(filters)) liquid.registerFilter(name, guarded(name, handler))
}

function guarded(name: string, handler: Handler): Handler {
  return function (value, ...rest) {
    const { renderLimit } = this.context
    renderLimit.check()
    if (value === UNREAD || rest.includes(UNREAD)) return UNREAD
    for (const each of name === 'default' ? [] : [value, ...rest]) {
      if (each instanceof Missing) each.fail()
      if (typeof each === 'string' && each.length > OUTPUT_CHARS_MAX)
        throw new Unprintable('this text is too long')
    }
    if ((value ?? null) === null && !TAKE_NIL.includes(name)) throw new Unprintable(NO_VALUE)
    const { exact } = (this.context as RenderContext).found
    // Liquid takes any other text for 0. That stays so for a text of the catalog, which must not hold up the file for all.
    if (ARITHMETIC.test(name)) for (const each of [value, ...rest]) if (exact.has(each)) demandNumber(each)
    const result: unknown = handler.call(this, name === 'default' ? value : toValue(value), ...rest)
    if (result instanceof Iterator) return withPlace(name, result)
    // What is made of a password is a password.
    if (exact.has(toValue(value))) for (const each of [toValue(result)].flat()) exact.add(each)
    return result
  }
}

/** A filter such as `where` parses its argument by itself, so an error of Liquid from there knows no place in the template. */
function* withPlace(name: string, work: unknown): Generator<unknown, unknown, unknown> {
  try {
    return yield work
  } catch (error) {
    if (!LiquidError.is(error)) throw error
    throw new Error(`${error.message.replace(/, line:\d+, col:\d+$/, '')}, in the filter ${name}`)
  }
}

/** Whether the text is that of a key or a secret, or holds one that the format cannot quote. */
function isExact({ context }: Call, text: string, { unquotable }: QuotingFormat): boolean {
  const { exact } = (context as RenderContext).found
  if (exact.has(text)) return true
  const isSpoilt = (each: unknown): boolean =>
    typeof each === 'string' && unquotable.test(each) && text.includes(each)
  return unquotable.test(text) && exact.values().some(isSpoilt)
}

function isService(value: unknown): value is TemplateService {
  return isObject(value) && Array.isArray(value.all_instances)
}

function textOf(given: unknown): string {
  if (given instanceof Missing) given.fail()
  const value: unknown = toValue(given)
  if (value === null || value === undefined) throw new Unprintable(NO_VALUE)
  if (typeof value === 'object')
    throw new Unprintable(
      'this is a list or an object; use `for`, `| join`, `| json`, or name one of its fields',
    )
  if (typeof value === 'number' && !Number.isFinite(value))
    throw new Unprintable('this divides by zero, or is too large')
  return String(value)
}

/**
 * The filter `parse_json`.
 * @param exact the values that no filter may alter; if `text` is among them, so are the values within it
 * @throws Error that quotes nothing of the text, which may be secret
 */
function parseJsonText(text: string, exact: Set<unknown>): unknown {
  if (text.startsWith(PLACEHOLDER_PREFIX)) return new Placeholder(text)
  const isExact = exact.has(text)
  const revive = (_name: string, parsed: unknown, { source = '' }: { source?: string } = {}): unknown => {
    const value = /^-?\d+$/.test(source) && !Number.isSafeInteger(parsed) ? source : parsed
    if (isExact) exact.add(value)
    return isObject(value) ? mapOf(value) : value
  }
  try {
    return JSON.parse(text, revive)
  } catch {
    throw new Error('this text is not JSON')
  }
}
