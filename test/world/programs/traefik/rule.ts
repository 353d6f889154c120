/* The rules of routers, in the syntax of Traefik 3. It shares no code with providers/traefik/rules, whose faults it must show. */

import { addressTest, goRegExp, Mistake, type Request, refuse } from './exchange.ts'

/** Tells whether a router takes a request. */
export type Rule = (request: Request) => boolean

type Matcher = readonly [counts: readonly number[], make: (first: string, second?: string) => Rule]

const TOKEN = /`[^`]*`|"(?:[^"\\]|\\.)*"|\w+|&&|\|\||\/[/*]|[^ \t]/g

const MATCHERS: Readonly<Record<string, Matcher>> = {
  ClientIP: [[1], (range) => on(({ client }) => client, addressTest([range]))],
  Method: [[1], (name) => on(({ method }) => method, equalTo(name.toUpperCase()))],
  Host: [[1], (name) => on(hostOf, hostTest(ascii(name).toLowerCase()))],
  HostRegexp: [[1], (source) => on(hostOf, matching(ascii(source)))],
  Path: [[1], (path) => on(pathOf, equalTo(absolute(path)))],
  PathPrefix: [[1], (prefix) => on(pathOf, matching(`^${RegExp.escape(absolute(prefix))}`))],
  PathRegexp: [[1], (source) => on(pathOf, matching(source))],
  Header: [[2], (name, value = '') => onHeader(name, equalTo(value))],
  HeaderRegexp: [[2], (name, source = '') => onHeader(name, matching(source))],
  Query: [[1, 2], (key, value = '') => onQuery(key, equalTo(value))],
  QueryRegexp: [[1, 2], (key, source = '^$') => onQuery(key, matching(source))],
}

/** Compiles a rule, which is an expression of Go. @throws Mistake */
export function compileRule(text: string): Rule {
  const tokens: string[] = text.match(TOKEN) ?? []
  if (tokens.some((token) => /^(\/[/*]|[\r\n])$/.test(token))) refuse(`comments or lines in the rule ${text}`)
  const takes = (token: string): boolean => tokens[0] === token && tokens.shift() === token
  const demand = (isRight: boolean): void => {
    if (!isRight) throw new Mistake(`the rule ${text} cannot be read`)
  }
  const series = (operator: string, part: () => Rule, quantifier: 'some' | 'every'): Rule => {
    const parts = [part()]
    while (takes(operator)) parts.push(part())
    return (request) => parts[quantifier]((each) => each(request))
  }
  const expression = (): Rule => series('||', () => series('&&', operand, 'every'), 'some')
  const operand = (): Rule => {
    if (takes('!')) {
      const negated = operand()
      return (request) => !negated(request)
    }
    if (takes('(')) {
      const enclosed = expression()
      demand(takes(')'))
      return enclosed
    }
    const name = tokens.shift() ?? ''
    const values: string[] = []
    demand(takes('('))
    while (!takes(')')) {
      values.push(stringOf(tokens.shift() ?? ''))
      demand(takes(',') || tokens[0] === ')')
    }
    return call(name, values)
  }
  const rule = expression()
  demand(tokens.length === 0)
  return rule
}

function call(name: string, values: readonly string[]): Rule {
  const spellings = (each: string): readonly string[] => {
    const lower = each.toLowerCase()
    return [each, lower, each.toUpperCase(), each[0] + lower.slice(1)]
  }
  const [, matcher] = Object.entries(MATCHERS).find(([each]) => spellings(each).includes(name)) ?? []
  if (matcher === undefined) throw new Mistake(`${name} is no matcher`)
  const [[counts, make], [first = '', second]] = [matcher, values]
  if (!counts.includes(values.length) || values.includes('')) throw new Mistake(`${name} has wrong values`)
  return make(first, second)
}

function stringOf(token: string): string {
  if (!/^(`.+|".+)$/s.test(token)) throw new Mistake(`${token} is no string`)
  const inner = token.slice(1, -1)
  if (token.startsWith('`')) return inner
  return inner.replace(/\\(.)/g, (escaped, sign: string) => {
    if (/\w/.test(sign)) refuse(`the escape ${escaped} in a rule`)
    if (sign !== '\\' && sign !== '"') throw new Mistake(`${escaped} is no escape`)
    return sign
  })
}

function on(part: (request: Request) => string, test: (text: string) => boolean): Rule {
  return (request) => test(part(request))
}

function onHeader(name: string, test: (text: string) => boolean): Rule {
  return ({ headers }) => [headers[name.toLowerCase()] ?? []].flat().some(test)
}

function onQuery(key: string, test: (text: string) => boolean): Rule {
  return ({ query }) => new URLSearchParams(query).getAll(key).some(test)
}

function equalTo(wanted: string): (text: string) => boolean {
  return (text) => text === wanted
}

function matching(source: string): (text: string) => boolean {
  const expression = goRegExp(source)
  return (text) => expression.test(text)
}

function hostTest(name: string): (host: string) => boolean {
  if (name === '*') refuse('Host(`*`), whose meaning differs between releases')
  const wanted = name.replace(/\.$/, '')
  return (host) => host.replace(/\.$/, '').replace(/^[^.]*/, name.startsWith('*') ? '*' : '$&') === wanted
}

function hostOf({ headers: { host = '' } }: Request): string {
  return host.replace(/:\d*$/, '').toLowerCase()
}

/** The characters that have a meaning in a URL stay encoded. */
function pathOf({ path }: Request): string {
  return path.replace(/%25/g, '%2525').replace(/(%[\da-f]{2})+/gi, (encoded) => decodeURI(encoded))
}

function ascii(host: string): string {
  if (/\P{ASCII}/u.test(host)) throw new Mistake(`"${host}" is not ASCII`)
  return host
}

function absolute(path: string): string {
  if (!path.startsWith('/')) throw new Mistake(`"${path}" does not start with a slash`)
  return path
}
