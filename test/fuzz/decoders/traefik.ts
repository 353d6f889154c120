import { RuleError } from '../../../providers/traefik/errors.ts'
import { checkRule } from '../../../providers/traefik/rules/check.ts'
import { parseRule, type RouterRule } from '../../../providers/traefik/rules/parse.ts'
import { mayOverlap, scopeOf } from '../../../providers/traefik/rules/scope.ts'
import { withHost } from '../../../providers/traefik/rules/with-host.ts'
import { fc } from '../../fast-check.ts'
import { renderHttp, tagged } from '../../providers/traefik/short-labels.ts'
import type { NamedProperty } from './property.ts'

const HTTP = { protocol: 'http', syntax: 'v3', release: '3.7' } as const

/** A rule, and whether it matches a request for the host `a` and the path `/a/b`. */
type Sample = readonly [text: string, matches: boolean]

const { sample } = fc.letrec<{ sample: Sample }>((tie) => ({
  sample: fc.oneof(
    { maxDepth: 3 },
    fc.constantFrom<Sample>(
      ['Host(`a`)', true],
      ['host( "\\x62", )', false],
      ['PathPrefix(`/a`)', true],
      ['PATHPREFIX(`/b`)/*)*/', false],
    ),
    tie('sample').map(([text, matches]): Sample => [`!${text}`, !matches]),
    fc
      .tuple(tie('sample'), tie('sample'), tie('sample'))
      .map(([a, b, c]): Sample => [`(${a[0]} ||\n${b[0]}&&${c[0]})`, a[1] || (b[1] && c[1])]),
  ),
}))

function matches(rule: RouterRule): boolean {
  if (rule.kind === 'matcher') return rule.values[0] === 'a' || rule.values[0] === '/a'
  if (rule.kind === '&&') return rule.parts.every(matches)
  return rule.parts.some(matches) === (rule.kind === '||')
}

const piece = fc.oneof(
  fc.constantFrom(...'()`"\\!,.[@{ \n\ud800', '', '//', '/*', 'Regexp', '{a:', '[0]', '\\U00110000'),
  fc.string({ maxLength: 3 }),
)

function damaged(texts: fc.Arbitrary<string>): fc.Arbitrary<string> {
  return fc
    .tuple(texts, fc.array(fc.tuple(fc.nat(), fc.nat(2), piece), { minLength: 1, maxLength: 3 }))
    .map(([text, edits]) =>
      edits.reduce((all, [place, cut, put]) => {
        const at = place % (all.length + 1)
        return all.slice(0, at) + put + all.slice(at + cut)
      }, text),
    )
}

/** Rules and labels of Traefik. */
export const TRAEFIK_PROPERTIES: readonly NamedProperty[] = [
  {
    name: 'a rule means what its parts mean, and its scope has the requests that it matches',
    property: fc.property(sample, ([text, expected]) => {
      const rule = parseRule(text)
      if (rule instanceof RuleError || checkRule(text, HTTP) !== null || matches(rule) !== expected)
        return false
      return !expected || mayOverlap(scopeOf(text), { hosts: new Set(['a']), path: '/a/b' })
    }),
  },
  {
    name: 'a damaged rule is refused, or is still a rule with the host of a node',
    property: fc.property(
      damaged(sample.map(([text]) => text)),
      fc.constantFrom('v2', 'v3'),
      (text, syntax) => {
        const isRefused = (rule: string) => checkRule(rule, { ...HTTP, syntax })?.code === 'refused'
        const moved = withHost(text, 'Host', 'n1')
        return isRefused(text) || moved === null || !isRefused(moved)
      },
    ),
  },
  {
    name: 'a damaged field opens no protected path',
    property: fc.property(damaged(fc.constant('middlewares')), (field) => {
      const tags = ['routers.all.rule=Host(`a`)', 'routers.admin.rule=Host(`a`) && Path(`/admin`)']
      const { routers } = renderHttp([
        tagged(tags, { own: { [`traefik.http.routers.admin.${field}`]: 'login@file' } }),
      ]).http
      return routers === undefined || routers.admin?.middlewares?.[0] === 'login@file'
    }),
  },
]
