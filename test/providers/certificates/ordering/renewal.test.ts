// @long
import t from 'tap'
import { DAY_MS, HOUR_MS, MINUTE_MS } from '../../../../providers/certificates/ordering/timing.ts'
import { seededRandom } from '../../../seeded-random.ts'
import { down, refusal } from '../acme/fake-ca/fake-ca.ts'
import { PEBBLE } from '../acme/fake-ca/options.ts'
import { makeCa } from '../test-ca.ts'
import { World } from './world.ts'

const WEB = 'web.example.com'

async function withCertificate(...args: ConstructorParameters<typeof World>): Promise<World> {
  const world = new World(...args)
  world.want(WEB)
  await world.pass(10_000)
  return world
}

/** On which day each certificate was asked for, counted from the first. */
function days({ ca }: World): readonly number[] {
  const times = ca.asked('finalize').map(({ at }) => at)
  return times.map((at) => Math.round((at - (times[0] ?? 0)) / DAY_MS))
}

t.test('without advice it renews with a third left, and a short-lived certificate with half', async (t) => {
  const long = await withCertificate(PEBBLE)
  await long.pass(70 * DAY_MS)
  t.same(days(long), [0, 60])
  const short = await withCertificate({ ...PEBBLE, lifetimeMs: 6 * DAY_MS })
  await short.pass(7 * DAY_MS)
  t.same(days(short), [0, 3, 6])
})

t.test(
  'it asks for advice as often as the CA says, renews in a window that has moved, and names what it replaces',
  async (t) => {
    const world = await withCertificate()
    await world.pass(2 * DAY_MS)
    t.equal(world.ca.asked('renewalInfo').length, 9)
    const { window } = world.ca.behaviour
    const start = world.clock.wall() + DAY_MS
    world.ca.behaviour.window = (terms) =>
      window && terms.notBefore > start - 2 * HOUR_MS ? window(terms) : { start, end: start + HOUR_MS }
    await world.pass(12 * HOUR_MS)
    const renewAt = (await world.status(WEB))?.renewAt ?? 0
    t.ok(renewAt >= start && renewAt <= start + HOUR_MS)
    world.kill()
    await world.pass(2 * DAY_MS)
    const [, renewal, ...more] = world.ca.asked('newOrder')
    t.ok(Math.abs((renewal?.at ?? 0) - renewAt) < 1000, 'the next holder keeps the moment')
    t.match([renewal?.payload.replaces, more], [String, []])
  },
)

t.test(
  'advice that is too late does not let a certificate expire, and advice that is always past makes no storm',
  async (t) => {
    const late = await withCertificate({
      window: ({ notAfter }) => ({ start: notAfter, end: notAfter + DAY_MS }),
      renewalInfoAfterS: 86_400,
    })
    await late.pass(85 * DAY_MS)
    t.same(days(late), [0, 81])
    const past = await withCertificate({ window: () => ({ start: 0, end: 1000 }) })
    await past.pass(7 * DAY_MS)
    t.equal(past.ca.issued.length, 5)
  },
)

t.test('a CA that refuses `replaces` is asked once without it', async (t) => {
  for (const fault of [refusal(409, 'alreadyReplaced'), refusal(500, 'serverInternal')]) {
    const world = await withCertificate()
    world.ca.failNext('newOrder', fault)
    await world.service.renew([WEB], {})
    await world.pass(10_000)
    t.same(
      world.ca.asked('newOrder').map(({ payload }) => 'replaces' in payload),
      [false, true, false],
    )
    t.equal(world.ca.issued.length, 2)
  }
})

t.test('a certificate that is dated back by more than its life is not due at once', async (t) => {
  const world = await withCertificate({
    ...PEBBLE,
    issues: (terms) => ({ ...terms, notBefore: terms.notAfter - HOUR_MS }),
    lifetimeMs: 10 * MINUTE_MS,
  })
  await world.pass(4 * MINUTE_MS)
  t.equal(world.ca.issued.length, 1)
})

t.test('two-minute certificates never lapse while holders die and the CA drops out', async (t) => {
  const random = seededRandom(1)
  const limits = {
    certificatesPerSetOfNames: { count: 1000, periodMs: 1000 },
    certificatesPerDomain: { count: 1000, periodMs: 1000 },
  }
  const world = await withCertificate({
    ...PEBBLE,
    lifetimeMs: 2 * MINUTE_MS,
    validationMs: 2000,
    issuanceMs: 2000,
    limits,
  })
  let leastMs = Number.POSITIVE_INFINITY
  const look = () => {
    leastMs = Math.min(leastMs, (world.store.certificates.get(WEB)?.notAfter ?? 0) - world.clock.wall())
  }
  for (let round = 0; round < 150; round++) {
    world.ca.fault = round % 7 === 0 ? down : null
    await world.pass(4000 + 12_000 * random(), look)
    world.kill()
  }
  t.ok(world.ca.issued.length > 15 && world.ca.issued.length < 27, `${world.ca.issued.length} certificates`)
  t.ok(leastMs > 10_000, `${leastMs} ms were left at least`)
})

t.test('an imported certificate stops all orders until it is due, and is then taken over', async (t) => {
  const world = new World({ renewalInfoAfterS: 86_400 })
  const now = world.clock.wall()
  // It ends after its successors.
  const imported = makeCa().issue([WEB, 'www.example.com', 'unused.example.com'], {
    notBefore: now - 235 * DAY_MS,
    notAfter: now + 125 * DAY_MS,
  })
  world.import(imported)
  world.want(WEB, 'www.example.com')
  await world.pass(4.9 * DAY_MS)
  t.same(world.ca.asked('newOrder'), [])
  await world.pass(2 * DAY_MS)
  t.same(
    [...world.store.certificates.keys()].sort(),
    [imported.certificate.id, WEB, 'www.example.com'].sort(),
  )
  t.equal(world.ca.issued.length, 2)
})

t.test('what nobody wants is not renewed, and is removed after its end unless it was imported', async (t) => {
  const world = await withCertificate({ lifetimeMs: 2 * DAY_MS })
  world.import(makeCa().issue(['own.example.com'], { notAfter: world.clock.wall() + DAY_MS }))
  world.want()
  await world.pass(1.9 * DAY_MS)
  t.equal(world.store.certificates.size, 2)
  await world.pass(0.2 * DAY_MS)
  t.same([[...world.store.certificates.keys()], world.ca.issued.length], [['own.example.com'], 1])
  t.equal((await world.book.read('stale')).renewals.size, 0)
})

t.test("another directory gives that CA's certificates, and none of the old one hides them", async (t) => {
  const world = await withCertificate()
  world.dns.isServing = true
  world.wish({ zones: ['example.com'], names: ['example.com'] })
  await world.pass(10_000)
  t.same([...world.store.certificates.keys()].sort(), ['example.com', WEB])
  world.set({ directory: world.other.directoryUrl })
  await world.pass(10_000)
  const { directoryUrl } = world.other
  t.same([...world.store.certificates.values()].map(({ id, directory }) => [id, directory]).sort(), [
    ['*.example.com', directoryUrl],
    ['example.com', directoryUrl],
  ])
  t.notOk(world.other.asked('newOrder').some(({ payload }) => 'replaces' in payload))
})

t.test('a short-lived certificate that has lapsed comes back soon after the CA does', async (t) => {
  const world = await withCertificate({ ...PEBBLE, lifetimeMs: 2 * MINUTE_MS })
  world.ca.fault = down
  await world.pass(10 * MINUTE_MS)
  world.ca.fault = null
  await world.pass(90_000)
  t.ok(world.ca.issued.length > 1)
})

t.test('a new wildcard takes the place of the certificates below it at once', async (t) => {
  const world = await withCertificate()
  await world.pass(10 * DAY_MS)
  world.dns.isServing = true
  world.wish({ zones: ['example.com'] })
  await world.service.renew([WEB], {})
  await world.pass(10_000)
  t.same([...world.store.certificates.keys()], ['*.example.com'])
})
