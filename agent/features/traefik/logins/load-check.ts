/*
 * Only Traefik knows whether it can load a plugin, or a middleware that needs a file. It disables each router that has such a middleware.
 * So its entry point `traefik` gets two routers for one path: the first has the middleware, and the second answers only if the first is disabled.
 */
import { hash } from 'node:crypto'
import type { Protection } from '../../../../providers/traefik/logins/protect.ts'
import { CLOSED, CLOSING, type MiddlewareStep } from '../../../../providers/traefik/logins/steps.ts'
import { canonicalJson, newObject } from '../../../../providers/traefik/syntax/json.ts'
import type { Additions } from '../../../../providers/traefik/view/additions.ts'
import { markerAnswers, markerRouter } from '../applied-route.ts'

const CHECKED_MAX = 64

/** Returns the routers that show which middlewares a Traefik cannot load; null if none is in doubt. */
export function loadCheckRoutes(protection: Protection): Additions['routes'] {
  const checks = checksOf(protection)
  if (checks.length === 0) return null
  const routers = newObject()
  for (const [id, [step]] of checks) {
    const router = markerRouter(pathOf(id))
    // The request is refused before the middleware, which therefore never runs.
    routers[`constellation.loaded.${id}`] = {
      ...router,
      priority: 2,
      middlewares: [CLOSED, String(step?.name)],
    }
    routers[`constellation.unloaded.${id}`] = { ...router, priority: 1 }
  }
  return { tag: checks.map(([id]) => id).join(), value: { routers, middlewares: { [CLOSED]: CLOSING } } }
}

/** Asks the Traefik at a loopback port which steps it cannot load. One that does not answer yields none. Never rejects. */
export async function unloadedSteps(
  protection: Protection,
  port: number,
): Promise<readonly MiddlewareStep[]> {
  const asked = checksOf(protection).map(async ([id, steps]) =>
    (await markerAnswers(port, pathOf(id))) ? steps : [],
  )
  return (await Promise.all(asked)).flat()
}

/** The id covers the definition, so that a Traefik that still has the former one says nothing about the new one. */
function checksOf({
  users,
}: Protection): readonly (readonly [id: string, steps: readonly MiddlewareStep[]])[] {
  const uncertain = new Set(users.flatMap(({ steps }) => steps.filter(({ isUncertain }) => isUncertain)))
  const byId = Map.groupBy(uncertain, ({ name, value = {} }) =>
    hash('sha256', `${name} ${canonicalJson(value)}`).slice(0, 8),
  )
  return [...byId].slice(0, CHECKED_MAX)
}

function pathOf(id: string): string {
  return `/constellation/unloaded/${id}`
}
