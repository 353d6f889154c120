import type { CatalogInstance } from '../../../discovery/catalog/types.ts'
import { sentence, whyNoServer } from '../../../providers/traefik/explain.ts'
import type { Contribution } from '../../../providers/traefik/instance/contribution.ts'
import type { DocumentPart } from '../../../providers/traefik/parts/part.ts'
import { briefly, type TraefikProblem } from '../../../providers/traefik/problem.ts'
import { type JsonObject, objectAt } from '../../../providers/traefik/syntax/json.ts'
import { referencesOf } from '../../../providers/traefik/syntax/references.ts'
import { type Steps, visiting } from '../../../runtime/steps.ts'
import { reasonOf } from '../../telemetry/cluster-events/event-source.ts'
import type { Break, OverviewCopy, Router } from '../model.ts'

/** The routers that an instance declares or gets requests from, and how far its route works. */
export interface Routing extends Pick<OverviewCopy, 'route'> {
  readonly routers: readonly Router[]
  /** Its label `constellation.drain` keeps traffic away. */
  readonly isDrained?: boolean
}

export type RoutingOf = (instance: CatalogInstance) => Routing

/** Looks up the routing of instances in a part of the document. All of them together cost time linear in its size. */
export function* routingIn(
  part: Pick<DocumentPart, 'contributions' | 'document' | 'problems'>,
): Steps<RoutingOf> {
  const placeOf = ({ node, service }: CatalogInstance): string => `${node.record.name}\n${service.id}`
  const contributions = new Map<string, Contribution>()
  yield* visiting(part.contributions, (each) => each.gone || contributions.set(placeOf(each.instance), each))
  const problemsAt = Map.groupBy(part.problems, ({ node, instance }) => `${node}\n${instance}`)
  const services = new Map<string, JsonObject>()
  yield* visiting(objectsOf(part.document, 'services'), ([key, value]) => services.set(key, value))
  const routers = new Map<string, Router>()
  const routersTo = new Map<string, Router[]>()
  yield* visiting(objectsOf(part.document, 'routers'), ([key, value]) => {
    const router = routerOf(key, value)
    routers.set(key, router)
    for (const to of reachedFrom(router.target, services)) routersTo.getOrInsert(to, []).push(router)
  })
  return (instance) => {
    const own = contributions.get(placeOf(instance))
    if (own === undefined) return { routers: [], route: null }
    const ownProblems = problemsAt.get(placeOf(instance)) ?? []
    if (own.declared.length === 0 && ownProblems.length === 0) return { routers: [], route: null }
    const leading = [...own.servers.keys()].flatMap((key) => routersTo.get(key) ?? [])
    const all = [...leading, ...own.declared.flatMap(({ key }) => routers.get(key) ?? [])]
    const targets = [...new Set(leading.map(({ target }) => target))]
    return {
      routers: all,
      isDrained: own.placement.drain === true,
      route: { targets, broken: firstBreak(own, ownProblems, all.length > 0) },
    }
  }
}

function firstBreak(
  own: Contribution,
  problems: readonly TraefikProblem[],
  hasRouter: boolean,
): Break | null {
  const { instance, excluded, servers } = own
  const by = (link: Break['link'], ...codes: readonly TraefikProblem['code'][]): Break | null => {
    const found = problems.find(({ code }) => codes.includes(code))
    return found === undefined ? null : { link, why: `${found.label} ${sentence(briefly(found))}` }
  }
  const hasServer = [...servers.values()].some((list) => list.length > 0)
  const early =
    (hasRouter && own.lost.size === 0 ? null : by('label', 'label')) ??
    (hasServer ? null : by('instance', 'unreachable'))
  if (early !== null) return early
  if (!instance.node.alive) return { link: 'instance', why: `${instance.node.record.name} does not answer` }
  if (instance.status === 'critical') return { link: 'check', why: reasonOf(instance) ?? 'it is critical' }
  if (excluded !== null) return { link: 'router', why: excluded }
  if (!hasRouter)
    return (
      by('router', 'invalid', 'link', 'conflict', 'reference') ?? {
        link: 'router',
        why: 'no router leads to it',
      }
    )
  return (
    by('router', 'refused', 'reference') ??
    (hasServer || servers.size === 0 ? null : { link: 'router', why: whyNoServer(own) })
  )
}

/** The objects of a kind, by keys such as `http.routers.web`. */
function* objectsOf(
  document: JsonObject,
  kind: 'routers' | 'services',
): Generator<readonly [string, JsonObject]> {
  for (const section in document) {
    const objects = objectAt(document, section, kind)
    for (const name in objects) yield [`${section}.${kind}.${name}`, objectAt(objects, name)]
  }
}

function routerOf(name: string, { rule, entryPoints, middlewares, service }: JsonObject): Router {
  const texts = (list: unknown): string[] => (Array.isArray(list) ? list.map(String) : [])
  return {
    name,
    rule: String(rule ?? ''),
    entryPoints: texts(entryPoints),
    middlewares: texts(middlewares),
    target: serviceKey(name, String(service)),
  }
}

/** A service, and those that it passes requests on to by weight, as a mirror or as a fallback. */
function reachedFrom(target: string, services: ReadonlyMap<string, JsonObject>): readonly string[] {
  const reached = new Set([target])
  for (const key of reached) {
    for (const { kind, name } of referencesOf('services', services.get(key) ?? {}).names)
      if (kind === 'services') reached.add(serviceKey(key, name))
  }
  return [...reached]
}

function serviceKey(from: string, name: string): string {
  return `${from.split('.', 1)[0]}.services.${name.replace(/@http$/, '')}`
}
