import { RuleError } from '../errors.ts'
import { checkRule } from '../rules/check.ts'
import { matchersOf, parseRule } from '../rules/parse.ts'
import { networkFault, regexpFault } from '../rules/values.ts'
import type { Declared } from '../syntax/declared.ts'
import { type JsonObject, objectAt, textsOf } from '../syntax/json.ts'

/** Something that Traefik decodes and that does not work. `refused`: Traefik disables the object. */
interface Fault {
  readonly code: 'refused' | 'doubt'
  /** The object or its field, such as "http.routers.web.rule". */
  readonly at: string
  readonly message: string
}

type Check = (text: string) => string | null

const userAs =
  (form: string): Check =>
  (text) =>
    text.split(':').length === form.split(':').length ? null : `needs each user as ${form}`
const statusFault: Check = (text) =>
  /^\d+(-\d+)?$/.test(text) ? null : 'needs statuses such as 404 or 500-599'

/** The values that Traefik looks at only when it builds a middleware. */
const VALUES: readonly (readonly [type: string, field: string, check: Check])[] = [
  ['basicAuth', 'users', userAs('name:hash')],
  [
    'compress',
    'encodings',
    (text) => (/^(gzip|br|zstd)$/.test(text) ? null : 'knows only gzip, br and zstd'),
  ],
  ['digestAuth', 'users', userAs('name:realm:hash')],
  ['errors', 'status', statusFault],
  ['forwardAuth', 'authResponseHeadersRegex', regexpFault],
  ['headers', 'accessControlAllowOriginListRegex', regexpFault],
  ['ipAllowList', 'sourceRange', networkFault],
  ['ipWhiteList', 'sourceRange', networkFault],
  ['redirectRegex', 'regex', regexpFault],
  ['replacePathRegex', 'regex', regexpFault],
  ['stripPrefixRegex', 'regex', regexpFault],
]
/** The field without which Traefik cannot build a middleware, by type. */
const NEEDED: Readonly<Record<string, string>> = {
  addPrefix: 'prefix',
  errors: 'service',
  ipAllowList: 'sourceRange',
  ipWhiteList: 'sourceRange',
  redirectScheme: 'scheme',
  retry: 'attempts',
}

/** What Traefik `release` finds wrong with an object when it builds it, apart from references to other objects. */
export function faultsOf(object: Declared, release: string): readonly Fault[] {
  if (object.kind === 'middlewares') return ofMiddleware(object)
  return object.kind === 'routers' ? ofRouter(object, release) : []
}

/** True for a basicAuth without users. Traefik 3.7.1 panics over one, and then applies nothing of the document. */
export function lacksUsers({ basicAuth }: JsonObject): boolean {
  const { users, usersFile } = objectAt(basicAuth)
  return basicAuth !== undefined && textsOf(users).length === 0 && !usersFile
}

function ofRouter({ key, section, value }: Declared, release: string): readonly Fault[] {
  if (section !== 'http' && section !== 'tcp') return []
  const faults: Fault[] = []
  const refuse = (field: string, why: string) =>
    faults.push({
      code: 'refused',
      at: `${key}.${field}`,
      message: `makes Traefik disable the router: ${why}`,
    })
  const syntax = value.ruleSyntax === 'v2' ? 'v2' : 'v3'
  const fault = checkRule(String(value.rule ?? ''), { protocol: section, syntax, release })
  if (fault?.code === 'refused') refuse('rule', fault.why)
  else if (section === 'tcp' && value.tls === undefined && namesServer(value)) {
    refuse('rule', 'only TLS tells the name of a host: give the router tls=true, or write HostSNI(`*`)')
  } else if (fault !== null) {
    faults.push({ code: 'doubt', at: `${key}.rule`, message: `will not work as it is meant: ${fault.why}` })
  }
  if (textsOf(value.parentRefs).length === 0) return faults
  for (const field of ['entryPoints', 'tls', 'observability']) {
    if (value[field] !== undefined) refuse(field, `it has parentRefs, so give ${field} to its parent instead`)
  }
  return faults
}

function namesServer(router: JsonObject): boolean {
  const rule = parseRule(String(router.rule))
  if (rule instanceof RuleError) return false
  // Traefik looks at the first host only.
  const first = matchersOf(rule).find(({ name }) => /^hostsni$/i.test(name))
  return first !== undefined && first.values[0] !== '*'
}

function ofMiddleware({ key, section, value }: Declared): readonly Fault[] {
  const faults: Fault[] = []
  const refuse = (at: string, why: string) =>
    faults.push({ code: 'refused', at, message: `makes Traefik disable the routers that use it: it ${why}` })
  const types = Object.keys(value)
  if (section === 'http' && types.length > 1)
    refuse(key, `is ${types.join(' and ')} at once: make a middleware of each`)
  if (lacksUsers(value)) refuse(`${key}.basicAuth`, 'needs users or usersFile')
  const { includedContentTypes, excludedContentTypes } = objectAt(value, 'compress')
  if (textsOf(includedContentTypes).length > 0 && textsOf(excludedContentTypes).length > 0) {
    refuse(`${key}.compress`, 'takes either includedContentTypes or excludedContentTypes')
  }
  for (const type of types) {
    const field = NEEDED[type]
    if (field !== undefined && !objectAt(value, type)[field]) refuse(`${key}.${type}`, `needs ${field}`)
  }
  for (const [type, field, check] of VALUES) {
    const [why] = [objectAt(value, type)[field] ?? []]
      .flat()
      .flatMap((text) => check(String(text).trim()) ?? [])
    if (why !== undefined) refuse(`${key}.${type}.${field}`, why)
  }
  return faults
}
