import { RuleError } from '../errors.ts'
import { type Matcher, parseRule, type RouterRule } from './parse.ts'

/** Bounds of the requests that a rule matches. They may be too wide, but never too narrow. */
export interface RuleScope {
  /** Null = any host. */
  readonly hosts: ReadonlySet<string> | null
  /** Every path begins with this. */
  readonly path: string
}

const ANY: RuleScope = { hosts: null, path: '' }

/** The scope of a rule. A text that is no rule could be meant for any request. */
export function scopeOf(text: string): RuleScope {
  const rule = parseRule(text)
  return rule instanceof RuleError ? ANY : ofRule(rule)
}

/** False if no request is in both scopes. */
export function mayOverlap(a: RuleScope, b: RuleScope): boolean {
  if (!a.path.startsWith(b.path) && !b.path.startsWith(a.path)) return false
  return a.hosts === null || b.hosts === null || [...a.hosts].some((host) => b.hosts?.has(host))
}

function ofRule(rule: RouterRule): RuleScope {
  if (rule.kind === 'matcher') return ofMatcher(rule)
  if (rule.kind === '!') return ANY
  const parts = rule.parts.map(ofRule)
  if (rule.kind === '&&') {
    return parts.reduce((a, b) => ({ hosts: a.hosts ?? b.hosts, path: a.path || b.path }))
  }
  const isOpen = parts.some(({ hosts }) => hosts === null)
  return {
    hosts: isOpen ? null : new Set(parts.flatMap(({ hosts }) => [...(hosts ?? [])])),
    path: parts.map(({ path }) => path).reduce(commonStart),
  }
}

function ofMatcher({ name, values }: Matcher): RuleScope {
  if (values.length === 0) return ANY
  if (/^host(sni)?$/i.test(name) && values.every((value) => /^[\w.-]+$/.test(value))) {
    return { ...ANY, hosts: new Set(values.map((value) => value.toLowerCase().replace(/\.$/, ''))) }
  }
  if (/^path(prefix)?$/i.test(name) && values.every((value) => /^\/[\w./-]*$/.test(value))) {
    return { ...ANY, path: values.reduce(commonStart) }
  }
  return ANY
}

function commonStart(a: string, b: string): string {
  let length = 0
  while (length < a.length && a[length] === b[length]) length += 1
  return a.slice(0, length)
}
