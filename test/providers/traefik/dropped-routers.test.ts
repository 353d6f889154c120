import t from 'tap'
import { droppedFaults } from '../../../agent/features/traefik/logins/router-faults.ts'
import { decodeDocument } from '../../../providers/traefik/syntax/strict-decoder.ts'
import { admin, answerFor, HTTP_SITES, type Site, TCP_SITES, wide } from './dropped-sites.ts'

const KNOWN = ['web', 'websecure', 'traefik']
const SITES = { ...HTTP_SITES, ...TCP_SITES }

function faultsOf(site: Site | undefined, entryPoints?: readonly string[]) {
  return droppedFaults(answerFor({ a: site ?? [] }, entryPoints).protection, 'n1', entryPoints)
}

t.test('Traefik can decode the closed routers', async (t) => {
  t.same(decodeDocument(JSON.parse(answerFor(SITES, KNOWN).whole), { release: '3.7' }).errors, [])
})

t.test('a guarded router that is dropped is one finding, which says why', async (t) => {
  for (const [name, detail] of Object.entries({
    'no-entry-point':
      /"a-admin" names the entry point "https", but the Traefik on n1 has only web and websecure/,
    'one-entry-point-of-two': /names the entry point "websecur", but/,
    'entry-point-of-parent': /"a-top" names the entry point "https"/,
    'no-parent': /has no parent that leads to an entry point/,
    'no-service': /needs the service "a-own", which is not defined/,
    'no-transport': /needs the transport "slow", which is not defined/,
    'no-weighted-service': /needs the service "gone", which is not defined/,
    'unclear-service': /is left out: it needs .service to name one of/,
    'misspelt-label': /is left out: .*a-admin.entrypoint has a mistake/,
    'tcp-rule': /the TCP router "a-staff" has a mistake, since its rule .* HostSNI takes one value/,
    'tcp-no-middleware': /needs the middleware "a-gone", which is not defined/,
    'tcp-bad-middleware': /needs the middleware "a-office", which has a mistake/,
    'tcp-entry-point': /the TCP router "a-staff" names the entry point "postgres"/,
  })) {
    const finding = { code: 'route-closed', severity: 'fail', seen: detail }
    t.match(faultsOf(SITES[name], KNOWN), [{ state: 'degraded', finding }], name)
  }
})

t.test('an entry point that a Traefik may have is only a warning about its host', async (t) => {
  const finding = { severity: 'warn', node: 'n1', remedy: /X-Constellation-Entry-Points/ }
  t.match(faultsOf(SITES['no-entry-point']), [{ state: null, isLocal: true, finding }])
  t.same(faultsOf(SITES['no-entry-point'], ['http', 'https']), [])
})

t.test('a site that works gets no finding, and no router but the closed copy', async (t) => {
  const added = (site: Site, entryPoints?: readonly string[]) => {
    const { objects, dropped } = answerFor({ a: site }, entryPoints).protection
    return [...Object.keys(objects.routers ?? {}), ...dropped.map(({ fault }) => fault)]
  }
  const secure = 'entrypoints=websecure'
  const rest = ['rule=PathPrefix(`/`)', 'priority=1'].map((each) => `http.routers.rest.${each}`)
  for (const entryPoints of [KNOWN, undefined]) {
    t.same(added([[...admin(), ...wide()]], entryPoints), ['a-admin.closed'])
    t.same(added([[...admin(secure), ...wide(secure)]], entryPoints), ['a-admin.closed'])
    t.same(added([[...admin(secure)], rest], entryPoints), ['a-admin.closed'], 'a page for unknown names')
    t.same(added([admin(secure)], entryPoints), [], 'no wider router')
    t.same(added([[...admin(secure), ...wide('middlewares=a-auth')]], entryPoints), [], 'the same guard')
  }
  const oneHostHasLan = [[...admin('entrypoints=websecure,lan'), ...wide(secure)]]
  t.same(added(oneHostHasLan, KNOWN), ['a-admin.closed'], 'it is wherever the wider router is')
  const zipped = [
    ...admin('entrypoints=https', 'middlewares=zip'),
    'http.middlewares.zip.compress=true',
    ...wide(),
  ]
  t.same(added([zipped], KNOWN), [], 'it guards nothing')
})
