import type { RouterConfig, Routes, StaticConfig } from './configuration.ts'
import {
  answer,
  type Handler,
  Mistake,
  ownName,
  type Request,
  type Response,
  refuse,
  shuffled,
} from './exchange.ts'
import { withMiddlewares } from './middlewares.ts'
import { compileRule, type Rule } from './rule.ts'
import { type ServiceCollaborators, Services } from './services.ts'

/** A router as Traefik runs it, after the entry points have had their say. */
interface Router extends RouterConfig {
  /** Its name in the document, by which children refer to it. */
  readonly origin: string
  readonly name: string
}

interface Route {
  readonly router: Router
  readonly priority: number
  readonly takes: Rule
  readonly handle: Handler
}

/** Traefik disables a router with a higher priority. */
const PRIORITY_MAX = 2 ** 63 - 2 ** 10

/** The routers of one document. Each that Traefik would disable is left out, and the others get its requests. */
export class Routers {
  /** Why routers are disabled. */
  readonly mistakes: string[] = []
  readonly #routes: Routes
  readonly #with: ServiceCollaborators
  readonly #services: Services
  readonly #routers: readonly Router[]
  readonly #roots: readonly Route[]

  constructor({ entryPoints = {} }: StaticConfig, routes: Routes, collaborators: ServiceCollaborators) {
    this.#routes = routes
    this.#with = collaborators
    this.#services = new Services(routes, collaborators)
    this.#routers = placed(routes, entryPoints)
    this.#roots = this.#ranked(this.#routers.filter(({ parentRefs }) => parentRefs === undefined))
  }

  /** Answers a request that has come in at an entry point. */
  handle(entryPoint: string, request: Request): Promise<Response> {
    const isHere = ({ router }: Route): boolean =>
      Boolean(router.entryPoints?.includes(entryPoint)) && (router.tls !== undefined) === request.isTls
    return firstOf(this.#roots.filter(isHere), request)
  }

  /** Tells whether the document has this router and this service, by the names of the metrics. */
  has({ router, service }: { readonly router?: string; readonly service: string }): boolean {
    const hasRouter = router === undefined || this.#routers.some(({ name }) => name === ownName(router))
    return hasRouter && ownName(service) in (this.#routes.services ?? {})
  }

  /** Among routers of equal priority chance decides, anew for each document. */
  #ranked(routers: readonly Router[], above: readonly string[] = []): readonly Route[] {
    const routes = shuffled(routers).flatMap((router): Route | [] => {
      try {
        return this.#build(router, above)
      } catch (error) {
        if (!(error instanceof Mistake)) throw error
        this.mistakes.push(`the router "${router.name}" is disabled: ${error.message}`)
        return []
      }
    })
    return routes.sort((a, b) => b.priority - a.priority)
  }

  #build(router: Router, above: readonly string[]): Route {
    const { name, rule = '', ruleSyntax = 'v3', tls, entryPoints = [], parentRefs, service = '' } = router
    const priority = router.priority || Buffer.byteLength(rule)
    if (ruleSyntax !== 'v3') refuse(`the syntax ${ruleSyntax} of rules`)
    if (above.includes(router.origin)) refuse('a circle of parentRefs')
    if (priority > PRIORITY_MAX) throw new Mistake('its priority is too high')
    if ((tls?.options ?? 'default') !== 'default') throw new Mistake('its TLS options do not exist')
    if (parentRefs === undefined && entryPoints.length === 0) throw new Mistake('it has no known entry point')
    if (parentRefs !== undefined && (tls ?? router.observability ?? entryPoints[0]) !== undefined)
      throw new Mistake('it has options that only a root may have')
    const inner = withMiddlewares(this.#routes, router.middlewares, this.#destination(router, above))
    const subject = { router: `${name}@http`, service: `${ownName(service)}@http` }
    const handle = service.endsWith('@internal') ? inner : this.#with.metrics.counting(subject, inner)
    return { router, priority, takes: compileRule(rule), handle }
  }

  #destination({ origin, service = '' }: Router, above: readonly string[]): Handler {
    const children = this.#routers.filter(({ parentRefs }) => parentRefs?.map(ownName).includes(origin))
    if (children.length === 0) return this.#services.get(service).handle
    if (service !== '') refuse('a router with both children and a service')
    const routes = this.#ranked(children, [...above, origin])
    if (routes.length === 0) throw new Mistake('all its children are disabled')
    return (request) => firstOf(routes, request)
  }
}

async function firstOf(routes: readonly Route[], request: Request): Promise<Response> {
  const route = routes.find(({ takes }) => takes(request))
  return (await route?.handle(request)) ?? answer(404, '404 page not found\n')
}

/**
 * Gives the routers their entry points. At one with options, a router becomes a router of its own, which gets a new name if it has
 * several entry points. That may overwrite another router of the document.
 */
function placed(
  { routers = {} }: Routes,
  known: NonNullable<StaticConfig['entryPoints']>,
): readonly Router[] {
  const byDefault = Object.keys(known).filter((name) => name !== 'traefik')
  const byName = new Map<string, Router>()
  for (const [origin, router] of shuffled(Object.entries(routers))) {
    const listed = router.entryPoints?.length ? router.entryPoints : byDefault
    const hasOptions = (name: string): boolean =>
      (known[name]?.http ?? known[name]?.observability) !== undefined
    const plain = listed.filter((name) => !hasOptions(name))
    if (router.parentRefs !== undefined) {
      byName.set(origin, { ...router, origin, name: origin })
      continue
    }
    if (plain.length > 0)
      byName.set(origin, {
        ...router,
        origin,
        name: origin,
        entryPoints: plain.filter((name) => name in known),
      })
    for (const entryPoint of listed.filter(hasOptions)) {
      const name = listed.length > 1 ? `${entryPoint}-${origin}` : origin
      const tls = router.tls ?? known[entryPoint]?.http?.tls
      byName.set(name, { ...router, origin, name, entryPoints: [entryPoint], tls })
    }
  }
  return [...byName.values()]
}
