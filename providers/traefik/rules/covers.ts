import { onFirstUse } from '../../../runtime/on-first-use.ts'
import type { Matcher, RouterRule } from './parse.ts'
import { templateRegexp } from './values.ts'

const re2jsModule = onFirstUse<typeof import('re2js')>(import.meta, 're2js')

/** Compiling a longer expression could hold up the agent, so it is not judged. */
const REGEXP_CHARS_MAX = 256

/** The requests that a router gets under one of its host names. */
export interface Requests {
  /** In lower case; null for any. */
  readonly host: string | null
  /** Every path begins with this. */
  readonly path: string
  /** The matchers that each of these requests fulfils. */
  readonly conditions: readonly Matcher[]
}

/** How many of some requests a rule matches. `some` also stands for a share that cannot be told. */
type Share = 'all' | 'some' | 'none'

const NEGATED: Readonly<Record<Share, Share>> = { all: 'none', some: 'some', none: 'all' }
const compiled = new WeakMap<Matcher, Map<string, (text: string) => boolean>>()

/** True if the rule matches every one of the requests, and false in doubt. `isV2`: its router has `ruleSyntax=v2`. */
export function covers(rule: RouterRule, isV2: boolean, requests: Requests): boolean {
  return shareOf(rule, isV2, requests) === 'all'
}

/** The matchers that every request of a rule fulfils. */
export function conditionsOf(rule: RouterRule): readonly Matcher[] {
  if (rule.kind === 'matcher') return [rule]
  return rule.kind === '&&' ? rule.parts.flatMap(conditionsOf) : []
}

function shareOf(rule: RouterRule, isV2: boolean, requests: Requests): Share {
  if (rule.kind === 'matcher') {
    if (requests.conditions.some((each) => wordsOf(each) === wordsOf(rule))) return 'all'
    return joined(
      'all',
      rule.values.map((value) => shareOfValue(rule, value, isV2, requests)),
    )
  }
  const shares = rule.parts.map((part) => shareOf(part, isV2, requests))
  if (rule.kind === '!') return NEGATED[shares[0] ?? 'some']
  return joined(rule.kind === '&&' ? 'none' : 'all', shares)
}

/** `decisive` is the share that one part imposes on the whole: `none` for `&&`, and `all` for `||`. */
function joined(decisive: 'all' | 'none', shares: readonly Share[]): Share {
  if (shares.includes(decisive)) return decisive
  return shares.includes('some') ? 'some' : NEGATED[decisive]
}

function shareOfValue(matcher: Matcher, value: string, isV2: boolean, { host, path }: Requests): Share {
  const start = path || '/'
  switch (matcher.name.toLowerCase()) {
    case 'host':
    case 'hostheader':
    case 'hostsni': {
      if (value === '*') return 'all'
      if (host === null) return 'some'
      const names = [host, host.replace(/^[^.]+/, '*')]
      return names.includes(value.toLowerCase().replace(/\.$/, '')) ? 'all' : 'none'
    }
    case 'hostregexp':
    case 'hostsniregexp': {
      const expression = isV2 ? `^${templateRegexp(value, '.')}$` : value
      return host !== null && matches(matcher, expression, host) ? 'all' : 'some'
    }
    case 'pathprefix':
      if (start.startsWith(value)) return 'all'
      return value.startsWith(start) || value.includes('{') ? 'some' : 'none'
    case 'path':
      return value.startsWith(start) || value.includes('{') ? 'some' : 'none'
    case 'pathregexp':
      // An expression that asks for no end also matches every longer path.
      return !/\$|\\[bBz]/.test(value) && matches(matcher, value, start) ? 'all' : 'some'
    default:
      return 'some'
  }
}

function wordsOf({ name, values }: Matcher): string {
  return JSON.stringify([name.toLowerCase(), values])
}

/** False also for an expression that is too long or wrong. Each is compiled once for as long as its matcher lives. */
function matches(matcher: Matcher, expression: string, text: string): boolean {
  const tests = compiled.getOrInsertComputed(matcher, () => new Map())
  return tests.getOrInsertComputed(expression, compile)(text)
}

function compile(expression: string): (text: string) => boolean {
  if (expression.length > REGEXP_CHARS_MAX) return () => false
  try {
    const regexp = re2jsModule().RE2JS.compile(expression)
    return (text) => regexp.test(text)
  } catch {
    return () => false
  }
}
