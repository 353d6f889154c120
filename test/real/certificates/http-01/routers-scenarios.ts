import { once } from 'node:events'
import { createServer } from 'node:http'
import { createServer as createTlsServer } from 'node:https'
import { type AddressInfo, connect, createServer as createTcpServer, type Server } from 'node:net'
import { text } from 'node:stream/consumers'
import t, { type Test } from 'tap'
import { traefikLocationOf } from '../../../../agent/features/certificates/http-01/traefik-location.ts'
import { ChallengeListeners } from '../../../../providers/certificates/http-01/listeners.ts'
import { probeTraefik } from '../../../../providers/certificates/http-01/probe.ts'
import { challengeObjects, templatesFor } from '../../../../providers/certificates/http-01/routers.ts'
import type { JsonObject } from '../../../../providers/traefik/syntax/json.ts'
import { isOlder } from '../../../../providers/traefik/syntax/schema-node.ts'
import { bodyWith } from '../../../../providers/traefik/view/additions.ts'
import { makeCa } from '../../../providers/certificates/test-ca.ts'
import { until } from '../../../until.ts'
import { HOST_ADDRESS } from '../../docker/own-namespace.ts'
import { RELEASE } from '../../traefik-release.ts'
import { startCa } from './ca.ts'
import {
  BYPASS,
  REDIRECT,
  SNI_STRICT,
  startTraefik,
  type TraefikSpec,
  visit,
  whileVisiting,
} from './traefik.ts'

t.setTimeout(300_000)

const NAME = 'shop.example.test'
const RULE = `Host(\`${NAME}\`)`
const MARK_PORT = 8000
/** Nothing listens there. */
const NO_CA = { directoryUrl: 'https://127.0.0.1:1/dir' }

async function listen(server: Server, port = 0): Promise<string> {
  await once(server.listen(port, '127.0.0.1').unref(), 'listening')
  return `127.0.0.1:${(server.address() as AddressInfo).port}`
}

const { chain: cert, key } = makeCa().issue([NAME])
const app = await listen(createServer((_, response) => response.end('app')))
const behind = await listen(createTlsServer({ cert, key }, (_, response) => response.end('passed through')))
const greeter = await listen(createTcpServer((socket) => socket.end('220 hello')))

interface Site extends TraefikSpec {
  /** The routers of the document. Default: one for the name, with TLS. */
  readonly http?: JsonObject
  readonly tcp?: JsonObject
  readonly listenerUrl?: string
}

/** A Traefik whose document gets the routers of challenges as an agent adds them. */
async function site(t: Test, spec: Site) {
  const listeners = new ChallengeListeners({
    answerTo: (token) => `${token}.key`,
    port: () => 0,
    now: () => 0,
  })
  listeners.open()
  const url = await until(() => listeners.urlAt('127.0.0.1'))
  const document: JsonObject = {
    http: {
      routers: spec.http ?? { shop: { rule: RULE, service: 'app', tls: {}, entryPoints: ['websecure'] } },
      services: { app: { loadBalancer: { servers: [{ url: `http://${app}` }] } } },
      middlewares: {
        secure: { redirectScheme: { scheme: 'https' } },
        lan: { ipAllowList: { sourceRange: ['192.0.2.0/24'] } },
      },
    },
    tcp: {
      ...(spec.tcp && { routers: spec.tcp }),
      services: {
        behind: { loadBalancer: { servers: [{ address: behind }] } },
        greeter: { loadBalancer: { servers: [{ address: greeter }] } },
      },
    },
  }
  let [body, count] = ['{}', 0]
  const provider = createServer((_, response) => response.end(body))
  t.teardown(() => {
    listeners.close()
    provider.close().closeAllConnections()
  })
  const flags = [`--entryPoints.mark.address=127.0.0.1:${MARK_PORT}`, ...(spec.flags ?? [])]
  const { log } = await startTraefik(t, `http://${await listen(provider)}`, { ...spec, flags })
  /** Resolves when Traefik has routers for just these tokens. */
  const open = async (...tokens: string[]) => {
    const value = challengeObjects(
      tokens,
      templatesFor(Object.values(document.http?.routers ?? {})),
      spec.listenerUrl ?? url,
    )
    const routes = tokens.length === 0 ? null : { tag: '', value }
    const next = JSON.parse(
      String(bodyWith(Buffer.from(JSON.stringify(document)), { routes, certificates: null })),
    )
    const host = `document-${++count}`
    next.http.routers.mark = { rule: `Host(\`${host}\`)`, service: 'noop@internal', entryPoints: ['mark'] }
    body = JSON.stringify(next)
    await until(async () => (await visit(`http://${host}`, { port: MARK_PORT })).startsWith('418'), {
      why: log,
    })
  }
  const look = (token: string, urls: readonly string[] | null = null) =>
    probeTraefik(
      traefikLocationOf('127.0.0.1', urls),
      [{ name: NAME, token, keyAuthorization: `${token}.key` }],
      AbortSignal.timeout(20_000),
    )
  return { open, look, log }
}

const passthrough = (rule: string) => ({
  through: { rule, service: 'behind', entryPoints: ['websecure'], tls: { passthrough: true } },
})
const MUTUAL = { tls: { options: { mutual: { clientAuth: { clientAuthType: 'RequireAnyClientCert' } } } } }
const MODERN = { tls: { options: { mutual: { minVersion: 'VersionTLS13' } } } }
const mutual = { shop: { rule: RULE, service: 'app', tls: { options: 'mutual@file' } } }
const fault = (code: string, seen: RegExp) => ({ code: `challenge-${code}`, seen })

const SET_UPS: readonly (readonly [string, Site, string | object])[] = [
  [
    'a router with a high priority that redirects',
    {
      http: {
        all: {
          rule: 'PathPrefix(`/`)',
          entryPoints: ['web'],
          priority: 9_999_999_999,
          middlewares: ['secure'],
          service: 'app',
        },
      },
      file: SNI_STRICT,
    },
    'served',
  ],
  ['a redirection, and no router with TLS in the document', { flags: REDIRECT, http: {} }, 'served'],
  [
    'a redirection with a low priority, and sniStrict',
    { flags: [...REDIRECT, '--entryPoints.web.http.redirections.entryPoint.priority=100'], file: SNI_STRICT },
    'served',
  ],
  [
    'entry points on one address of the host',
    { flags: [`--entryPoints.web.address=${HOST_ADDRESS}:80`] },
    'served',
  ],
  [
    'port 80 that is no default, and that a router names',
    {
      flags: ['--entryPoints.websecure.asDefault=true'],
      http: { a: { rule: RULE, service: 'app', entryPoints: ['web'] } },
    },
    'served',
  ],
  [
    'port 80 that is no default',
    { flags: ['--entryPoints.websecure.asDefault=true'] },
    fault('not-routed', /:80 has no router/),
  ],
  [
    'no port 80',
    { flags: ['--entryPoints.web.address=:8080'] },
    fault('port-closed', /:80 gives no answer \(ECONNREFUSED/),
  ],
  [
    'a resolver with httpChallenge, and a redirection',
    { flags: REDIRECT, resolver: NO_CA },
    fault('swallowed', /empty 404/),
  ],
  [
    'a middleware on the entry point',
    { flags: ['--entryPoints.web.http.middlewares=lan@http'] },
    fault('intercepted', /answers 403/),
  ],
  [
    'a redirection to the port of a container',
    { flags: ['--entryPoints.web.http.redirections.entryPoint.to=:8443'] },
    fault('redirect-fails', /redirects to "https:\/\/shop.example.test:8443"/),
  ],
  [
    'a redirection to a TCP router',
    { flags: REDIRECT, http: {}, tcp: passthrough(`HostSNI(\`${NAME}\`)`) },
    fault('redirect-fails', /:443, to which a redirect leads, answers 200, without the token/),
  ],
  [
    'the same with allowACMEByPass',
    { flags: [...REDIRECT, BYPASS], http: {}, tcp: passthrough(`HostSNI(\`${NAME}\`)`) },
    'served',
  ],
  [
    'a redirection to client certificates',
    { flags: REDIRECT, http: mutual, file: MUTUAL },
    fault('redirect-fails', /TLS: certificate required/),
  ],
  [
    'a redirection to other TLS options',
    { flags: REDIRECT, http: mutual, file: MODERN },
    // From this release on, Traefik refuses a request whose router has other TLS options than its connection.
    isOlder(RELEASE, '3.7.2') ? 'served' : fault('redirect-fails', /answers 421/),
  ],
  ['those with allowACMEByPass', { flags: [...REDIRECT, BYPASS], http: mutual, file: MODERN }, 'served'],
  [
    'a listener that Traefik does not reach',
    { listenerUrl: 'http://127.0.0.1:1' },
    fault('listener-unreachable', /answers 502/),
  ],
]

for (const [name, spec, expected] of SET_UPS) {
  await t.test(name, async (t) => {
    const { open, look } = await site(t, spec)
    await open('token')
    t.match(await look('token'), expected)
  })
}

await t.test(
  'only the open tokens are routed, and Traefik has nothing to say about their routers',
  async (t) => {
    const { open, look, log } = await site(t, {
      flags: [...REDIRECT, '--entryPoints.websecure.http.tls=true'],
    })
    await open('a', 'b')
    t.same([await look('a'), await look('b')], ['served', 'served'])
    t.equal(await visit(`https://${NAME}/.well-known/acme-challenge/c`), '200 app')
    // Newer releases say this of every transport, also of their own and of those that carry plain HTTP.
    t.notMatch(log().replaceAll(/.*not post-quantum.*/g, ''), /constellation|ERR/)
  },
)

await t.test('a Traefik with neither port 80 nor 443 is passed over', async (t) => {
  const challenges = [{ name: NAME, token: 'token', keyAuthorization: '' }]
  t.equal(
    await probeTraefik(traefikLocationOf('127.0.0.1', null), challenges, AbortSignal.timeout(20_000)),
    'unseen',
  )
})

await t.test('a setting names other ports', async (t) => {
  const { open, look } = await site(t, { flags: ['--entryPoints.web.address=:8080', ...REDIRECT] })
  await open('token')
  t.equal(await look('token', ['http://127.0.0.1:8080']), 'served')
  t.match(await look('token', ['http://127.0.0.1:8081']), { code: 'challenge-port-closed' })
  t.equal(await look('token', []), 'unseen')
})

await t.test("Traefik's own resolver gets a certificate while a challenge of ours is open", async (t) => {
  const ca = await startCa(t)
  const http = { own: { rule: RULE, service: 'app', tls: { certResolver: 'own' } } }
  const { open, look, log } = await site(t, { flags: [...REDIRECT, BYPASS], resolver: ca, http })
  await open('token')
  await until(async () => (await visit(`https://${NAME}/`, { ca: ca.root })) === '200 app', { why: log })
  t.equal(await look('token'), 'served')
})

const TLS_ON = '--entryPoints.websecure.http.tls=true'
const https =
  (options = {}) =>
  () =>
    visit(`https://${NAME}/`, options)
const plain = { plain: { rule: RULE, service: 'app', entryPoints: ['web'] } }
const greeting = () =>
  text(connect({ host: '127.0.0.1', port: 25, signal: AbortSignal.timeout(3000) })).catch(String)

const VISITED: readonly (readonly [
  string,
  Site,
  Record<string, readonly [() => Promise<string>, string]>,
])[] = [
  [
    'client certificates stay demanded',
    { flags: [TLS_ON], http: { ...mutual, ...plain }, file: MUTUAL },
    {
      known: [https({ cert, key }), '200 app'],
      stranger: [https(), 'ERR_SSL_TLSV13_ALERT_CERTIFICATE_REQUIRED'],
    },
  ],
  [
    'a TCP router keeps the name',
    { flags: [TLS_ON], http: plain, tcp: passthrough(`HostSNI(\`${NAME}\`)`) },
    { https: [https(), '200 passed through'] },
  ],
  [
    'a TCP router keeps all names',
    { flags: [TLS_ON], http: plain, tcp: passthrough('HostSNI(`*`)') },
    { https: [https(), '200 passed through'] },
  ],
  [
    'a server that speaks first is still heard',
    {
      flags: ['--entryPoints.smtp.address=:25'],
      http: { ...plain, shop: { rule: RULE, service: 'app', tls: {}, entryPoints: ['websecure'] } },
      tcp: { mail: { rule: 'HostSNI(`*`)', service: 'greeter', entryPoints: ['smtp'] } },
    },
    { https: [https(), '200 app'], smtp: [greeting, '220 hello'] },
  ],
]

for (const [name, spec, given] of VISITED) {
  await t.test(`while challenges come and go, ${name}`, async (t) => {
    const { open, look } = await site(t, spec)
    await open()
    const all = Object.entries({ ...given, http: [() => visit(`http://${NAME}/`), '200 app'] as const })
    const { results, visits } = await whileVisiting(
      Object.fromEntries(all.map(([who, [ask]]) => [who, ask])),
      async () => {
        for (let round = 0; round < 5; round++) {
          await open(`token${round}`)
          t.equal(await look(`token${round}`), 'served')
          // However the visitors' turns fall, each has one while the routers are there.
          for (const [who, [ask, expected]] of all) t.equal(await ask(), expected, who)
          await open()
        }
      },
    )
    t.same(
      results,
      Object.fromEntries(all.map(([who, [, expected]]) => [who, [expected]])),
      `${visits} visits each`,
    )
  })
}
