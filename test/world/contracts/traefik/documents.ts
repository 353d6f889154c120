/* The documents of the contract. Their servers answer with their port and with what they were asked. */

import { hash } from 'node:crypto'

export const PORTS = { a: 8100, b: 8101, failing: 8102, closed: 8103 }

/** Returns a load balancer for these ports. */
export function balancer(ports: readonly number[], more: object = {}): object {
  return { loadBalancer: { servers: ports.map((port) => ({ url: `http://127.0.0.1:${port}` })), ...more } }
}

/** Returns routers, of which each has its name as its host. They lead to the service `a` unless they name another. */
export function byHost(routers: Readonly<Record<string, object>>): object {
  return Object.fromEntries(
    Object.entries(routers).map(([name, more]) => [
      name,
      { rule: `Host(\`${name}\`)`, service: 'a', ...more },
    ]),
  )
}

/** Each is tried alone with all of `RULE_URLS`, above a router that takes everything. */
export const RULES = [
  'Host(`Shop.test`)',
  'Host(`shop.test.`)',
  'Host(`*.shop.test`)',
  'HostRegexp(`^www\\.`)',
  'HostRegexp("(?i)^SHOP\\\\.test$")',
  'Path(`/admin`)',
  'PathPrefix(`/admin`)',
  'PathPrefix(`/admin/`)',
  'PathPrefix(`/a b`)',
  'PathRegexp(`/users$`)',
  'Method(`get`) && ClientIP(`127.0.0.0/8`)',
  'Method(`POST`) || ClientIP(`192.0.2.1`)',
  'Header(`X-Team`, `red`) && HeaderRegexp(`x-team`, `^r`)',
  'Query(`q`, `1`)',
  'Query(`q`)',
  'QueryRegexp(`q`, `\\d`)',
  'Host(`www.shop.test`) || Host(`shop.test`) && Path(`/admin`)',
  '(Host(`www.shop.test`) || Host(`shop.test`)) && !PathPrefix(`/admin`)',
  '!(Host(`shop.test`) && !(Path(`/`) || Path(`/admin`)))',
  '!!host(`shop.test`,) && PATHPREFIX("/") && Pathprefix(`/`)',
  // Traefik refuses the following ones.
  'pathPrefix(`/`)',
  'Host(`shop.test`, `other.test`)',
  "Host('shop.test')",
  'Host(shop)',
  'Host(`shop.test`',
  'Host(`shop.test`))',
  'Host(`shop.test`) &&',
  'Host(`shop.test`) & Path(`/`)',
  'Host(`shop.test`) Path(`/`)',
  'Host(`shop.test`) || Host(``)',
  'Host(`shop.test`) || Host(`bücher.test`)',
  'Host(`shop.test`) || PathPrefix(`admin`)',
  'Host(`shop.test`) || PathRegexp(`(`)',
  'Host(`shop.test`) || HostRegexp("\\.")',
  'Host(`shop.test`) || ClientIP(`office`)',
  'Host(`shop.test`) || Headers(`a`, `b`)',
  'HostSNI(`shop.test`)',
  '',
]

export const RULE_URLS = [
  ...['shop.test', 'shop.test.', 'shop.test:80', 'www.shop.test', 'a.b.shop.test'].map(
    (host) => `http://${host}/`,
  ),
  ...'admin admin/ administrator admin/users Admin %61dmin admin%2Fusers /admin a%20b ?q=1 ?q'
    .split(' ')
    .map((path) => `http://shop.test/${path}`),
]

const GUARDS = {
  password: { basicAuth: { users: [`ann:{SHA}${hash('sha1', 'sesame', 'base64')}`, 'bob:plain'] } },
  realm: {
    basicAuth: {
      users: [`ann:{SHA}${hash('sha1', 'sesame', 'base64')}`],
      realm: 'Staff',
      removeHeader: true,
    },
  },
  'bad-user': { basicAuth: { users: ['ann'] } },
  near: { ipAllowList: { sourceRange: ['::1', '127.0.0.1'] } },
  far: { ipAllowList: { sourceRange: ['192.0.2.0/24'] } },
  closed: { ipAllowList: { sourceRange: ['255.255.255.255/32'], rejectStatusCode: 503 } },
  'bad-range': { ipAllowList: { sourceRange: ['10.0.0.0/33'] } },
  chain: { chain: { middlewares: ['near', 'password@http', 'far'] } },
  'broken-chain': { chain: { middlewares: ['near', 'gone'] } },
  circle: { chain: { middlewares: ['circle'] } },
  'two-kinds': { ipAllowList: { sourceRange: ['127.0.0.1'] }, retry: { attempts: 2 } },
  login: { forwardAuth: { address: `http://127.0.0.1:${PORTS.b}/login` } },
  'refusing-login': { forwardAuth: { address: `http://127.0.0.1:${PORTS.failing}/login` } },
  'absent-login': { forwardAuth: { address: `http://127.0.0.1:${PORTS.closed}/` } },
  secure: { redirectScheme: { scheme: 'https', permanent: true } },
  moved: { redirectRegex: { regex: '^http://moved/(.*)', replacement: `http://new/$\{1}1` } },
  marked: { headers: { customRequestHeaders: { 'X-Team': 'blue', Authorization: '' } } },
  stripped: { stripPrefix: { prefixes: ['/api'] } },
}

/** One router for each middleware, and some whose middleware or service is missing. */
export const WITH_MIDDLEWARES = {
  routers: byHost({
    ...Object.fromEntries(Object.keys(GUARDS).map((name) => [name, { middlewares: [name] }])),
    'no-middleware': { middlewares: ['gone'] },
    'of-file': { middlewares: ['near@file'] },
    'no-service': { service: 'gone' },
    'of-service': { service: 'guarded' },
    'only-tls': { tls: {} },
    'only-web': { entryPoints: ['web'] },
    'only-websecure': { entryPoints: ['websecure', 'gone'] },
    'no-entry-point': { entryPoints: ['gone'] },
  }),
  middlewares: GUARDS,
  services: { a: balancer([PORTS.a]), guarded: { ...balancer([PORTS.a]), middlewares: ['far'] } },
}

const CHECKED = { healthCheck: { path: '/health', interval: '100ms', timeout: '1s' } }
const SERVICES = {
  a: balancer([PORTS.a]),
  b: balancer([PORTS.b], { passHostHeader: false }),
  both: balancer([PORTS.a, PORTS.b]),
  uneven: {
    loadBalancer: {
      servers: [3, 1, 0].map((weight, at) => ({ url: `http://127.0.0.1:${PORTS.a + at}`, weight })),
    },
  },
  empty: balancer([]),
  failing: balancer([PORTS.failing]),
  half: balancer([PORTS.a, PORTS.closed], { serversTransport: 'quick' }),
  'no-transport': balancer([PORTS.a], { serversTransport: 'gone' }),
  canary: {
    weighted: {
      services: [
        { name: 'a', weight: 75 },
        { name: 'b@http', weight: 25 },
      ],
    },
  },
  'no-part': { weighted: { services: [{ name: 'a' }, { name: 'gone' }] } },
  resent: { failover: { service: 'failing', fallback: 'a', errors: { status: ['404', '500-599'] } } },
  unwatched: { failover: { service: 'a', fallback: 'b' } },
  sick: balancer([PORTS.failing], CHECKED),
  watched: balancer([PORTS.b, PORTS.closed], CHECKED),
  standby: { failover: { service: 'sick', fallback: 'watched', healthCheck: {} } },
  spared: { weighted: { services: [{ name: 'sick' }, { name: 'standby' }], healthCheck: {} } },
}

/** One router for each service, and some with the product's retries. */
export const WITH_SERVICES = {
  routers: byHost({
    ...Object.fromEntries(Object.keys(SERVICES).map((service) => [service, { service }])),
    'half-retried': { service: 'half', middlewares: ['retries'], entryPoints: ['web'] },
    'failing-retried': { service: 'failing', middlewares: ['retries'] },
  }),
  middlewares: { retries: { retry: { attempts: 10, initialInterval: '10ms' } } },
  services: SERVICES,
  serversTransports: {
    quick: {
      maxIdleConnsPerHost: 200,
      forwardingTimeouts: { dialTimeout: '400ms', idleConnTimeout: '500ms' },
    },
  },
}
