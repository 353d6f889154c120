import type { Logger } from 'pino'
import type { OwnRoutes } from '../../http/collaborators.ts'

/** After a stall of this process a poll may be waiting to be read. So a second look must agree. */
const CONFIRM_MS = 400
/**
 * How long a holder keeps its address with old routes. When all Traefiks are refused, as after `access enable`, each finds out
 * with its next poll. The address must not run after those that have not yet.
 */
const OLD_ROUTES_MS = 10_000

type Problem = Exclude<OwnRoutes, { state: 'current' }>

interface RoutesCheckCollaborators {
  /** Null on a host whose proxy does not poll this agent, which passes. */
  readonly routes: () => OwnRoutes | null
  /** Monotonic milliseconds. */
  readonly now: () => number
  readonly log: Logger
}

/** Whether the Traefik of this host has current routes. Its port is open without any, and then every visitor gets 404. */
export class RoutesCheck {
  readonly #with: RoutesCheckCollaborators
  #problem: Problem | null = null
  /** Since when the routes have not been current. The first result counts at once. */
  #since: number | null = Number.NEGATIVE_INFINITY
  /** A Traefik that was down has lost its old routes, which its refused polls do not show. */
  #wasDown = false

  constructor(collaborators: RoutesCheckCollaborators) {
    this.#with = collaborators
  }

  get problem(): Problem | null {
    return this.#problem
  }

  /** `isHolder`: visitors arrive at this host now. `isDown`: its ingress health check fails. */
  check({ isHolder, isDown }: { readonly isHolder: boolean; readonly isDown: boolean }): void {
    const { now, log } = this.#with
    const routes = this.#with.routes()
    if (routes === null || routes.state === 'current') {
      if (this.#problem !== null) log.info('the routes of Traefik no longer keep visitors from this node')
      this.#problem = null
      this.#since = null
      this.#wasDown = false
      return
    }
    this.#since ??= now()
    this.#wasDown ||= isDown
    const state = this.#wasDown ? 'none' : routes.state
    const patienceMs = isHolder && state === 'old' ? OLD_ROUTES_MS : CONFIRM_MS
    if (this.#problem === null && now() - this.#since < patienceMs) return
    if (this.#problem === null)
      log.warn({ reason: routes.why }, 'the Traefik of this node has no current routes')
    this.#problem = { state, why: `Traefik has no current routes: ${routes.why}` }
  }
}
