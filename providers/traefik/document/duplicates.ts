import type { LabelHints } from '../errors.ts'
import { type JsonObject, sameJson } from '../syntax/json.ts'
import { withoutHost } from '../syntax/references.ts'
import { areOfOneCopy, byPrecedence, type Merged, type MergedObject } from './merge.ts'

/** A router that never gets a request, because another one takes them all. */
interface Shadowed {
  readonly router: MergedObject
  readonly by: MergedObject
}

/**
 * Finds routers with different names that match the same requests. Traefik would pick any of them, possibly another one
 * after each change. The first in the order of precedence is kept, and the others are returned.
 */
export function findShadowed(merged: Merged): readonly Shadowed[] {
  const routers: MergedObject[] = []
  for (const object of merged.values()) {
    if (object.kind === 'routers' && object.section !== 'udp') routers.push(object)
  }
  return sameRules(routers, ({ value }) => value).flatMap((group) => {
    const kept: MergedObject[] = []
    return stricterFirst(group.toSorted(byDeclaration)).flatMap((each) => {
      const winner = kept.find(
        (other) =>
          other.section === each.section &&
          // The router of a service that is gone yields to any other, whatever its priority.
          ((each.owner.gone && !other.owner.gone) ||
            (meets(other.value, each.value) && !sameJson(other.value, each.value))),
      )
      if (winner !== undefined) return [{ router: each, by: winner }]
      kept.push(each)
      return []
    })
  })
}

/** Lets a router go before another of its container or project that lacks some of its middlewares, since one of them may be a login. */
function stricterFirst(routers: readonly MergedObject[]): readonly MergedObject[] {
  const guards = new Map(routers.map((router) => [router, middlewaresBesidesRedirects(router)]))
  const guarded = [...guards].filter(([, names]) => names.size > 0).sort(([, a], [, b]) => b.size - a.size)
  const ordered = new Set<MergedObject>()
  for (const [router, own] of guards) {
    for (const [other, names] of guarded)
      if (names.size > own.size && names.isSupersetOf(own) && areOfOneCopy(router.owner, other.owner))
        ordered.add(other)
    ordered.add(router)
  }
  return [...ordered]
}

/** Returns the middlewares of a router without the redirects that its container defines. Those protect nothing, and could lead in a circle. */
function middlewaresBesidesRedirects({
  section,
  value: { middlewares },
  owner,
}: MergedObject): ReadonlySet<string> {
  const isRedirect = (name: string): boolean =>
    owner.declared.some(
      ({ key, value }) =>
        key === `${section}.middlewares.${withoutHost(name)}` &&
        ('redirectScheme' in value || 'redirectRegex' in value),
    )
  return new Set(
    (Array.isArray(middlewares) ? middlewares.map(String) : []).filter((name) => !isRedirect(name)),
  )
}

/** Describes a shadowed router and the one that takes its requests, for the plan of a deploy. */
export function sameRuleHints(router: MergedObject, by: MergedObject): LabelHints {
  const outline = (each: MergedObject) => ({
    name: each.name,
    middlewares: [...middlewaresBesidesRedirects(each)],
  })
  return { sameRule: { used: outline(by), leftOut: outline(router) } }
}

/** Orders by the instance that declares the router, then by the position in its labels. */
function byDeclaration(a: MergedObject, b: MergedObject): number {
  if (a.owner !== b.owner) return byPrecedence(a.owner, b.owner)
  const at = ({ section, name }: MergedObject) =>
    a.owner.declared.findIndex(({ key }) => key === `${section}.routers.${withoutHost(name)}`)
  return at(a) - at(b)
}

/**
 * True if Traefik cannot decide between the two routers: they have the same rule, the same priority and a common entry point.
 * A router with TLS never meets one without.
 */
export function meets(a: JsonObject, b: JsonObject): boolean {
  if (a.rule !== b.rule || (a.tls === undefined) !== (b.tls === undefined)) return false
  if (priorityOf(a) !== priorityOf(b)) return false
  const [left, right] = [a.entryPoints, b.entryPoints]
  if (!Array.isArray(left) || !Array.isArray(right) || left.length === 0 || right.length === 0) return true
  return left.some((each) => right.includes(each))
}

/** Groups of routers that share a rule and their parents. Only these can meet. */
export function sameRules<R>(
  routers: readonly R[],
  router: (each: R) => JsonObject,
): readonly (readonly R[])[] {
  const first = new Map<string, R>()
  const groups = new Map<string, R[]>()
  for (const each of routers) {
    const { rule: text = '', parentRefs } = router(each)
    const rule = parentRefs === undefined ? String(text) : `${parentRefs}\0${text}`
    const other = first.get(rule)
    if (other === undefined) {
      first.set(rule, each)
      continue
    }
    const group = groups.get(rule)
    if (group === undefined) groups.set(rule, [other, each])
    else group.push(each)
  }
  return [...groups.values()]
}

/** The priority of a TCP router. Traefik puts one for all names last, unless it has a priority. */
export function tcpPriorityOf(router: JsonObject): number {
  const isForAll = /^[\s(]*HostSNI\(\s*[`"]\*[`"][\s)]*$/i.test(String(router.rule))
  return isForAll && !router.priority ? -1 : priorityOf(router)
}

/** The priority of a router; by default the length of its rule. */
export function priorityOf(router: JsonObject): number {
  const priority = Number(router.priority ?? 0)
  return priority === 0 ? String(router.rule ?? '').length : priority
}
