import t from 'tap'
import { ORDERING_CODES } from '../../../../../agent/features/certificates/ordering/codes.ts'
import { orderingFindings } from '../../../../../agent/features/certificates/ordering/findings.ts'
import { ChallengeError } from '../../../../../providers/certificates/ordering/solver.ts'
import { MINUTE_MS } from '../../../../../providers/certificates/ordering/timing.ts'
import { down, refusal } from '../../../../providers/certificates/acme/fake-ca/fake-ca.ts'
import { World } from '../../../../providers/certificates/ordering/world.ts'
import { DAY_MS, makeCa } from '../../../../providers/certificates/test-ca.ts'

const WEB = 'web.example.com'
const SOLVER_CODES = { 'http-01-broken': { ...ORDERING_CODES['order-failed'], remedy: 'Mend Traefik.' } }

async function found(world: World) {
  const view = await world.service.view()
  return view === null ? [] : orderingFindings(view, SOLVER_CODES)
}

function names(count: number): string[] {
  return Array.from({ length: count }, (_, at) => `n${at}.example.com`)
}

t.test('a name is told while it waits for its first certificate, and not afterwards', async (t) => {
  const world = new World()
  world.want(WEB)
  t.match(await found(world), [{ code: 'certificate-pending', severity: 'warn' }])
  await world.pass(10_000)
  t.same(await found(world), [])
})

t.test(
  "a solver's finding comes with the first failure, and that of the other solver beside it",
  async (t) => {
    const world = new World()
    world.dns.isServing = true
    world.dns.fails = world.http.fails = () => true
    world.want(WEB)
    await world.pass(1000)
    t.match(await found(world), [
      { code: 'order-failed' },
      {
        id: `http-01-broken::${WEB}`,
        severity: 'fail',
        seen: /^there is no certificate for "web.example.com": not seen; the next attempt is at .* UTC$/,
        remedy: 'Mend Traefik.',
      },
    ])
  },
)

t.test('what is not ordered says who wants it', async (t) => {
  const world = new World()
  world.wish({ domains: ['example.org'], names: ['*.example.org'] })
  world.want(WEB)
  t.match(await found(world), [
    { code: 'name-needs-dns', seen: /a wildcard needs DNS-01.*wanted by certificates.names/ },
    {
      code: 'name-outside-domains',
      seen: /only for names in "example.org" \(wanted by router "web.example.com"\)/,
    },
  ])
})

t.test('many names make few findings', async (t) => {
  const world = new World()
  world.http.fails = () => true
  world.want(...names(30))
  await world.pass(1000)
  t.match((await found(world)).slice(4), [{ seen: /"n12.example.com": / }, { seen: / and 22 more: / }])
  world.http.fails = () => false
  world.ca.fault = refusal(429, 'rateLimited', 3600)
  await world.pass(2 * MINUTE_MS)
  t.match(await found(world), [{ id: 'ca-rate-limit', seen: / and 27 more: / }])
})

t.test('renewals with time to spare pass over a short outage, and warn of a longer one', async (t) => {
  const world = new World()
  const now = world.clock.wall()
  world.import(makeCa().issue(names(30), { notBefore: now - 61 * DAY_MS, notAfter: now + 29 * DAY_MS }))
  world.ca.fault = down
  world.want(...names(30))
  await world.pass(2 * MINUTE_MS)
  t.same(await found(world), [])
  await world.pass(2 * MINUTE_MS)
  t.match(await found(world), [
    { code: 'ca-unreachable', severity: 'warn', seen: /is not renewed: .*cannot be reached/ },
  ])
})

/** As if one of several Traefiks swallowed challenges. */
function withFaultyHost(world: World): { isFaulty: boolean } {
  const host = { isFaulty: true }
  const present = world.http.present.bind(world.http)
  world.http.present = async (...args) => {
    await present(...args)
    if (host.isFaulty) throw new ChallengeError('http-01-broken', 'n3 answers 404', true)
  }
  return host
}

t.test(
  'a fault that the CA may not meet delays a certificate by three attempts, and is told until it is gone',
  async (t) => {
    const world = new World()
    const host = withFaultyHost(world)
    world.want(WEB)
    await world.pass(6 * MINUTE_MS)
    t.same(world.ca.requests, [])
    await world.pass(60 * MINUTE_MS)
    t.equal(world.ca.issued.length, 1)
    t.match(await found(world), [
      { code: 'http-01-broken', severity: 'warn', seen: /is at risk: n3 answers 404/ },
    ])
    host.isFaulty = false
    await world.pass(10 * MINUTE_MS)
    t.same([await found(world), world.http.published.size], [[], 0])
  },
)

t.test('such a fault does not delay a renewal that is urgent', async (t) => {
  const world = new World({ lifetimeMs: 2 * MINUTE_MS, window: null, reusesAuthorizations: false })
  world.want(WEB)
  await world.pass(10_000)
  withFaultyHost(world)
  await world.pass(53_000)
  t.equal(world.ca.issued.length, 2)
})

t.test('a renewal that will be refused is told long before it is due', async (t) => {
  const world = new World()
  const ca = makeCa()
  const dates = { notBefore: world.clock.wall() - DAY_MS, notAfter: world.clock.wall() + 89 * DAY_MS }
  const names = ['*.example.com', 'a_b.example.org']
  for (const name of names) await world.book.write([world.store.storing(ca.issue([name], dates))], {})
  world.want(...names)
  t.match(await world.service.orders(), [{ state: 'refused' }, { state: 'refused' }])
  t.match(
    await found(world),
    [{ code: 'name-needs-dns', severity: 'warn' }],
    'a name that no CA issues was imported for that reason',
  )
})
