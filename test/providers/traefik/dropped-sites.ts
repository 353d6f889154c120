/* Sites whose guarded router Traefik drops, each for another reason. All of them lead to one program. */

import { protect } from '../../../providers/traefik/logins/protect.ts'
import { bodyWith } from '../../../providers/traefik/view/additions.ts'
import { FakeCatalog, instance } from './fixtures.ts'
import { viewOf } from './views.ts'

/** The labels of each instance of a site, without `traefik.`. `SITE` stands for its name. */
export type Site = readonly (readonly string[])[]

export const PROGRAM_PORT = 8100

const http = (router: string, ...labels: readonly string[]): readonly string[] =>
  labels.map((label) => `http.routers.SITE-${router}.${label}`)
const tcp = (router: string, ...labels: readonly string[]): readonly string[] =>
  labels.map((label) => `tcp.routers.SITE-${router}.${label}`)
const PASSWORD = 'http.middlewares.SITE-auth.basicauth.users=ann:hash'
const OFFICE = 'tcp.middlewares.SITE-office.ipallowlist.sourcerange=192.0.2.0/24'

/** The router `admin`, which has a password. These labels of the router replace its usual ones. */
export function admin(...labels: readonly string[]): readonly string[] {
  const usual = ['rule=Host(`SITE`) && PathPrefix(`/admin`)', 'middlewares=SITE-auth']
  return [PASSWORD, ...http('admin', ...usual, ...labels)]
}

/** The open router for the whole site. */
export function wide(...labels: readonly string[]): readonly string[] {
  return http('all', 'rule=Host(`SITE`)', ...labels)
}

const inOne = (...labels: Site): Site => [labels.flat()]
const balancer = (name: string, ...labels: readonly string[]): readonly string[] =>
  [`loadbalancer.server.port=${PROGRAM_PORT}`, ...labels].map((each) => `http.services.SITE-${name}.${each}`)
const withService = (...labels: readonly string[]): Site => [
  [...admin('service=SITE-own'), ...labels, ...wide('service=SITE-open'), ...balancer('open')],
]
const withMiddleware = (label: string): Site =>
  inOne(admin('middlewares=SITE-auth,SITE-more'), [`http.middlewares.SITE-more.${label}`], wide())

/** Without the additions of `protect`, each of these serves /admin over HTTPS to everybody. */
export const HTTP_SITES: Readonly<Record<string, Site>> = {
  'no-entry-point': inOne(admin('entrypoints=https'), wide()),
  'other-entry-point': inOne(admin('entrypoints=websecur'), wide('entrypoints=websecure')),
  'one-entry-point-of-two': inOne(admin('entrypoints=web,websecur'), wide('entrypoints=web,websecure')),
  'entry-point-in-capitals': inOne(admin('entrypoints=WebSecure', 'tls=true'), wide('tls=true')),
  'entry-point-for-udp': inOne(admin('entrypoints=dns'), wide()),
  'entry-point-and-other-container': [admin('entrypoints=https'), wide()],
  'entry-point-and-rule': inOne(
    admin('entrypoints=https', 'rule=Host(`SITE`) && PathPrefix(`admin`)'),
    wide(),
  ),
  'entry-point-and-close-priority': inOne(admin('entrypoints=https', 'priority=1'), wide('priority=-1')),
  'entry-point-and-old-syntax': inOne(
    admin('entrypoints=https'),
    wide('rule=Host(`SITE`, `b`)', 'rulesyntax=v2'),
  ),
  'entry-point-of-parent': inOne(
    http('top', 'rule=Host(`SITE`) && PathPrefix(`/admin`)', 'entrypoints=https'),
    admin('parentrefs=SITE-top'),
    wide(),
  ),
  'no-parent': inOne(admin('rule=PathPrefix(`/admin`)', 'parentrefs=SITE-top'), wide()),
  'only-child': inOne(
    http('top', 'rule=Host(`SITE`) && PathPrefix(`/admin`)'),
    admin('parentrefs=SITE-top', 'service=api@internal'),
    wide(),
  ),
  'tls-options': inOne(admin('tls.options=clients@file'), wide('tls=true')),
  'tls-options-and-tls-of-entry-point': inOne(admin('tls.options=clients'), wide()),
  'tls-options-alone': inOne(
    http('admin', 'rule=Host(`SITE`) && Path(`/admin`)', 'tls.options=a@file'),
    wide('tls=true'),
  ),
  'no-service': withService(),
  'internal-service': inOne(admin('service=api@internal'), wide()),
  'unclear-service': inOne(admin(), wide('service=SITE-open'), balancer('open'), balancer('own')),
  'no-transport': withService(...balancer('own', 'loadbalancer.serverstransport=slow')),
  'transport-of-file': withService(...balancer('own', 'loadbalancer.serverstransport=slow@file')),
  'no-weighted-service': withService('http.services.SITE-own.weighted.services[0].name=gone'),
  'guard-of-service': inOne(
    http('admin', 'rule=Host(`SITE`) && PathPrefix(`/admin`)', 'service=SITE-own'),
    balancer('own', 'middlewares=login@file'),
    wide('service=SITE-open'),
    balancer('open'),
  ),
  'middleware-of-file': inOne(admin('middlewares=login@file'), wide()),
  'bad-expression': withMiddleware('circuitbreaker.expression=often'),
  'bad-retry-expression': withMiddleware('buffering.retryexpression=always'),
  'misspelt-label': [admin('entrypoint=websecure'), wide()],
  'huge-priority': [admin('priority=9223372036854775807'), wide('priority=1000')],
}

const staff = (...labels: readonly string[]): readonly string[] => [
  OFFICE,
  ...tcp('staff', 'rule=HostSNI(`SITE`)', 'tls=true', 'middlewares=SITE-office', 'priority=100', ...labels),
]
const everybody = tcp('all', 'rule=HostSNIRegexp(`^(www\\.)?SITE$`)', 'tls=true', 'priority=99')

/** Without the additions of `protect`, the TCP router of the second instance takes the connections for `SITE`. */
export const TCP_SITES: Readonly<Record<string, Site>> = {
  'tcp-rule': [staff('rule=HostSNI(`SITE`, `other`)'), everybody],
  'tcp-rule-of-http': [staff('rule=Host(`SITE`)'), everybody],
  'tcp-no-tls': [staff().filter((label) => !label.includes('.tls=')), everybody],
  'tcp-no-middleware': [staff('middlewares=SITE-gone'), everybody],
  'tcp-middleware-of-file': [staff('middlewares=office@file'), everybody],
  'tcp-bad-middleware': [[...staff(), OFFICE.replace(/=.*/, '=office')], everybody],
  'tcp-no-service': [staff('service=gone'), everybody],
  'tcp-entry-point': [staff('entrypoints=postgres'), everybody],
  'tcp-misspelt-label': [staff('entrypoint=websecure'), everybody],
}

/** Returns the document for these sites, with and without what `protect` adds for a poller with these entry points. */
export function answerFor(sites: Readonly<Record<string, Site>>, entryPoints?: readonly string[]) {
  const instances = Object.entries(sites).flatMap(([name, site]) =>
    site.map((labels, at) => {
      const tags = labels.map((label) => `traefik.${label.replaceAll('SITE', name)}`)
      return instance({ service: `${name}-${at}`, address: '127.0.0.1', port: PROGRAM_PORT, tags })
    }),
  )
  const catalog = new FakeCatalog(instances)
  const document = viewOf(catalog).current()
  const protection = protect({
    ...{ document, entryPoints, node: 'n1', zone: undefined, services: catalog.byService() },
    ...{ bindings: new Map(), silent: new Set(), options: {}, cluster: new Map(), isOnHostNetwork: true },
  })
  const added = { routes: { tag: '', value: protection.objects }, certificates: null }
  return { protection, bare: String(document.body), whole: String(bodyWith(document.body, added)) }
}
