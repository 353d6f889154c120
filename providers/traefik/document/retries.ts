import { isIP } from 'node:net'
import { STEP_OBJECTS, type Steps } from '../../../runtime/steps.ts'
import { childObject, isObject, type JsonObject, newObject, objectAt, textsOf } from '../syntax/json.ts'
import { referencesOf } from '../syntax/references.ts'
import { isOlder } from '../syntax/schema-node.ts'

/** Name of the middleware and of the transport. It has a dot, so no label can give it. */
export const RETRIES = 'constellation.retries'

/**
 * Without `status`, Traefik tries again only while it has sent nothing, so no request reaches two servers. Other requests move
 * the round robin on, so an attempt may meet the same dead server again: hence many attempts, with a short random pause that
 * keeps them out of step with steady traffic.
 */
const RETRY = { attempts: 10, initialInterval: '10ms' }

/**
 * The dial timeout is longer than a round trip between continents. A request on a kept connection to a silent host hangs, so
 * idle connections end after half a second: only as many are kept as were just in use. An update also waits for their end before it
 * stops an old container. `maxIdleConnsPerHost` is the default of the
 * static configuration. A transport without it keeps two, and a busy site would run out of ports.
 */
const TRANSPORT = {
  maxIdleConnsPerHost: 200,
  forwardingTimeouts: { dialTimeout: '400ms', idleConnTimeout: '500ms' },
}

/** What `providers.traefik.retries` did to each HTTP router and load balancer: null if it added its part, else why not. */
export interface Added {
  readonly routers: ReadonlyMap<string, string | null>
  readonly balancers: ReadonlyMap<string, string | null>
}

/** What lies below a service. */
interface Tree {
  /** Names of its load balancers. */
  readonly balancers: readonly string[]
  /** Why a request must not pass through it twice; null if it may. */
  readonly obstacle: string | null
}

const HAS_OWN = 'it has a retry middleware of its own'
/** Most services that may lie below each other. Labels can describe a circle. */
const DEPTH_MAX = 16

/**
 * Adds a retry middleware to HTTP routers, and a transport with a short dial timeout to their load balancers. It adds no passive
 * health check, because Traefik counts the application's own 5xx and takes even the last server away (ADR 15). Remembers the
 * objects that it made, so that an unchanged object stays the same one.
 */
export class Retries {
  readonly #retrying = new WeakMap<JsonObject, JsonObject>()
  readonly #impatient = new WeakMap<JsonObject, JsonObject>();

  /**
   * Replaces objects in the kinds of `http`, and changes none of them.
   * @param declined names of the services whose labels say `constellation.retries=false`
   */
  *addTo(http: JsonObject, declined: ReadonlySet<string>, release: string): Steps<Added> {
    const [routers, services] = [objectAt(http, 'routers'), objectAt(http, 'services')]
    const treeOf = treesIn(services, declined)
    const added = { routers: new Map<string, string | null>(), balancers: new Map<string, string | null>() }
    for (const [at, name] of Object.keys(routers).entries()) {
      if (at % STEP_OBJECTS === 0) yield
      const router = objectAt(routers, name)
      const [service] = textsOf(router.service)
      if (service === undefined) continue
      // Since 3.7 a service can have middlewares, so the retry can lie behind the mirroring.
      const live = `${service}.live`
      const isBehind =
        objectAt(services, service, 'mirroring').service === live &&
        !isOlder(release, '3.7') &&
        !hasMiddlewares(services, service)
      const { balancers, obstacle } = treeOf(isBehind ? live : service)
      const servers = balancers.reduce((sum, each) => sum + serversOf(services, each).length, 0)
      const useless = obstacle ?? (servers < 2 ? 'there is no other server' : null)
      const why = useless ?? (routerRetries(http, router) ? HAS_OWN : null)
      added.routers.set(name, why)
      if (why === null && isBehind) services[live] = this.#withRetry(objectAt(services, live))
      else if (why === null) routers[name] = this.#withRetry(router)
      for (const each of balancers)
        added.balancers.set(each, added.balancers.get(each) ?? useless ?? whyPatient(services, each))
    }
    for (const [name, why] of added.balancers)
      if (why === null) services[name] = this.#withTransport(objectAt(services, name))
    childObject(http, 'middlewares')[RETRIES] = { retry: RETRY }
    childObject(http, 'serversTransports')[RETRIES] = TRANSPORT
    return added
  }

  /** The retry comes last, so that other middlewares see each request once. */
  #withRetry(object: JsonObject): JsonObject {
    const own = textsOf(object.middlewares)
    if (own.includes(RETRIES)) return object
    return this.#retrying.getOrInsertComputed(object, () =>
      Object.assign(newObject(), object, { middlewares: [...own, RETRIES] }),
    )
  }

  #withTransport(service: JsonObject): JsonObject {
    return this.#impatient.getOrInsertComputed(service, () => {
      const loadBalancer = Object.assign(newObject(), service.loadBalancer, { serversTransport: RETRIES })
      return Object.assign(newObject(), service, { loadBalancer })
    })
  }
}

/** The additions in words, for `explain`. */
export const ADDITIONS = {
  retry: `up to ${RETRY.attempts} attempts to connect`,
  transport: `dial timeout ${TRANSPORT.forwardingTimeouts.dialTimeout}, in place of Traefik's static serversTransport`,
} as const

function treesIn(services: JsonObject, declined: ReadonlySet<string>): (name: string) => Tree {
  const known = new Map<string, Tree>()
  const treeOf = (name: string, depth: number): Tree =>
    known.getOrInsertComputed(name, () => {
      const service = services[name]
      if (!isObject(service) || depth > DEPTH_MAX)
        return { balancers: [], obstacle: `the document does not describe ${name}` }
      const below = referencesOf('services', service).names.flatMap((each) =>
        each.kind === 'services' ? [treeOf(each.name, depth + 1)] : [],
      )
      const own = declined.has(name) ? 'constellation.retries says so' : readsBody(name, service)
      return {
        balancers: isObject(service.loadBalancer)
          ? [name]
          : [...new Set(below.flatMap((each) => each.balancers))],
        obstacle: own ?? below.find(({ obstacle }) => obstacle !== null)?.obstacle ?? null,
      }
    })
  return (name) => treeOf(name, 0)
}

/** Such a service has used up the body before the first attempt, so the second would deliver the request without it. */
function readsBody(name: string, service: JsonObject): string | null {
  if (service.mirroring !== undefined) return `${name} mirrors requests`
  if (objectAt(service, 'failover').errors !== undefined) return `${name} resends requests by itself`
  return textsOf(service.middlewares).length > 0 ? `${name} has middlewares, which may read the body` : null
}

function hasMiddlewares(services: JsonObject, name: string): boolean {
  return textsOf(objectAt(services, name).middlewares).length > 0
}

/** Why a load balancer keeps its transport; null if it may get ours. */
function whyPatient(services: JsonObject, name: string): string | null {
  const balancer = objectAt(services, name, 'loadBalancer')
  if (textsOf(balancer.serversTransport).length > 0) return 'it has a transport of its own'
  // One lost packet would fail the check, and take a healthy server away.
  if (balancer.healthCheck !== undefined || balancer.passiveHealthCheck !== undefined)
    return 'it has a health check of its own'
  for (const { url } of serversOf(services, name)) {
    const [, scheme, six, other] = /^(\w+):\/\/(?:\[([^\]%]*)|([^:/?#]*))/.exec(String(url)) ?? []
    // A transport replaces the static one as a whole, with its `rootCAs` and `insecureSkipVerify`.
    if (scheme === 'https') return "HTTPS needs the TLS settings of Traefik's static serversTransport"
    if (isIP(six ?? other ?? '') === 0) return 'the timeout would include the lookup of a host name'
  }
  return null
}

function serversOf(services: JsonObject, name: string): readonly JsonObject[] {
  const { servers } = objectAt(services, name, 'loadBalancer')
  return Array.isArray(servers) ? servers : []
}

/** True if labels give the router or one of its parents a retry middleware, perhaps in a chain. */
function routerRetries(http: JsonObject, router: JsonObject): boolean {
  const seen = new Set([router])
  for (const { retry, chain, middlewares, parentRefs } of seen) {
    if (retry !== undefined) return true
    for (const name of textsOf(middlewares ?? objectAt(chain).middlewares))
      if (name !== RETRIES) seen.add(objectAt(http, 'middlewares', name))
    for (const name of textsOf(parentRefs)) seen.add(objectAt(http, 'routers', name))
  }
  return false
}
