/* The middlewares that `kept-guards.ts` adds to a router. */

import { objectAt, sameJson, textsOf } from '../syntax/json.ts'
import { ownName } from '../syntax/references.ts'
import type { GuardedRoute } from './guarded-route.ts'
import { type GuardedPiece, guardedPieces, type ProjectRouter } from './kept-guards.ts'
import type { Middlewares } from './middlewares.ts'
import { CLOSED, type LoginFacts, type MiddlewareStep, mayGuard } from './steps.ts'

/** A router, or a part of one, with the guards that are added to it. */
export interface KeptPiece extends GuardedPiece {
  readonly added: readonly MiddlewareStep[]
}

/** Returns what replaces the routers that would serve a guarded route of their project without its guards. */
export function keptPieces(facts: LoginFacts, middlewares: Middlewares): readonly KeptPiece[] {
  const lacking = (router: ProjectRouter, route: GuardedRoute) =>
    lackingSteps(router, route, middlewares, facts)
  const pieces = guardedPieces(
    facts.document.parts,
    facts.kept ?? new Map(),
    (...pair) => lacking(...pair).length > 0,
  )
  return pieces.map((piece) => {
    // The route of a name tells a user more than that of its whole service.
    const routes = piece.routes.toSorted((a, b) => Number(!a.rule) - Number(!b.rule))
    const all = routes.flatMap((route) => lacking(piece.router, route))
    return {
      ...piece,
      added: all.filter((step, at) => all.findIndex((each) => isSameStep(each, step)) === at),
    }
  })
}

/** Returns the guards of a route that the requests of a router do not pass yet. A guard that cannot be had closes the route. */
function lackingSteps(
  router: ProjectRouter,
  route: GuardedRoute,
  middlewares: Middlewares,
  facts: LoginFacts,
): readonly MiddlewareStep[] {
  const { project, section, named, value, from } = router
  const closed = (written: string, fault: string): MiddlewareStep => ({
    ...{ written, name: CLOSED, fault },
    keptFor: route.name,
  })
  if ((section === 'tcp') !== (route.tcp !== undefined))
    return route.middlewares.map((each) => closed(each, `cannot guard a router for ${section.toUpperCase()}`))
  const undefinedNames = facts.kept?.get(project)?.undefinedNames ?? []
  const isOwn = (name: string): boolean => route.own?.includes(name) === true && !facts.cluster.has(name)
  const notDefined = (name: string) => closed(name, 'is not defined by the version that runs')
  if (section === 'tcp')
    return route.middlewares.flatMap((written): MiddlewareStep | [] => {
      const name = ownName(written)
      const defined = facts.document.objects.get('tcp.middlewares')?.get(name)?.value
      // Another project may have a middleware of the same name.
      const own = from.declared.find(({ key }) => key === `tcp.middlewares.${name}`)?.value
      if (named.includes(name)) return []
      if (defined === undefined && name.includes('@')) return { written, name, keptFor: route.name }
      if (defined === undefined || (route.own?.includes(name) && !sameJson(own ?? '', defined)))
        return notDefined(written)
      return { written, name, value: defined, keptFor: route.name }
    })
  const service = facts.document.objects.get('http.services')?.get(String(value.service))?.value
  const passed = [...textsOf(value.middlewares), ...textsOf(objectAt(service).middlewares)].flatMap((each) =>
    middlewares.of(each, project),
  )
  return route.middlewares.flatMap((written) => {
    const name = ownName(written)
    if (isOwn(name) && undefinedNames.includes(name)) return notDefined(written)
    const isDefined = facts.cluster.has(name) || facts.document.objects.get('http.middlewares')?.get(name)
    const guards = middlewares.of(isDefined ? name : written, project).filter(mayGuard)
    if (isOwn(name) && guards.length === 0) return notDefined(written)
    if (named.includes(name) || (!isDefined && route.unknown?.includes(written))) return []
    return guards
      .filter((step) => !passed.some((each) => isSameStep(each, step)))
      .map((step) => ({ ...step, keptFor: route.name }))
  })
}

/** Tells whether two steps do the same, although labels may spell their names differently. */
export function isSameStep(a: MiddlewareStep, b: MiddlewareStep): boolean {
  return a.name === b.name && (a.name !== CLOSED || ownName(a.written) === ownName(b.written))
}
