import { RuleError } from '../errors.ts'
import { type Matcher, matchersOf, parseRule, type RouterRule } from './parse.ts'

/**
 * Rewrites a rule for another host. Every matcher of hosts is replaced by one for that host, and all other conditions stay.
 * Null if the text is no rule, or if the rule excludes a host.
 */
export function withHost(text: string, matcher: 'Host' | 'HostSNI', host: string): string | null {
  const wanted = `${matcher}(\`${host}\`)`
  if (text.trim() === '') return wanted
  const rule = parseRule(text)
  if (rule instanceof RuleError || excludesHost(rule)) return null
  const hosts = matchersOf(rule).filter(isOfHosts)
  if (hosts.length === 0) return `${wanted} && (${withoutTail(text, rule)})`
  const before = hosts.map(({ start }, at) => text.slice(hosts[at - 1]?.end ?? 0, start))
  return [...before, text.slice(hosts.at(-1)?.end)].join(wanted)
}

function isOfHosts({ name }: Matcher): boolean {
  return /^host(header|(sni)?(regexp)?)$/i.test(name)
}

function excludesHost(rule: RouterRule): boolean {
  if (rule.kind === 'matcher') return false
  return rule.kind === '!' ? matchersOf(rule).some(isOfHosts) : rule.parts.some(excludesHost)
}

/** Removes comments and line breaks at the end, because no parenthesis may follow them. */
function withoutTail(text: string, rule: RouterRule): string {
  const end = matchersOf(rule).at(-1)?.end
  return text.slice(0, end) + text.slice(end).replace(/\/\/[^\n]*|\/\*.*?\*\/|\n/gs, '')
}
