import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import type { TSchema } from 'typebox'
import { dialectOf } from './base/dialect.ts'
import { refuseOtherMethods } from './base/other-methods.ts'
import type { RouteAccess } from './base/permissions.ts'

/** An answer in the API description: with a JSON body, with a body of another type, or with none. */
export type ResponseSpec =
  | { readonly description: string; readonly json: TSchema }
  | {
      readonly description: string
      readonly media:
        | 'text/plain'
        | 'text/html'
        | 'text/event-stream'
        | 'application/gzip'
        | 'application/octet-stream'
    }
  | { readonly description: string }

/** One route: its description, the permission it requires, and its handler. */
export interface RouteSpec extends RouteAccess {
  readonly method: 'GET' | 'PUT' | 'DELETE' | readonly ('GET' | 'PUT' | 'POST' | 'DELETE')[]
  /** It may end in `*`, which stands for the rest of the path, slashes included. */
  readonly url: string
  readonly tag: string
  readonly summary: string
  /** Name of what `*` stands for. */
  readonly wildcard?: string
  readonly query?: TSchema
  readonly body?: TSchema
  readonly responses: Readonly<Record<number, ResponseSpec>>
  /** Bytes. Default 64 KiB. */
  readonly bodyLimit?: number
  /** The handler reads the body with `streamBody`, and bounds the memory for it. */
  readonly streamsBody?: boolean
  readonly handler: (request: FastifyRequest, reply: FastifyReply) => unknown
}

/** Where routes are added. */
export interface Routes {
  add(spec: RouteSpec): void
}

const DEFAULT_BODY_LIMIT_BYTES = 64 * 1024

/**
 * Adds routes to the server. `close` then makes every other method of their paths answer 405 with `Allow`.
 * HEAD is refused below /v1, as Consul does. Elsewhere it answers as GET does, without the body.
 */
export class RouteTable implements Routes {
  readonly #app: FastifyInstance
  readonly #methods = new Map<string, Set<string>>()

  constructor(app: FastifyInstance) {
    this.#app = app
  }

  /** @throws Error if the method of the path is taken or the permission is missing. */
  add(spec: RouteSpec): void {
    const methods = typeof spec.method === 'string' ? [spec.method] : [...spec.method]
    const consul = dialectOf(spec.url) === 'consul'
    const known = this.#methods.get(spec.url) ?? new Set()
    this.#methods.set(spec.url, known)
    for (const method of methods) known.add(method)
    if (!consul && known.has('GET')) known.add('HEAD')
    this.#app.route({
      method: methods,
      url: spec.url,
      config: {
        permission: spec.permission,
        resource: spec.resource,
        permissionsByBody: spec.permissionsByBody,
        orPermission: spec.orPermission,
        andPermissions: spec.andPermissions,
        rules: spec.rules,
        streamsBody: spec.streamsBody === true,
        filters:
          spec.query !== undefined && 'filter' in ((spec.query as { properties?: object }).properties ?? {}),
        ...(spec.wildcard === undefined ? {} : { wildcard: spec.wildcard }),
      },
      exposeHeadRoute: !consul && methods.includes('GET'),
      bodyLimit: spec.bodyLimit ?? DEFAULT_BODY_LIMIT_BYTES,
      schema: {
        summary: spec.summary,
        tags: [spec.tag],
        ...(spec.query === undefined ? {} : { querystring: spec.query }),
        ...(spec.body === undefined ? {} : { body: spec.body }),
        response: describeResponses(spec.responses),
      },
      // Consul reads parameters and bodies leniently (names in any case, unknown fields ignored). So below /v1 the schemas only
      // describe them, and the handlers validate.
      ...(consul ? { validatorCompiler: () => () => true } : {}),
      handler: spec.handler,
    })
  }

  /** Adds the answers for the methods that no route took. */
  close(): void {
    refuseOtherMethods(this.#app, this.#methods)
  }
}

function describeResponses(responses: RouteSpec['responses']): Record<string, unknown> {
  return Object.fromEntries(
    Object.entries(responses).map(([status, spec]) => {
      if ('json' in spec) {
        return [
          status,
          { description: spec.description, content: { 'application/json': { schema: spec.json } } },
        ]
      }
      if ('media' in spec) {
        const schema = {
          type: 'string',
          ...(spec.media.startsWith('text/') ? {} : { contentEncoding: 'binary' }),
        }
        return [status, { description: spec.description, content: { [spec.media]: { schema } } }]
      }
      return [status, { description: spec.description, type: 'null' }]
    }),
  )
}
