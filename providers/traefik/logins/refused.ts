/* The HTTP routers that Traefik disables for their rule or their fields. A wider router would serve their requests to everybody. */

import { Collector } from '../../../runtime/immutable-map.ts'
import { atOnce } from '../../../runtime/steps.ts'
import type { Contribution } from '../instance/contribution.ts'
import { faultsOf } from '../instance/faults.ts'
import { type DocumentPart, type PartMap, perPart } from '../parts/part.ts'
import { checkRule } from '../rules/check.ts'
import { type MeantRule, meantBy } from '../rules/meant.ts'
import { type JsonObject, newObject, objectAt, textsOf } from '../syntax/json.ts'
import { NEWEST_RELEASE } from '../syntax/schema.ts'
import type { Middlewares } from './middlewares.ts'
import { ownerOf, ROUTERS, routersIn } from './routers.ts'
import { mayGuard } from './steps.ts'
import { callerOf } from './users.ts'

/** A router of the document that Traefik disables. */
export interface RefusedRouter {
  readonly name: string
  readonly value: JsonObject
  readonly from: Contribution
  /** Why, as the rest of a sentence about the router. */
  readonly fault: string
  /** A Traefik with `core.defaultRuleSyntax: v2` serves it. */
  readonly isOfTraefik2: boolean
  readonly meant: MeantRule | null
  /** Its own middlewares, and those of its service. */
  readonly middlewares: readonly string[]
}

/** How the requests of the refused routers are kept from all others. */
export interface Refusals {
  /** The refused routers whose requests are answered with 503. */
  readonly closed: readonly RefusedRouter[]
  /** By the name of a refused router: a router that matches its requests, to stand just below it. */
  readonly standIns: ReadonlyMap<string, JsonObject>
  /** Other routers that must be closed as a whole, by name. */
  readonly neighbours: JsonObject
}

const REFUSED = new Collector(perPart(refusedIn))

/**
 * Closes the route of each refused router. If its rule does not tell exactly which requests those are, more is closed, but only for a
 * router that may protect something. Without any host to go by, that is the other routes of its project, and never those of the cluster.
 */
export function closeRefused(parts: PartMap, middlewares: Middlewares): Refusals {
  const [standIns, neighbours] = [new Map<string, JsonObject>(), newObject()]
  const closed = atOnce(REFUSED.from(parts)).filter((router) => {
    const { name, value, from, meant } = router
    if (meant?.isWider !== false && !mayProtect(router, middlewares)) return false
    const { entryPoints, tls, parentRefs } = value
    if (meant !== null && (!meant.isWider || meant.hasHost)) {
      // Traefik refuses a child router with entry points or TLS.
      const place = parentRefs
        ? { parentRefs }
        : { ...(entryPoints && { entryPoints }), ...(tls && { tls: {} }) }
      standIns.set(name, { ...place, rule: meant.rule, ruleSyntax: 'v3' })
      return true
    }
    const near = atOnce(ROUTERS.from(parts)).filter(
      (other) =>
        other.section === 'http' &&
        other.name !== name &&
        (other.value.service === value.service || ownerOf(other.from) === ownerOf(from)),
    )
    for (const other of near) neighbours[other.name] = other.value
    return near.length > 0
  })
  return { closed, standIns, neighbours }
}

/** A service such as noop@internal may be there to turn requests away, and TLS options may ask for a client's certificate. */
function mayProtect({ value, from, middlewares: names }: RefusedRouter, middlewares: Middlewares): boolean {
  if (String(value.service).endsWith('@internal') || objectAt(value, 'tls').options) return true
  return names.some((name) => middlewares.of(name, callerOf(from)).some(mayGuard))
}

function refusedIn(part: DocumentPart): readonly RefusedRouter[] {
  if (!part.contributions.some(({ problems }) => problems.some(({ code }) => code === 'refused'))) return []
  return routersIn(part).flatMap(({ section, name, value, from }) => {
    if (section !== 'http') return []
    const router = { key: `http.routers.${name}`, section, kind: 'routers', name, value } as const
    const [fault, ...more] = faultsOf(router, NEWEST_RELEASE).filter(({ code }) => code === 'refused')
    if (fault === undefined) return []
    const rule = String(value.rule ?? '')
    const isOfTraefik2 =
      more.length === 0 &&
      fault.at.endsWith('.rule') &&
      value.ruleSyntax === undefined &&
      checkRule(rule, { protocol: 'http', syntax: 'v2', release: NEWEST_RELEASE }) === null
    const service = objectAt(part.document, 'http', 'services', String(value.service))
    return {
      ...{ name, value, from, isOfTraefik2 },
      fault: `its ${fault.at.split('.').at(-1)} ${fault.message}`,
      meant: meantBy(rule, value.ruleSyntax === 'v2' ? 'v2' : 'v3'),
      middlewares: [...textsOf(value.middlewares), ...textsOf(service.middlewares)],
    }
  })
}
