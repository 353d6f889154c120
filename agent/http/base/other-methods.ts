import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import { HttpError } from './errors.ts'

const METHODS: readonly string[] = ['GET', 'PUT', 'DELETE', 'POST', 'PATCH', 'HEAD', 'OPTIONS']

interface Path {
  readonly url: string
  readonly segments: readonly string[]
  readonly methods: ReadonlySet<string>
}

/**
 * Answers 405 with `Allow` when a path is known and its method is not, before the body is read. It looks at the requests that
 * match no route, because a route for each missing method would take a tenth of the agent's start.
 * @param methodsByUrl the methods of each pattern, in which `:name` is one segment and a last segment `*` is all the rest
 */
export function refuseOtherMethods(
  app: FastifyInstance,
  methodsByUrl: ReadonlyMap<string, ReadonlySet<string>>,
): void {
  // Letters sort after `:`, and that after `*`. So the most specific pattern comes first, as in the router.
  const paths = [...methodsByUrl]
    .map(([url, methods]): Path => ({ url, segments: url.split('/'), methods }))
    .sort((a, b) => (a.url < b.url ? 1 : -1))
  const patterns = paths.filter(({ url }) => /[:*]/.test(url))
  for (const path of paths) shield(app, path, patterns)
  app.addHook('onRequest', (request, reply, done) => {
    if (!request.is404 || !METHODS.includes(request.method)) return done()
    // The router has refused what cannot be decoded.
    const segments = decodeURI(request.url.split(/[?#]/, 1)[0] ?? '').split('/')
    const path = paths.find((each) => matches(each, segments))
    if (path === undefined || path.methods.has(request.method)) done()
    else refuse(request, reply, path)
  })
}

/** Adds a route for those missing methods of a path that a wider pattern would take. */
function shield(app: FastifyInstance, path: Path, patterns: readonly Path[]): void {
  const wider = patterns.filter((other) => other.url < path.url && matches(other, path.segments))
  const method = METHODS.filter(
    (name) => !path.methods.has(name) && wider.some(({ methods }) => methods.has(name)),
  )
  if (method.length === 0) return
  const handler = async (request: FastifyRequest, reply: FastifyReply) => refuse(request, reply, path)
  app.route({
    method,
    url: path.url,
    config: { permission: 'public' },
    schema: { hide: true },
    onRequest: handler,
    handler,
  })
}

function matches({ segments: pattern }: Path, segments: readonly string[]): boolean {
  const fits = pattern.at(-1) === '*' ? segments.length >= pattern.length : segments.length === pattern.length
  return fits && pattern.every((part, i) => part === segments[i] || part === '*' || part.startsWith(':'))
}

/** @throws HttpError 405 for all but OPTIONS. */
function refuse(request: FastifyRequest, reply: FastifyReply, { methods }: Path): FastifyReply {
  reply.header('allow', ['OPTIONS', ...METHODS.filter((method) => methods.has(method))].join())
  if (request.method === 'OPTIONS') return reply.code(200).send()
  throw new HttpError('HTTP_METHOD_NOT_ALLOWED', 405, `method ${request.method} not allowed`)
}
