import { Collector } from '../../../runtime/immutable-map.ts'
import type { Steps } from '../../../runtime/steps.ts'
import { RuleError } from '../errors.ts'
import type { Contribution } from '../instance/contribution.ts'
import { type DocumentPart, type PartMap, perPart } from '../parts/part.ts'
import { problem, type TraefikProblem } from '../problem.ts'
import { conditionsOf, covers } from '../rules/covers.ts'
import { parseRule, type RouterRule } from '../rules/parse.ts'
import { type RuleScope, scopeOf } from '../rules/scope.ts'
import { type JsonObject, objectAt } from '../syntax/json.ts'
import { priorityOf, tcpPriorityOf } from './duplicates.ts'

/** A router of the document, with the instances that declare it. */
interface Router {
  /** Such as "http.routers.web". */
  readonly key: string
  readonly isTcp: boolean
  readonly value: JsonObject
  readonly rule: RouterRule
  readonly scope: RuleScope
  readonly owners: readonly Contribution[]
}

/** A router of a project whose requests Traefik gives to a router from outside that project. */
export interface HiddenRouter {
  readonly project: string
  /** Such as "http.routers.web". */
  readonly key: string
  /** The service that declares the other router. */
  readonly by: string
  /** What happens to the router, as the rest of a sentence about it. */
  readonly what: string
  /** The instances of the project that declare it. */
  readonly copies: readonly Contribution[]
}

/** The entry points of the Traefik that `setup` runs and `traefik config` prints. The second has TLS for all its routers. */
const [PLAIN, SECURE] = ['web', 'websecure']

const PROJECT_PARTS = new Collector(perPart((part) => (part.contributions.some(projectOf) ? [part] : [])))
const ROUTERS = new Collector(perPart(routersOf))
const results = new WeakMap<PartMap, readonly HiddenRouter[]>()

/**
 * Finds the routers of projects that lose all requests for one of their host names to another service. A router that takes only
 * some paths, methods or clients hides nothing. This looks across the parts, which are rendered without regard to each other.
 */
export function* findHidden(parts: PartMap): Steps<readonly HiddenRouter[]> {
  const known = results.get(parts)
  if (known !== undefined) return known
  const routers = (yield* PROJECT_PARTS.from(parts)).length === 0 ? [] : yield* ROUTERS.from(parts)
  const byHost = new Map<string | null, Router[]>()
  for (const router of routers) for (const host of hostsOf(router)) byHost.getOrInsert(host, []).push(router)
  const found: HiddenRouter[] = []
  for (const router of routers) {
    for (const [project, copies] of Map.groupBy(router.owners, projectOf)) {
      if (project === undefined) continue
      const hidden = hiderOf(router, project, byHost)
      if (hidden !== null) found.push({ project, key: router.key, copies, ...hidden })
      yield
    }
  }
  results.set(parts, found)
  return found
}

/** The hidden routers as `traefik explain` lists them, once for each copy. */
export function hiddenProblems(hidden: readonly HiddenRouter[]): readonly TraefikProblem[] {
  return hidden.flatMap(({ key, what, copies }) =>
    copies.map(({ instance }) => problem('hidden', instance, `traefik.${key}`, what)),
  )
}

function hiderOf(
  router: Router,
  project: string,
  byHost: ReadonlyMap<string | null, readonly Router[]>,
): Pick<HiddenRouter, 'by' | 'what'> | null {
  const conditions = conditionsOf(router.rule)
  for (const host of hostsOf(router)) {
    const requests = { host, path: router.scope.path, conditions }
    for (const other of [...new Set([host, null])].flatMap((each) => byHost.get(each) ?? [])) {
      const owner = other.owners.find((each) => projectOf(each) !== project)
      if (owner === undefined || other === router) continue
      const why = precedence(other, router)
      if (why === null || !meets(other, router)) continue
      if (!covers(other.rule, other.value.ruleSyntax === 'v2', requests)) continue
      const { service, node } = owner.instance
      const whose = `service ${JSON.stringify(service.name)} on node ${JSON.stringify(node.record.name)}`
      const which = host === null ? 'its requests' : `its requests for ${JSON.stringify(host)}`
      return { by: service.name, what: `loses ${which} to ${JSON.stringify(other.key)} of ${whose}, ${why}` }
    }
  }
  return null
}

/** Why Traefik asks `other` before `router`, or may do so; null if it does not. */
function precedence(other: Router, router: Router): string | null {
  if (other.isTcp !== router.isTcp)
    return other.isTcp && other.value.tls === undefined
      ? 'because TCP routers come before HTTP routers'
      : null
  const [theirs, ours] = [rankOf(other), rankOf(router)]
  if (theirs < ours) return null
  if (theirs === ours) return `or may do so, because both have the priority ${ours}`
  const source = other.value.priority ? '' : ', the length of its rule,'
  return `whose priority ${theirs}${source} is above ${ours}`
}

function rankOf({ isTcp, value }: Router): number {
  return isTcp ? tcpPriorityOf(value) : priorityOf(value)
}

/** Whether `other` listens where `router` does: on one of its entry points, and alike in TLS. */
function meets(other: Router, router: Router): boolean {
  const [theirs, ours] = [entryPointsOf(other), entryPointsOf(router) ?? [PLAIN, SECURE]]
  const shared = ours.filter(
    (name) => (theirs?.includes(name) ?? true) && hasTls(other, name) === hasTls(router, name),
  )
  // An HTTP router for all hosts that leaves HTTPS alone is the usual redirect to it.
  const isRedirect = !other.isTcp && other.scope.hosts === null && shared.length < ours.length
  return shared.some((name) => !isRedirect || hasTls(router, name))
}

function entryPointsOf({ value: { entryPoints } }: Router): readonly string[] | null {
  return Array.isArray(entryPoints) && entryPoints.length > 0 ? entryPoints.map(String) : null
}

function hasTls({ isTcp, value }: Router, entryPoint: string): boolean {
  return value.tls !== undefined || (!isTcp && entryPoint === SECURE)
}

function hostsOf({ scope }: Router): Iterable<string | null> {
  return scope.hosts ?? [null]
}

/** Only the labels of a container count, because whoever registers a service can give it any tag. */
function projectOf({ instance }: Contribution): string | undefined {
  return instance.service.labels?.['constellation.project']
}

/** Leaves out routers below a parent, which meet only their siblings, and those of services that are gone. */
function routersOf({ contributions, document }: DocumentPart): readonly Router[] {
  const declarations = contributions.flatMap((owner) =>
    owner.gone
      ? []
      : owner.declared.filter(({ kind }) => kind === 'routers').map(({ key }) => ({ key, owner })),
  )
  return [...Map.groupBy(declarations, ({ key }) => key)].flatMap(([key, all]) => {
    const [section = '', , ...name] = key.split('.')
    const value = objectAt(document, section, 'routers', name.join('.'))
    if (typeof value.rule !== 'string' || value.parentRefs !== undefined) return []
    const rule = parseRule(value.rule)
    if (rule instanceof RuleError) return []
    const owners = all.map(({ owner }) => owner)
    return { key, isTcp: section === 'tcp', value, rule, scope: scopeOf(value.rule), owners }
  })
}
