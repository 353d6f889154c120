import { hash } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { type MiddlewareConfig, msOf, type Routes } from './configuration.ts'
import {
  addressTest,
  answer,
  goRegExp,
  type Handler,
  Mistake,
  named,
  ownName,
  type Request,
  refuse,
} from './exchange.ts'
import { Transport } from './transport.ts'

type Kinds = Required<Omit<MiddlewareConfig, 'chain'>>

/** Each puts a middleware of its kind before a handler, or throws a `Mistake`. */
const KINDS: { readonly [Kind in keyof Kinds]: (config: Kinds[Kind], next: Handler) => Handler } = {
  basicAuth({ users = [], realm = 'traefik', removeHeader }, next) {
    if (users.length === 0) refuse('basicAuth without users')
    if (users.some((user) => user.split(':').length !== 2)) throw new Mistake('a user cannot be read')
    if (users.some((user) => user.includes(':$'))) refuse('a hash of a password other than {SHA}')
    const hashes = new Map(users.map((user) => user.split(':') as [string, string]))
    return async (request) => {
      const { authorization = '', ...others } = request.headers
      const login = Buffer.from(/^basic (.*)/i.exec(authorization)?.[1] ?? '', 'base64').toString()
      const [, user, password = ''] = /^(.*?):(.*)$/s.exec(login) ?? []
      if (user === undefined || hashes.get(user) !== `{SHA}${hash('sha1', password, 'base64')}`)
        return answer(401, '401 Unauthorized\n', { 'www-authenticate': `Basic realm="${realm}"` })
      return await next(removeHeader ? { ...request, headers: others } : request)
    }
  },

  forwardAuth({ address = '' }, next) {
    const url = new URL(address)
    const transport = new Transport()
    return async (request) => {
      const { host: _, 'content-length': __, ...headers } = request.headers
      const verdict = await transport.send(url, {
        ...request,
        ...{ method: 'GET', path: url.pathname, query: url.search, body: Buffer.alloc(0) },
        headers: {
          ...headers,
          'x-forwarded-method': request.method,
          'x-forwarded-uri': request.path + request.query,
        },
      })
      if (verdict.isUnsent !== undefined) return answer(500, '')
      return verdict.status >= 200 && verdict.status < 300 ? await next(request) : verdict
    }
  },

  headers({ customRequestHeaders = {} }, next) {
    const custom = Object.entries(customRequestHeaders).map(([name, value]) => [name.toLowerCase(), value])
    return (request) => {
      const headers = { ...request.headers }
      for (const [name = '', value] of custom) {
        if (value === '') delete headers[name]
        else headers[name] = value
      }
      return next({ ...request, headers })
    }
  },

  ipAllowList({ sourceRange = [], rejectStatusCode = 403 }, next) {
    if (sourceRange.length === 0) throw new Mistake('sourceRange is empty')
    const isAllowed = addressTest(sourceRange)
    return async (request) => (isAllowed(request.client) ? await next(request) : answer(rejectStatusCode))
  },

  redirectRegex({ regex = '', replacement = '', permanent }, next) {
    const expression = goRegExp(regex)
    const target = (url: string): string =>
      url.replace(expression, replacement.replace(/\$\{(\d)}/g, '$$0$1'))
    return redirecting(target, permanent, next)
  },

  redirectScheme({ scheme, permanent }, next) {
    if (!scheme) throw new Mistake('there is no scheme')
    return redirecting((url) => url.replace(/^\w+(:\/\/[^:/]*)(:\d+)?/, `${scheme}$1`), permanent, next)
  },

  retry({ attempts = 0, initialInterval }, next) {
    if (attempts <= 0) throw new Mistake('there are no attempts')
    const firstMs = msOf(initialInterval, '0s')
    return async (request) => {
      for (let attempt = 1; ; attempt++) {
        const response = await next(request)
        if (!response.isUnsent || attempt === attempts || request.signal.aborted) return response
        // The pause doubles from the first to the last, and chance changes it by up to a half.
        await sleep(firstMs * 2 ** ((attempt - 1) / (attempts - 1)) * (0.5 + Math.random()))
      }
    }
  },

  stripPrefix({ prefixes = [] }, next) {
    return (request) => {
      const prefix = prefixes.find((each) => request.path.startsWith(each))
      if (prefix === undefined) return next(request)
      const path = request.path.slice(prefix.length).replace(/^\/?/, '/')
      return next({ ...request, path, headers: { ...request.headers, 'x-forwarded-prefix': prefix } })
    }
  },
}

/**
 * Puts the middlewares with these names before a handler.
 * @param chains the names of the chains that have led here
 * @throws Mistake
 */
export function withMiddlewares(
  routes: Routes,
  names: readonly string[] | undefined,
  last: Handler,
  chains: readonly string[] = [],
): Handler {
  return (names ?? []).reduceRight((next, name): Handler => {
    const config = named(routes.middlewares, name)
    const [kind, ...others] = Object.keys(config) as (keyof MiddlewareConfig)[]
    if (kind === undefined || others.length > 0) throw new Mistake(`"${name}" has not exactly one kind`)
    if (kind !== 'chain') return KINDS[kind](config[kind] ?? {}, next)
    if (chains.includes(ownName(name))) throw new Mistake(`the chain "${name}" contains itself`)
    return withMiddlewares(routes, config.chain?.middlewares, next, [...chains, ownName(name)])
  }, last)
}

function redirecting(
  target: (url: string) => string,
  isPermanent: boolean | undefined,
  next: Handler,
): Handler {
  return async (request: Request) => {
    const url = `${request.isTls ? 'https' : 'http'}://${request.headers.host}${request.path}${request.query}`
    const location = target(url)
    if (location === url) return await next(request)
    const [ofGet, ofOthers] = isPermanent ? [301, 308] : [302, 307]
    return answer(request.method === 'GET' ? ofGet : ofOthers, undefined, { location })
  }
}
