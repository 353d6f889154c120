import { once } from 'node:events'
import { createServer, get as getPlain } from 'node:http'
import { get as getSecure } from 'node:https'
import t from 'tap'
import {
  admin,
  answerFor,
  HTTP_SITES,
  PROGRAM_PORT,
  type Site,
  TCP_SITES,
  wide,
} from '../../providers/traefik/dropped-sites.ts'
import { ENTRANCE, traefikWithDocuments } from '../retries/traefik.ts'

const PORTS = { web: ENTRANCE.port, websecure: 8443, lan: 8080, db: 5432 }
const ENTRY_POINTS = Object.keys(PORTS)

const program = createServer((_, response) => response.end()).listen(PROGRAM_PORT, '127.0.0.1')
await once(program, 'listening')
t.teardown(() => void program.close().closeAllConnections())
const serve = await traefikWithDocuments(
  t,
  ...(['websecure', 'lan', 'db'] as const).map(
    (name) => `--entryPoints.${name}.address=127.0.0.1:${PORTS[name]}`,
  ),
  '--entryPoints.websecure.http.tls=true',
  '--entryPoints.dns.address=127.0.0.1:8053/udp',
)

/** Returns the status that a visitor without a password gets, or 0 if the connection is closed. */
function statusOf(host: string, path: string, entryPoint: keyof typeof PORTS = 'websecure'): Promise<number> {
  const options = { host: '127.0.0.1', port: PORTS[entryPoint], path, headers: { host }, agent: false }
  const tls = { servername: host, rejectUnauthorized: false }
  return new Promise((resolve) => {
    const request = entryPoint === 'websecure' ? getSecure({ ...options, ...tls }) : getPlain(options)
    request
      .on('response', (response) => resolve(response.resume().statusCode ?? 0))
      .on('error', () => resolve(0))
  })
}

/** Asks each site, and returns those whose answer is not the expected one. */
async function others(
  sites: object,
  expected: number,
  ask: (name: string) => Promise<number>,
): Promise<string[]> {
  const found: string[] = []
  for (const name of Object.keys(sites)) {
    const status = await ask(name)
    if (status !== expected) found.push(`${name}: ${status}`)
  }
  return found
}

t.test('no wider router serves the path of a guarded router that Traefik drops', async (t) => {
  const guarded = (name: string) => statusOf(name, '/admin')
  await serve(answerFor(HTTP_SITES).bare)
  t.same(await others(HTTP_SITES, 200, guarded), [], 'the document alone leaves each path open')
  for (const entryPoints of [ENTRY_POINTS, undefined]) {
    await serve(answerFor(HTTP_SITES, entryPoints).whole)
    t.same(await others(HTTP_SITES, 503, guarded), [], `closed, with the entry points ${entryPoints}`)
    t.same(
      await others(HTTP_SITES, 200, (name) => statusOf(name, '/')),
      [],
      'the rest of each site is served',
    )
    t.equal(await statusOf('one-entry-point-of-two', '/admin', 'web'), 401)
  }
})

t.test('no TCP router of another container takes the connections of a dropped one', async (t) => {
  const guarded = (name: string) => statusOf(name, '/')
  await serve(answerFor(TCP_SITES).bare)
  t.same(await others(TCP_SITES, 200, guarded), [], 'the document alone leaves each name open')
  await serve(answerFor(TCP_SITES, ENTRY_POINTS).whole)
  t.same(await others(TCP_SITES, 0, guarded), [])
  t.same(await others(TCP_SITES, 200, (name) => guarded(`www.${name}`)), [], 'the other names are served')
})

t.test('a port without TLS is closed for the clients of a dropped TCP router', async (t) => {
  const site = (...labels: readonly string[]): Site => [
    [...labels, 'middlewares=gone', 'entrypoints=db'].map((label) => `tcp.routers.staff.${label}`),
    ['rule=HostSNI(`*`)', 'entrypoints=db'].map((label) => `tcp.routers.all.${label}`),
  ]
  for (const [rule, status] of Object.entries({
    'ClientIP(`127.0.0.0/8`)': 0,
    'ClientIP(`192.0.2.0/24`)': 200,
    'HostSNI(`db`)': 0,
    'ClientIP(`office`)': 0,
    'HostSNI(`db`) && ClientIP(`192.0.2.0/24`)': 200,
  })) {
    const { bare, whole } = answerFor({ db: site(`rule=${rule}`) }, ENTRY_POINTS)
    await serve(bare)
    t.equal(await statusOf('db', '/', 'db'), 200)
    await serve(whole)
    t.equal(await statusOf('db', '/', 'db'), status, rule)
  }
})

t.test('routers that work keep their requests', async (t) => {
  const redirect = ['rule=Host(`SITE`)', 'entrypoints=web', 'middlewares=SITE-https'].map(
    (each) => `http.routers.SITE-http.${each}`,
  )
  const https = 'http.middlewares.SITE-https.redirectscheme.scheme=https'
  const secure = 'entrypoints=websecure'
  const sites = {
    plain: [[...admin('priority=2'), ...wide('priority=1')]],
    resolver: [[...admin('tls.certresolver=gone'), ...wide('tls=true')]],
    lan: [[...admin(secure), ...wide('entrypoints=websecure,lan')]],
    redirected: [[...admin(secure), ...wide(secure), ...redirect, https]],
    misspelt: [[...admin('entrypoints=https'), ...wide('middlewares=SITE-https'), https]],
    health: [
      [...admin('entrypoints=https', 'priority=9'), ...wide('priority=7')],
      ['http.routers.health.rule=Host(`SITE`) && Path(`/admin/up`)', 'http.routers.health.priority=10'],
    ],
  }
  for (const entryPoints of [ENTRY_POINTS, undefined]) {
    await serve(answerFor(sites, entryPoints).whole)
    for (const name of ['plain', 'resolver', 'lan', 'redirected'])
      t.same([await statusOf(name, '/admin'), await statusOf(name, '/')], [401, 200], name)
    t.equal(await statusOf('lan', '/admin', 'lan'), 200, 'an entry point that is open on purpose')
    for (const name of ['redirected', 'misspelt']) t.equal(await statusOf(name, '/admin', 'web'), 302, name)
    t.same([await statusOf('health', '/admin'), await statusOf('health', '/admin/up')], [503, 200])
  }
})
