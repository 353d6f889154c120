import type { FastifyInstance, FastifyRequest } from 'fastify'
import type { Caller, Callers } from '../../access/caller.ts'
import { HttpError } from './errors.ts'
import { firstParam } from './query.ts'

/** Everything that a route can require. `public` requires nothing. */
export const PERMISSIONS = [
  'public',
  'key:read',
  'key:write',
  'session:read',
  'session:write',
  'agent:read',
  'agent:write',
  'node:read',
  'node:write',
  'service:read',
  'service:write',
  'event:read',
  'event:write',
  'operator:read',
  'operator:write',
  'keyring:read',
  'keyring:write',
  'acl:read',
  'acl:write',
] as const

/** What a client must be allowed to do to use a route. */
export type Permission = (typeof PERMISSIONS)[number]

declare module 'fastify' {
  interface FastifyInstance {
    readonly access: Callers
  }
  interface FastifyContextConfig {
    /** Enforced before the body is read. Every route has one. */
    permission?: Permission
    /**
     * For a route whose permission depends on its body. A request gets in with `permission` or any of these. The handler then calls
     * `demand` for those that the body needs.
     */
    permissionsByBody?: readonly Permission[]
    /** What the API description calls the part of the path that `*` stands for. */
    wildcard?: string
    /** Whether the route supports `?filter=`. */
    filters?: boolean
    /** Whether the handler reads the body itself. */
    streamsBody?: boolean
  }
}

/** What the policy gets to know about a request. */
export interface AccessRequest {
  readonly permission: Permission
  /** The secret that the client sent, or null. Never log it. */
  readonly token: string | null
  readonly method: string
  /** Path as sent, without the query. */
  readonly path: string
}

/** The policy: decides whether a request is allowed. */
export interface Authorizer {
  authorize(request: AccessRequest): boolean | Promise<boolean>
}

/**
 * Enforces the permission of every route, in this one place. Call it before the first route is added. Without a policy
 * everything is allowed.
 * @throws Error from `app.route` for a route that names no permission.
 */
export function enforcePermissions(app: FastifyInstance, authorizer: Authorizer | undefined): void {
  app.addHook('onRoute', (route) => {
    const permission = route.config?.permission
    if (permission === undefined || !PERMISSIONS.includes(permission)) {
      throw new Error(`route ${String(route.method)} ${route.url} declares no permission`)
    }
  })
  if (authorizer === undefined) return
  app.addHook('onRequest', async (request) => {
    const { permission, permissionsByBody = [] } = request.routeOptions.config
    // Only an unknown path has no permission.
    if (permission === undefined || permission === 'public') return
    for (const one of [permission, ...permissionsByBody]) {
      if (await isAllowed(authorizer, request, one)) return
    }
    throw denied()
  })
}

/** Checks the permissions that a body needs, on a route with `permissionsByBody`. @throws HttpError 403 unless all are allowed */
export async function demand(
  authorizer: Authorizer | undefined,
  request: FastifyRequest,
  permissions: Iterable<Permission>,
): Promise<void> {
  for (const permission of new Set(permissions)) {
    if (!(await isAllowed(authorizer, request, permission))) throw denied()
  }
}

/** Whether the policy allows a request what needs this permission. Without a policy everything is allowed. */
export async function isAllowed(
  authorizer: Authorizer | undefined,
  request: FastifyRequest,
  permission: Permission,
): Promise<boolean> {
  if (authorizer === undefined) return true
  const path = request.originalUrl.split('?', 1)[0] ?? ''
  return authorizer.authorize({ permission, token: tokenOf(request), method: request.method, path })
}

/** Who sent a request, with the rights of this moment. */
export function callerOf(request: FastifyRequest): Caller {
  return request.server.access.identify(tokenOf(request), request.raw.socket)
}

function denied(): HttpError {
  return new HttpError('HTTP_FORBIDDEN', 403, 'Permission denied')
}

/** The token of a request: `?token=`, then `X-Consul-Token`, then `Authorization: Bearer`; null for none. */
function tokenOf(request: FastifyRequest): string | null {
  const header = request.headers['x-consul-token']
  const bearer = /^bearer\s+(\S+)\s*$/i.exec(request.headers.authorization ?? '')?.[1]
  const candidates = [firstParam(request.query, 'token'), Array.isArray(header) ? header[0] : header, bearer]
  return candidates.find((candidate) => candidate !== undefined && candidate !== '') ?? null
}
