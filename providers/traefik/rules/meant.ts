/* Which requests the author of a rule has meant, if Traefik refuses the rule. */

import { domainToASCII } from 'node:url'
import { RuleError } from '../errors.ts'
import { checkRule, matcherOfV2InV3 } from './check.ts'
import { MATCHERS, nameIn } from './matchers.ts'
import { type Matcher, parseRule, type RouterRule } from './parse.ts'

/** A rule that every Traefik 3 compiles. */
export interface MeantRule {
  readonly rule: string
  /** A condition could not be understood and is left out, so the rule may match more than was meant. */
  readonly isWider: boolean
  /** False if it may match the requests for any host. */
  readonly hasHost: boolean
}

/** What a router listens to. `tls` and `tcp` are those of TCP routers, and only the first tells the name of a host. */
type Protocol = 'http' | 'tls' | 'tcp'

const EVERYTHING = { http: 'PathPrefix(`/`)', tls: 'HostSNI(`*`)', tcp: 'HostSNI(`*`)' } as const
/** Finds the hosts in a text that is no rule, such as `Host('a')` or `Host:a,b;Path:/c`. */
const HOSTS_IN_TEXT = /\bHost(?:Header|SNI)?\s*[(:]([^);&|]*)/gi
/** A host as people write it: in quotes, with a scheme, a port or a path, or after a dot that stands for all names below it. */
const WRITTEN_HOST = /^['"`]?(?:\w+:\/\/)?(?:\[([\d:a-f]+)\]|([\p{L}\p{N}_*.-]+))(?::\d+)?(?:\/.*?)?['"`]?$/iu

/**
 * Rewrites a rule so that it matches at least the requests that it was written for. Returns null if it has hosts and none can be told.
 * The result names hosts only by regular expressions, from which Traefik derives neither certificates nor TLS options.
 */
export function meantBy(text: string, syntax: 'v2' | 'v3', protocol: Protocol = 'http'): MeantRule | null {
  const everything = EVERYTHING[protocol]
  const parsed = parseRule(text)
  if (parsed instanceof RuleError) {
    const rule = hostRegexpOf(
      [...text.matchAll(HOSTS_IN_TEXT)].map(([, hosts = '']) => hosts),
      protocol,
    )
    return rule === null || protocol === 'tcp' ? null : { rule, isWider: true, hasHost: true }
  }
  const hosts = { understood: 0, unknown: 0 }
  const rewrite = (rule: RouterRule, isNegated: boolean): MeantRule => {
    if (rule.kind !== 'matcher') {
      const parts = rule.parts.map((part) => rewrite(part, isNegated !== (rule.kind === '!')))
      const joined = `(${parts.map((part) => part.rule).join(` ${rule.kind} `)})`
      const needsAll = (rule.kind === '||') !== isNegated
      return {
        rule: rule.kind === '!' ? `!${joined}` : joined,
        isWider: parts.some(({ isWider }) => isWider),
        hasHost: parts[needsAll ? 'every' : 'some'](({ hasHost }) => hasHost),
      }
    }
    if (protocol === 'tcp' && /^host/i.test(rule.name))
      return { rule: isNegated ? `!${everything}` : everything, isWider: true, hasHost: false }
    const meant = matcherInV3(rule, syntax, protocol)
    const isHost = /^host/i.test(rule.name) && !isNegated
    if (isHost) hosts[meant === null ? 'unknown' : 'understood']++
    if (meant !== null) return { rule: meant, isWider: false, hasHost: isHost && !rule.values.includes('*') }
    // To take an unknown host for every host would close the sites of everybody else.
    return { rule: isHost || isNegated ? `!${everything}` : everything, isWider: !isHost, hasHost: isHost }
  }
  const meant = rewrite(parsed, false)
  const isUsable = (hosts.unknown === 0 || hosts.understood > 0) && isCompiled(meant.rule, protocol)
  return isUsable ? meant : null
}

/** Returns null if the matcher cannot be understood. */
function matcherInV3(
  { name: written, values }: Matcher,
  syntax: 'v2' | 'v3',
  protocol: Protocol,
): string | null {
  if (/^Host(Header|SNI)?$/i.test(written))
    return values.includes('*') ? EVERYTHING[protocol] : hostRegexpOf(values, protocol)
  const { v2, v3 } = MATCHERS[dialectOf(protocol).protocol]
  const name = nameIn(v3, written) ?? nameIn(v2, written)
  if (name === undefined || values.length === 0) return null
  const mended = values.map((value) =>
    /^Path(Prefix)?$/.test(name) ? value.replace(/^(?=[^/])/, '/') : value,
  )
  const asWritten = `${name}(${mended.map((value) => JSON.stringify(value)).join(', ')})`
  if (syntax === 'v3' && checkRule(asWritten, dialectOf(protocol)) === null) return asWritten
  const old = nameIn(v2, name)
  const translated = old === undefined ? '' : matcherOfV2InV3(old, mended, (value) => value)
  return isCompiled(translated, protocol) ? `(${translated})` : null
}

/** Returns a matcher for the hosts in some texts; null if they have none. */
function hostRegexpOf(texts: readonly string[], protocol: Protocol): string | null {
  const names = texts
    .flatMap((text) => text.split(/[\s,]+/))
    .flatMap((word) => {
      const [, address, name = ''] = WRITTEN_HOST.exec(word) ?? []
      const labels = name.replace(/^\./, '*.').replace(/\.$/, '').split('.')
      const ascii = labels.map((label) => (/^\p{ASCII}*$/u.test(label) ? label : domainToASCII(label)))
      return address ?? (/\w/.test(ascii.join()) ? ascii.join('\\.').replaceAll('*', '[^.]*') : [])
    })
  const matcher = protocol === 'http' ? 'HostRegexp' : 'HostSNIRegexp'
  return names.length === 0 ? null : `${matcher}(\`^(?:${names.join('|').toLowerCase()})\\.?$\`)`
}

function isCompiled(rule: string, protocol: Protocol): boolean {
  return checkRule(rule, dialectOf(protocol))?.code !== 'refused'
}

function dialectOf(protocol: Protocol): Parameters<typeof checkRule>[1] {
  return { protocol: protocol === 'http' ? 'http' : 'tcp', syntax: 'v3', release: '3.0' }
}
