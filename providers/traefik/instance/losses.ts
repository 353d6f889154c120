import { mayOverlap, type RuleScope, scopeOf } from '../rules/scope.ts'
import type { Declared } from '../syntax/declared.ts'
import { type JsonObject, objectAt, textsOf } from '../syntax/json.ts'
import { ownName, referencesOf } from '../syntax/references.ts'
import { NEWEST_RELEASE } from '../syntax/schema.ts'
import type { InstanceContext } from './defaults.ts'
import { faultsOf } from './faults.ts'
import type { Mistake } from './mistakes.ts'

/** Why an object is left out. */
export interface Loss {
  readonly cause: Mistake
  /** For people. */
  readonly why: string
}

/** The requests that a router is meant to take. */
interface Claim {
  readonly rules: readonly string[]
  readonly scopes: readonly RuleScope[]
  /** Empty = any. */
  readonly entryPoints: readonly string[]
  /** The port to which it sends them; undefined if that is not sure. */
  readonly port: string | undefined
}

/** A mistake in one of these cannot hide a login. */
const PLAIN_FIELD =
  /^([^.]*\.){4}((rule|priority|entrypoints?|service)(\[\d+\])?($|\.\.)|loadbalancer\.server\b)/i
/** Only Traefik 1's matchers may have a colon, because `user:hash` and `http://login` are no rules. */
const LIKE_A_RULE = /^[\s!(]*(\w+\(|(Host|Path)(Regexp|Prefix)?(Strip)?:)/

/**
 * The objects of an instance that its mistakes cost, by key: the spoilt ones, those that need them, and the routers that
 * would get the requests of a lost router without its protection. If the router for Host(`a`) && PathPrefix(`/admin`) went
 * alone, the one for Host(`a`) would serve /admin to everybody. The lost routers that may protect something are added to `work.leftOut`.
 */
export function lossesOf(declared: readonly Declared[], work: InstanceContext): ReadonlyMap<string, Loss> {
  const lost = new Map<string, Loss>()
  const refused = refusedTcpGuards(declared)
  if (work.mistakes.length + refused.size === 0) return lost
  const lose = (key: string, cause: Mistake, how = '') => {
    if (!lost.has(key)) lost.set(key, { cause, why: `${how}${cause.label} has a mistake` })
  }
  for (const cause of work.mistakes) {
    for (const { key, section, kind } of declared) {
      if (cause.spoils === key || (cause.spoils === section && /^(routers|services)$/.test(kind)))
        lose(key, cause)
    }
  }
  const needs = new Map(declared.map((object) => [object.key, needsOf(object)]))
  for (const [key, cause] of meantByStrays(declared, needs, work)) lose(key, cause)
  const routers = declared
    .filter(({ kind }) => kind === 'routers')
    .map((router) => ({ ...router, ...claimOf(router, work) }))
  for (const router of routers) {
    const cause = refused.get(router.key)
    if (cause === undefined) continue
    for (const other of routers)
      if (
        other.section !== 'udp' &&
        !refused.has(other.key) &&
        other.value.service &&
        inherits(other, router)
      )
        lose(other.key, cause, `it would serve what ${router.key} may protect, and `)
  }
  // The loop also visits the entries that it adds.
  for (const [key, { cause, why }] of lost) {
    for (const [user, needed] of needs) if (needed.has(key)) lose(user, cause, `it needs ${key}, and `)
    const router = routers.find((each) => each.key === key)
    if (router === undefined) continue
    const hasGuardedService = declared.some(
      (each) => each.value.middlewares !== undefined && needs.get(key)?.has(each.key),
    )
    if (!hasGuardedService && !mayProtect(router, work)) continue
    work.leftOut.push({
      section: router.section,
      name: router.name,
      value: asMeant(router, work),
      why,
      isSettled: true,
    })
    for (const other of routers) {
      if (lost.has(other.key) || other.section !== router.section || !inherits(other, router)) continue
      // A parent serves no request itself.
      if (other.value.service) lose(other.key, cause, `it would serve what ${key} may protect, and `)
    }
  }
  for (const service of declared.filter(({ key, kind }) => kind === 'services' && work.implied.has(key))) {
    // Otherwise the routers of other instances with this name would lead to a port that was meant for the lost ones.
    const losses = [...needs].flatMap(([user, needed]) => (needed.has(service.key) ? [lost.get(user)] : []))
    if (losses[0] !== undefined && !losses.includes(undefined)) lose(service.key, losses[0].cause)
  }
  return lost
}

/**
 * Returns the TCP routers that may protect something and that Traefik disables, by key. They stay in the document, but the routers of the
 * instance that would take their connections go, also those for HTTP. `logins/bypasses.ts` closes the TCP routers of other instances.
 */
function refusedTcpGuards(declared: readonly Declared[]): ReadonlyMap<string, Mistake> {
  return new Map(
    declared.flatMap((router) => {
      const { key, value } = router
      if (!key.startsWith('tcp.routers.') || !(value.middlewares ?? objectAt(value, 'tls').options)) return []
      const fault = faultsOf(router, NEWEST_RELEASE).find(({ code }) => code === 'refused')
      return fault === undefined
        ? []
        : [[key, { label: `traefik.${fault.at}`, message: fault.message, spoils: key }] as const]
    }),
  )
}

/**
 * A mistake in an object that nothing uses may have been meant for another one. `middlewares.basicauth.users` may be the
 * `login` that a router names in vain, and `services.admin.middlewares` may be those of any router.
 */
function meantByStrays(
  declared: readonly Declared[],
  needs: ReadonlyMap<string, ReadonlySet<string>>,
  { mistakes }: InstanceContext,
): readonly (readonly [key: string, cause: Mistake])[] {
  const used = new Set([...needs.values()].flatMap((needed) => [...needed]))
  const strays = mistakes.filter(
    ({ spoils }) => /^\w+\.(?!routers\.)/.test(spoils ?? '') && !used.has(spoils ?? ''),
  )
  const ofRouters = strays.find(({ label }) => /^([^.]*\.){4}middlewares?\b/i.test(label))
  return declared.flatMap(({ key, kind }) => {
    const lacksOne = [...(needs.get(key) ?? [])].some((to) => !needs.has(to) && !to.includes('@'))
    const cause = (kind === 'routers' ? ofRouters : undefined) ?? (lacksOne ? strays[0] : undefined)
    return cause === undefined ? [] : [[key, cause] as const]
  })
}

function needsOf({ section, kind, value }: Declared): ReadonlySet<string> {
  return new Set(referencesOf(kind, value).names.map((to) => `${section}.${to.kind}.${ownName(to.name)}`))
}

function mayProtect({ key, section, value }: Declared, { mistakes, labels }: InstanceContext): boolean {
  if (value.middlewares ?? value.parentRefs ?? objectAt(value, 'tls').options) return true
  // A service of another provider, such as noop@internal, may be there to turn requests away.
  if (ownName(String(value.service)).includes('@')) return true
  const service = `${section}.services.${ownName(String(value.service))}`
  const isPlain = (label: string) => PLAIN_FIELD.test(label) || LIKE_A_RULE.test(labels.get(label) ?? '')
  return mistakes.some(
    ({ label, spoils, hidesOthers }) =>
      (spoils === key || spoils === service) && (hidesOthers || !isPlain(label)),
  )
}

/** Goes by the labels, because a default may stand in the place of a misspelt one. */
function claimOf({ key, section, value }: Declared, { labels, mistakes, ports }: InstanceContext): Claim {
  const prefix = `traefik.${key}.`.toLowerCase()
  const own = [...labels.keys()].filter((label) => label.toLowerCase().startsWith(prefix))
  const wrong = mistakes.filter(({ spoils }) => spoils === key).map(({ label }) => label)
  const rules = [...own, ...wrong].flatMap((label) => {
    const text = labels.get(label) ?? ''
    return /^([^.]*\.){4}rule\b/i.test(label) || LIKE_A_RULE.test(text) ? [text] : []
  })
  const entryPoints = own.find((label) => label.toLowerCase() === `${prefix}entrypoints`)
  const isSure = entryPoints !== undefined && !wrong.some((label) => /\.entrypoint/i.test(label))
  // Without one sound label even its name is in doubt, as in routers.admin_tls.options.
  const implied = own.every((label) => wrong.includes(label)) ? '' : String(value.rule ?? '')
  const meant = [...new Set(rules.length > 0 ? rules : [implied])]
  return {
    rules: meant,
    scopes: meant.map(scopeOf),
    entryPoints: isSure
      ? textsOf(
          labels
            .get(entryPoints)
            ?.split(',')
            .map((name) => name.trim()),
        )
      : [],
    port: ports.get(`${section}.services.${ownName(String(value.service))}`),
  }
}

/** Returns a lost router with the rule and the entry points of its claim. With a mistake in its priority, it may stand above all others. */
function asMeant(
  { key, value, rules, entryPoints }: Declared & Claim,
  { mistakes }: InstanceContext,
): JsonObject {
  const isUnranked = mistakes.some(({ spoils, label }) => spoils === key && /^([^.]*\.){4}pri/i.test(label))
  return {
    ...value,
    rule: rules.join(' || '),
    entryPoints,
    ...(isUnranked && { priority: Number.MAX_SAFE_INTEGER }),
  }
}

/** True if `heir` could bring a request of the lost router to the program that it was meant for. */
function inherits(heir: Claim, lost: Claim): boolean {
  if (heir.port !== undefined && lost.port !== undefined && heir.port !== lost.port) return false
  const [left, right] = [heir.entryPoints, new Set(lost.entryPoints)]
  if (left.length > 0 && right.size > 0 && !left.some((name) => right.has(name))) return false
  return heir.scopes.some((a) => lost.scopes.some((b) => mayOverlap(a, b)))
}
