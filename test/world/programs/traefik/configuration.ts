/* The fields of Traefik's two configurations that the fake implements. Each is given by an example, which is also its type. */

import { parse } from 'yaml'
import { parseGoDuration } from '../../../../runtime/duration.ts'
import { isObject } from '../../../../runtime/json.ts'
import { refuse } from './exchange.ts'

/** The key `*` stands for any name, and every other field may be missing. */
type Like<Example> = Example extends readonly (infer Item)[]
  ? readonly Like<Item>[]
  : Example extends { '*': infer Named }
    ? Readonly<Record<string, Like<Named>>>
    : Example extends object
      ? { readonly [Field in keyof Example]?: Like<Example[Field]> }
      : Example

const TEXTS = { '*': '' }

/** Of these, `global`, `respondingTimeouts` and all that concerns the access log are accepted and have no effect. */
const STATIC = {
  global: { checkNewVersion: false, sendAnonymousUsage: false },
  entryPoints: {
    '*': {
      address: '',
      http: { tls: {} },
      observability: { accessLogs: false },
      transport: {
        lifeCycle: { requestAcceptGraceTimeout: '', graceTimeOut: '' },
        respondingTimeouts: { readTimeout: '', idleTimeout: '' },
      },
    },
  },
  ping: { entryPoint: '' },
  metrics: { prometheus: { entryPoint: '', addRoutersLabels: false, buckets: [0] } },
  providers: {
    providersThrottleDuration: '',
    http: { endpoint: '', pollInterval: '', pollTimeout: '', headers: TEXTS },
  },
  experimental: { otlpLogs: false },
  accessLog: {
    format: '',
    fields: { defaultMode: '', names: TEXTS },
    otlp: { http: { endpoint: '', headers: TEXTS } },
  },
}

const ROUTER = {
  rule: '',
  ruleSyntax: '',
  priority: 0,
  entryPoints: [''],
  parentRefs: [''],
  middlewares: [''],
  service: '',
  tls: { options: '' },
  observability: { accessLogs: false },
}

const MIDDLEWARE = {
  basicAuth: { users: [''], realm: '', removeHeader: false },
  chain: { middlewares: [''] },
  forwardAuth: { address: '' },
  headers: { customRequestHeaders: TEXTS },
  ipAllowList: { sourceRange: [''], rejectStatusCode: 0 },
  redirectRegex: { regex: '', replacement: '', permanent: false },
  redirectScheme: { scheme: '', permanent: false },
  retry: { attempts: 0, initialInterval: '' },
  stripPrefix: { prefixes: [''] },
}

const SERVICE = {
  loadBalancer: {
    servers: [{ url: '', weight: 0 }],
    passHostHeader: false,
    serversTransport: '',
    healthCheck: { path: '', interval: '', timeout: '' },
  },
  weighted: { services: [{ name: '', weight: 0 }], healthCheck: {} },
  failover: { service: '', fallback: '', healthCheck: {}, errors: { status: [''] } },
  middlewares: [''],
}

const TRANSPORT = { maxIdleConnsPerHost: 0, forwardingTimeouts: { dialTimeout: '', idleConnTimeout: '' } }

const HTTP = {
  routers: { '*': ROUTER },
  middlewares: { '*': MIDDLEWARE },
  services: { '*': SERVICE },
  serversTransports: { '*': TRANSPORT },
}

/** The content of traefik.yml. */
export type StaticConfig = Like<typeof STATIC>
/** The section `http` of a polled document. */
export type Routes = Like<typeof HTTP>
export type RouterConfig = Like<typeof ROUTER>
export type MiddlewareConfig = Like<typeof MIDDLEWARE>
export type ServiceConfig = Like<typeof SERVICE>
export type TransportConfig = Like<typeof TRANSPORT>

/** Reads traefik.yml. */
export function parseStatic(text: string): StaticConfig {
  const config = parse(text)
  check(config, STATIC, 'traefik.yml')
  return config
}

/** Reads a polled document. @throws SyntaxError */
export function parseRoutes(text: string): Routes {
  const document = JSON.parse(text)
  check(document, { http: HTTP }, 'document')
  return document.http ?? {}
}

/** Returns the milliseconds of a duration, or of Traefik's default for it. */
export function msOf(duration: string | undefined, fallback: string): number {
  return parseGoDuration(duration ?? fallback)
}

function check(value: unknown, example: unknown, path: string): void {
  if (Array.isArray(example) && Array.isArray(value)) for (const item of value) check(item, example[0], path)
  else if (isObject(example) && isObject(value)) {
    // Traefik rejects the whole document for that.
    if ('*' in example && Object.keys(value).length === 0) refuse(`the empty ${path}`)
    for (const [key, field] of Object.entries(value))
      check(field, example['*'] ?? example[key], `${path}.${key}`)
  } else if (typeof example === 'object' || typeof value !== typeof example)
    refuse(`${path} = ${JSON.stringify(value)}`)
}
