import t from 'tap'
import { DAY_MS, HOUR_MS, MINUTE_MS } from '../../../../providers/certificates/ordering/timing.ts'
import { down, refusal } from '../acme/fake-ca/fake-ca.ts'
import { World } from './world.ts'

const WEB = 'web.example.com'

function many(count: number, nameOf: (at: number) => string): readonly string[] {
  return Array.from({ length: count }, (_, at) => nameOf(at))
}

t.test('the pause grows from a minute to six hours, whatever holders come and names go', async (t) => {
  const world = new World({ rejects: () => 'rejectedIdentifier' })
  for (let round = 0; round < 48; round++) {
    world.want(WEB)
    await world.pass(HOUR_MS / 2)
    world.want()
    world.kill(0)
  }
  const times = world.ca.asked('newOrder').map(({ at }) => at)
  const minutes = times.slice(1).map((at, before) => Math.round((at - (times[before] ?? 0)) / MINUTE_MS))
  t.same(minutes, [1, 2, 4, 8, 16, 32, 64, 128, 256, 360, 360])
})

t.test('`renew`, `order` and a new setting each give one attempt at once', async (t) => {
  const world = new World({ rejects: () => 'rejectedIdentifier' })
  world.want(WEB)
  await world.pass(HOUR_MS + 10 * MINUTE_MS)
  const ways = [
    async () => t.match(await world.service.renew([WEB], {}), [{ problem: null }]),
    () => world.service.order([WEB], {}),
    () => world.set({ email: 'new@example.com' }),
  ]
  for (const way of ways) {
    const before = world.ca.asked('newOrder').length
    await way()
    await world.pass(10 * MINUTE_MS)
    t.equal(world.ca.asked('newOrder').length, before + 1)
  }
})

t.test("nothing shortens the CA's pause, and that of the account holds for every name", async (t) => {
  const world = new World()
  world.ca.failNext('newOrder', refusal(429, 'rateLimited', 3 * 3600))
  world.want(WEB)
  await world.pass(10_000)
  const asked = world.ca.requests.length
  world.want(WEB, 'other.example.org')
  t.match(await world.service.renew([WEB], {}), [{ state: 'failing', problem: { code: 'ca-rate-limit' } }])
  world.set({ email: 'new@example.com' })
  world.kill()
  await world.pass(3 * HOUR_MS - MINUTE_MS)
  t.equal(world.ca.requests.length, asked)
  t.match(await world.status('other.example.org'), { state: 'failing', problem: { code: 'ca-rate-limit' } })
  await world.pass(2 * MINUTE_MS)
  t.equal(world.ca.issued.length, 2)
})

t.test("a domain's limit holds back its new names, and neither renewals nor other domains", async (t) => {
  const world = new World({ limits: { certificatesPerDomain: { count: 3, periodMs: 3 * DAY_MS } } })
  world.want(WEB)
  await world.pass(10_000)
  const names = many(20, (at) => `n${at}.example.com`)
  world.want(WEB, ...names)
  await world.pass(HOUR_MS)
  const refused = world.ca.requests.filter(({ status }) => status === 429).length
  t.ok(refused >= 1 && refused <= 4, `${refused} refusals`)
  const issued = world.ca.issued.length
  world.want(WEB, ...names, 'example.org')
  await world.service.renew([WEB], {})
  await world.pass(MINUTE_MS)
  t.equal(world.ca.issued.length, issued + 2)
})

t.test(
  'a CA that is down hears from a few names, not from all, and all follow when it is back',
  async (t) => {
    const world = new World()
    world.ca.fault = down
    world.want(...many(40, (at) => `web.d${at}.example`))
    await world.pass(30 * MINUTE_MS)
    t.ok(world.ca.requests.length <= 5 * 4 * 3, `${world.ca.requests.length} requests`)
    t.same(
      new Set((await world.service.orders()).map(({ problem }) => problem?.code)),
      new Set(['ca-unreachable']),
    )
    world.ca.fault = null
    await world.pass(5 * MINUTE_MS)
    t.equal(world.store.certificates.size, 40)
  },
)
