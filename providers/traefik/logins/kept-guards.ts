/*
 * Keeps a route guarded when another version of its project serves it (docs/internals/adr/0090-a-guard-belongs-to-its-route.md).
 *
 * Let `Host(a) && PathPrefix(/admin)` have had a password, and let a rollback leave only the router `web` with `Host(a)`. That router is
 * divided: `web.guarded.1` gets /admin and the password, and `web` keeps the rest. Both have the priority of `web`, and together they match
 * exactly its requests. So no request changes its service, and the routers of other projects are never affected.
 */

import { Collector } from '../../../runtime/immutable-map.ts'
import { atOnce } from '../../../runtime/steps.ts'
import { priorityOf } from '../document/duplicates.ts'
import { PROJECT } from '../document/merge.ts'
import type { Contribution } from '../instance/contribution.ts'
import { type DocumentPart, type PartMap, perPart } from '../parts/part.ts'
import { alternativesOf } from '../rules/alternatives.ts'
import { scopeOf } from '../rules/scope.ts'
import { withHost } from '../rules/with-host.ts'
import { type JsonObject, objectAt, textsOf } from '../syntax/json.ts'
import { ownName, withoutHost } from '../syntax/references.ts'
import { DOMAIN_ROUTERS } from '../targets/own-objects.ts'
import type { GuardDefinition } from './guard-definition.ts'
import type { GuardedRoute } from './guarded-route.ts'
import {
  includes,
  mayServe,
  type RouterOutline,
  routerDigest,
  varyingRouterDigest,
} from './route-matching.ts'
import { routersIn } from './routers.ts'

/** What the cluster remembers about the routes of one project. */
export interface KeptGuards {
  readonly routes: readonly GuardedRoute[]
  /** The guards that the project's labels once defined, and that the version in force does not define. */
  readonly undefinedNames: readonly string[]
  /** The definitions that are in force for the guards of its labels. */
  readonly definitions?: readonly GuardDefinition[]
}

/** A router of the document that the labels of a project have declared. */
export interface ProjectRouter extends RouterOutline {
  readonly project: string
  readonly name: string
  readonly value: JsonObject
  readonly from: Contribution
  readonly digests: readonly string[]
  /** The middlewares of the router and of its service, as labels name them. */
  readonly named: readonly string[]
  /** Of a route for a single node: the host name that has replaced those of `rule`. */
  readonly nodeHost?: string | undefined
}

/** A router, or a part of one, with the routes whose guards its requests must pass. */
export interface GuardedPiece {
  readonly router: ProjectRouter
  readonly name: string
  readonly value: JsonObject
  readonly routes: readonly GuardedRoute[]
}

const ROUTERS = new Collector(perPart(projectRoutersIn))
const MATCHES = new WeakMap<
  ProjectRouter,
  { readonly kept: KeptGuards; readonly routes: readonly GuardedRoute[] }
>()

/**
 * Returns what replaces the routers that would serve a guarded route without its guards. It is empty while the deployed versions serve.
 * @param kept by project
 * @param lacksGuard tells whether the middlewares of a router fall short of those of a route
 */
export function guardedPieces(
  parts: PartMap,
  kept: ReadonlyMap<string, KeptGuards>,
  lacksGuard: (router: ProjectRouter, route: GuardedRoute) => boolean,
): readonly GuardedPiece[] {
  if (kept.size === 0) return []
  const routers = atOnce(ROUTERS.from(parts)).filter(({ project }) => kept.has(project))
  const present = new Set(
    routers.flatMap(({ project, digests, from }) =>
      from.gone ? [] : digests.map((digest) => `${project} ${digest}`),
    ),
  )
  return routers.flatMap((router) => {
    const routes = routesServedBy(router, kept.get(router.project) as KeptGuards).filter(
      (route) =>
        !(isAmong(router, route.beneath) && present.has(`${router.project} ${route.router}`)) &&
        lacksGuard(router, route),
    )
    return routes.length === 0 ? [] : piecesOf(router, routes)
  })
}

/** Compares rules only once for each router of a part and each state of the guards. */
function routesServedBy(router: ProjectRouter, kept: KeptGuards): readonly GuardedRoute[] {
  const known = MATCHES.get(router)
  if (known?.kept === kept) return known.routes
  const routes = kept.routes.filter(
    (route) =>
      mayServe(router, route) && !isAmong(router, route.exempt) && !route.open?.includes(router.rule),
  )
  MATCHES.set(router, { kept, routes })
  return routes
}

function isAmong({ digests }: ProjectRouter, listed: readonly string[] = []): boolean {
  return digests.some((digest) => listed.includes(digest))
}

function piecesOf(router: ProjectRouter, routes: readonly GuardedRoute[]): readonly GuardedPiece[] {
  const { name, value } = router
  const conditions = routes.map((route) => ({ route, condition: conditionOf(route, router) }))
  const whole = conditions.flatMap(({ route, condition }) => (condition === null ? route : []))
  const partial = conditions.filter(({ condition }) => condition !== null)
  if (partial.length === 0) return [{ router, name, value, routes: whole }]
  const narrowed = (parts: readonly string[]): JsonObject => ({
    ...value,
    rule: [enclosed(String(value.rule)), ...parts].join(' && '),
    priority: priorityOf(value),
  })
  // Traefik prefers the longer rule, so of two routes that overlap, that one has had the request.
  partial.sort((a, b) => String(b.route.rule).length - String(a.route.rule).length)
  const negated = partial.map(({ condition }) => `!(${condition})`)
  return [
    ...partial.map(({ route, condition }, at) => ({
      router,
      name: `${name}.guarded.${at + 1}`,
      value: narrowed([`(${condition})`, ...negated.slice(0, at)]),
      routes: [...whole, route],
    })),
    { router, name, value: narrowed(negated), routes: whole },
  ]
}

/** Returns the rule that picks the requests of a route from those of a router; null if all need its guards, or none can be told apart. */
function conditionOf(route: GuardedRoute, router: ProjectRouter): string | null {
  const { rule, open = [], tcp } = route
  const isV2 = route.isV2 === true
  const { section, value, nodeHost } = router
  // A parent has no service, and its children know it by its name.
  const isIndivisible = section !== 'http' || tcp !== undefined || value.service === undefined
  if (!rule || isIndivisible || isV2 !== (value.ruleSyntax === 'v2')) return null
  const written = router.rule || String(value.rule)
  if (open.length === 0 && includes(rule, isV2, written)) return null
  const [own, ...others] = [rule, ...open].map((each) => (nodeHost ? withHost(each, 'Host', nodeHost) : each))
  return own
    ? [`(${own})`, ...others.flatMap((each) => (each ? `!${enclosed(each)}` : []))].join(' && ')
    : null
}

/** Puts a rule in parentheses. Its comments and line breaks are dropped, because no parenthesis may follow them. */
function enclosed(rule: string): string {
  return `(${alternativesOf(rule).join(' || ')})`
}

function projectRoutersIn(part: DocumentPart): readonly ProjectRouter[] {
  if (!part.contributions.some(({ labels }) => labels.has(PROJECT))) return []
  return routersIn(part).flatMap(({ section, name, value, origin, from }): ProjectRouter | [] => {
    const { labels } = from
    const project = labels.get(`${PROJECT}.part-of`) ?? labels.get(PROJECT)
    if (project === undefined) return []
    const service = objectAt(part.document, section, 'services', String(value.service))
    // The router for plain HTTP of a domain has the labels of the one for HTTPS.
    const ofDomain = origin.name.replace(/-http$/, '')
    const labelled = labels.get(DOMAIN_ROUTERS)?.split(',').includes(ofDomain) ? ofDomain : origin.name
    const ruleLabel = `traefik.${section}.routers.${labelled}.rule`.toLowerCase()
    const hasRule = labels.keys().some((label) => label.toLowerCase() === ruleLabel)
    const isByHost = labels.has(`${PROJECT}.by-host`)
    const [host] = name === origin.name ? [] : (scopeOf(String(value.rule)).hosts ?? [])
    // The rule of a project whose labels differ by host may name the node by itself.
    const isOwnHost = isByHost && value.priority !== origin.value.priority
    return {
      ...{ project, section, name, value, from },
      rule: hasRule ? String((isOwnHost ? value : origin.value).rule) : '',
      entryPoints: textsOf(value.entryPoints),
      service: from.instance.service.name,
      digests: [
        routerDigest(labels, section, labelled),
        ...(isByHost ? [varyingRouterDigest(section, labelled)] : []),
      ],
      named: textsOf(value.middlewares)
        .concat(textsOf(service.middlewares))
        .map((each) => withoutHost(ownName(each))),
      nodeHost: isOwnHost ? undefined : host,
    }
  })
}
