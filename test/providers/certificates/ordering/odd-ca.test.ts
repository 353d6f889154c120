// @long
import { generateKeyPairSync } from 'node:crypto'
import t from 'tap'
import { DAY_MS, HOUR_MS, MINUTE_MS } from '../../../../providers/certificates/ordering/timing.ts'
import { badGateway, down, type Fault, lostRequest, refusal, withFields } from '../acme/fake-ca/fake-ca.ts'
import { type Behaviour, PEBBLE } from '../acme/fake-ca/options.ts'
import type { Step } from '../acme/fake-ca/resources.ts'
import { impatienceAt } from './mishaps.ts'
import { World } from './world.ts'

const WEB = 'web.example.com'
const LIFETIME_MS = 160 * HOUR_MS

function wanting(behaviour: Partial<Behaviour> = {}): World {
  const world = new World({ lifetimeMs: LIFETIME_MS, ...behaviour })
  world.want(WEB)
  return world
}

async function withCertificate(behaviour: Partial<Behaviour> = {}): Promise<World> {
  const world = wanting(behaviour)
  await world.pass(10_000)
  return world
}

/** Lets time pass, and answers the least time that the certificate had left. */
async function leastLeftMs(world: World, ms: number): Promise<number> {
  let leastMs = Number.POSITIVE_INFINITY
  await world.pass(ms, () => {
    leastMs = Math.min(leastMs, (world.store.certificates.get(WEB)?.notAfter ?? 0) - world.clock.wall())
  })
  return leastMs
}

function at(step: Step, fault: Fault, path = ''): Fault {
  return (serve, asked) => (asked.step === step && asked.url.endsWith(path) ? fault(serve, asked) : serve())
}

t.test(
  'a CA that is down for three days is asked a few times a day, however many names and holders there are',
  async (t) => {
    for (const fault of [
      down,
      refusal(503, 'serverInternal'),
      refusal(503, 'rateLimited', 1),
      () => ({ status: 403, headers: {}, text: '' }),
    ]) {
      const world = await withCertificate({ ...PEBBLE, lifetimeMs: 90 * DAY_MS })
      world.ca.fault = fault
      world.want(WEB, ...Array.from({ length: 12 }, (_, i) => `n${i}.example.com`))
      const before = world.ca.requests.length
      for (let hours = 0; hours < 72; hours += 3) {
        await world.pass(3 * HOUR_MS)
        world.kill()
      }
      const count = world.ca.requests.length - before
      t.ok(count < 400, `${count} requests`)
      world.ca.fault = null
      await world.pass(6 * HOUR_MS + MINUTE_MS)
      t.same([world.store.certificates.size, world.ca.issued.length, world.ca.accounts.length], [13, 13, 1])
    }
  },
)

t.test('a CA that returns an hour before the end still renews in time', async (t) => {
  const world = await withCertificate()
  world.ca.fault = down
  await world.pass(LIFETIME_MS - HOUR_MS)
  world.ca.fault = null
  t.ok((await leastLeftMs(world, 2 * HOUR_MS)) > 30 * MINUTE_MS)
})

t.test('a pause of a second, said again and again, makes no storm at any step', async (t) => {
  const steps: readonly Step[] = [
    'directory',
    'newNonce',
    'newAccount',
    'newOrder',
    'authorization',
    'challenge',
    'order',
    'finalize',
    'certificate',
    'renewalInfo',
  ]
  for (const step of steps) {
    const world = wanting()
    world.ca.fault = at(step, refusal(429, 'rateLimited', 1))
    await world.pass(20 * MINUTE_MS)
    const { length } = world.ca.asked(step)
    t.ok(length >= 1 && length <= 6, `${step}: ${length}`)
    t.same([impatienceAt(world.ca), world.ca.orders.length <= 1], [[], true])
  }
})

t.test('a certificate that is out of reach for an hour is fetched, and not ordered again', async (t) => {
  for (const step of ['order', 'certificate'] as const) {
    for (const fault of [
      refusal(404, 'malformed'),
      refusal(500, 'serverInternal'),
      () => ({ status: 403, headers: {}, text: '' }),
    ]) {
      const world = wanting({ issuanceMs: 1000 })
      world.ca.fault = (serve, asked) =>
        world.ca.issued.length > 0 ? at(step, fault)(serve, asked) : serve()
      await world.pass(HOUR_MS)
      world.ca.fault = null
      await world.pass(2 * HOUR_MS)
      t.same([world.ca.issued.length, world.store.certificates.size], [1, 1], step)
    }
  }
})

t.test('an order that never gives its certificate is given up before the old one ends', async (t) => {
  const processing =
    (headers: object): Fault =>
    (serve, { url }) => {
      const response = serve()
      if (!/(order|finalize)\/1$/.test(url) || !response.text.includes('"valid"')) return response
      const text = response.text.replace('"valid"', '"processing"')
      return { ...response, text, headers: { ...response.headers, ...headers } }
    }
  const faults: Readonly<Record<string, Fault>> = {
    'is processed for ever': processing({}),
    'is to be asked for tomorrow': processing({ 'retry-after': '86400' }),
    'has a chain behind a broken proxy': at('certificate', badGateway, '/1'),
    'has a chain that fails': at('certificate', refusal(500, 'serverInternal'), '/1'),
    'has a chain that is gone': at('certificate', refusal(404, 'malformed'), '/1'),
    'has a chain that is none': at('certificate', (serve) => ({ ...serve(), text: 'hello' }), '/1'),
    'cannot be read': at('order', refusal(500, 'serverInternal'), '/1'),
    'is forgotten': at('order', refusal(404, 'malformed'), '/1'),
    'cannot be finalized': at('finalize', refusal(500, 'serverInternal'), '/1'),
    'has an authorization that fails': at('authorization', refusal(500, 'serverInternal'), '/1'),
  }
  for (const lifetimeMs of [LIFETIME_MS, 10 * MINUTE_MS]) {
    for (const [what, fault] of Object.entries(faults)) {
      const world = await withCertificate({ ...PEBBLE, lifetimeMs })
      world.ca.fault = fault
      const leftMs = await leastLeftMs(world, 0.99 * lifetimeMs - 10_000)
      t.ok(leftMs > lifetimeMs / 10, `one that ${what}: ${leftMs} ms were left`)
      t.equal(world.ca.orders.length, 3)
    }
  }
})

t.test(
  'a CA that takes a quarter of an hour to validate, and as long to issue, gives one certificate',
  async (t) => {
    for (const pollAfterS of [null, 5, 600]) {
      const world = wanting({
        ...PEBBLE,
        validationMs: 15 * MINUTE_MS,
        issuanceMs: 15 * MINUTE_MS,
        pollAfterS,
      })
      await world.pass(HOUR_MS)
      const { orders, requests } = world.ca
      t.same(
        [orders.length, world.store.certificates.size, world.http.published.size],
        [1, 1, 0],
        `Retry-After ${pollAfterS}`,
      )
      t.ok(requests.length < 30 * 12, `${requests.length} requests`)
    }
  },
)

t.test('a CA that says to ask again tomorrow, and is done within minutes, costs only minutes', async (t) => {
  for (const validationMs of [20_000, 5 * MINUTE_MS]) {
    const world = wanting({ ...PEBBLE, validationMs, issuanceMs: 20_000, pollAfterS: 86_400 })
    await world.pass(validationMs + 5 * MINUTE_MS)
    t.same(
      [world.ca.orders.length, world.store.certificates.size],
      [1, 1],
      `validation of ${validationMs} ms`,
    )
  }
})

t.test('a challenge stays while the CA looks at it, though the CA cannot be asked', async (t) => {
  for (const fault of [lostRequest, refusal(429, 'rateLimited', 30)]) {
    const world = wanting({ validationMs: 20_000 })
    await world.pass(100)
    world.ca.fault = fault
    await world.pass(25_000)
    world.ca.fault = null
    await world.pass(2 * MINUTE_MS)
    t.same([world.ca.orders.length, world.store.certificates.size, world.http.published.size], [1, 1, 0])
  }
})

t.test('a name that the CA never sees stays below the limit of failed validations', async (t) => {
  const world = wanting({ sees: () => false })
  for (let minutes = 0; minutes < 24 * 60; minutes += 20) {
    await world.pass(20 * MINUTE_MS)
    world.kill()
  }
  t.same(world.ca.requests.filter(({ status }) => status === 429).length, 0)
  t.ok(world.ca.orders.length <= 13, `${world.ca.orders.length} orders`)
})

t.test(
  'a CA that keeps issuing for another key or name replaces nothing, and stays below the limit for a name',
  async (t) => {
    const { publicKey: key } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
    for (const fault of [{ key }, { names: ['other.example.com'] }]) {
      const world = await withCertificate({ ...PEBBLE, lifetimeMs: 90 * DAY_MS })
      world.ca.behaviour.issues = (terms) => ({ ...terms, ...fault })
      await world.pass(75 * DAY_MS)
      t.equal(world.store.certificates.get(WEB)?.chain, world.ca.issued[0]?.chain)
      t.match(await world.status(WEB), { problem: { code: 'ca-bad-certificate' } })
      t.same(world.ca.requests.filter(({ status }) => status === 429).length, 0)
    }
  },
)

t.test('advice that is odd, or never comes, costs neither time nor certificates', async (t) => {
  const window = (start: number, end: number) =>
    withFields({ suggestedWindow: { start: new Date(start), end: new Date(end) } })
  const now = Date.now()
  const receding: Fault = (serve, asked) => window(asked.at + DAY_MS, asked.at + 2 * DAY_MS)(serve, asked)
  const faults: Readonly<Record<string, Fault>> = {
    inverted: window(now + 1000, now),
    'in the year 9999': window(Date.UTC(9999, 0), Date.UTC(9999, 1)),
    'from 1970 to 9999': window(0, Date.UTC(9999, 1)),
    'always tomorrow': receding,
    'no JSON': (serve) => ({ ...serve(), text: '<html>' }),
    unknown: refusal(404, 'malformed'),
    'a server error': refusal(500, 'serverInternal'),
    'a pause of a week': refusal(429, 'rateLimited', 7 * 86_400),
    silence: () => new Promise(() => {}),
  }
  for (const [what, fault] of Object.entries(faults)) {
    const world = wanting()
    world.ca.fault = at('renewalInfo', fault)
    await world.pass(10_000)
    const leftMs = await leastLeftMs(world, LIFETIME_MS - HOUR_MS)
    t.ok(leftMs > 23 * HOUR_MS, `${what}: ${leftMs} ms were left`)
    t.equal(world.ca.issued.length, 2)
    const { length } = world.ca.asked('renewalInfo')
    t.ok(length <= 160, `${length} questions`)
  }
})

t.test('advice that is always past stays below the limits for a month', async (t) => {
  const world = await withCertificate({
    lifetimeMs: 90 * DAY_MS,
    window: () => ({ start: 0, end: 1000 }),
    renewalInfoAfterS: 86_400,
  })
  await world.pass(30 * DAY_MS)
  t.ok(world.ca.issued.length <= 7, `${world.ca.issued.length} certificates`)
  t.same(
    world.ca.requests.filter(({ status }) => status === 429),
    [],
  )
})

t.test('an order that has expired while the cluster was down is replaced at once', async (t) => {
  for (const step of ['challenge', 'finalize'] as const) {
    const world = wanting({ lifetimeMs: 90 * DAY_MS })
    world.ca.failNext(step, (serve, asked) => {
      world.kill(8 * DAY_MS)
      return lostRequest(serve, asked)
    })
    await world.pass(8 * DAY_MS + 10_000)
    t.same([world.ca.orders.length, world.ca.issued.length, world.store.certificates.size], [2, 1, 1], step)
  }
})

t.test(
  'a CA that loses the account in the middle of an order gives a certificate within minutes',
  async (t) => {
    for (const step of ['authorization', 'challenge', 'finalize', 'certificate'] as const) {
      const world = wanting()
      world.ca.failNext(step, (serve) => {
        for (const account of world.ca.accounts) account.status = 'forgotten'
        return serve()
      })
      await world.pass(2 * MINUTE_MS)
      t.same([world.ca.accounts.length, world.store.certificates.size], [2, 1], step)
    }
  },
)

t.test('`renew` replaces a stuck order at once', async (t) => {
  const world = wanting()
  world.ca.fault = at('certificate', refusal(404, 'malformed'), '/0')
  await world.pass(HOUR_MS)
  t.same([world.ca.orders.length, world.store.certificates.size], [1, 0])
  await world.service.renew([WEB], {})
  await world.pass(10_000)
  t.same([world.ca.orders.length, world.store.certificates.size], [2, 1])
})

t.test('a key that the CA refuses is replaced', async (t) => {
  const world = wanting()
  world.ca.failNext('finalize', refusal(400, 'badCSR'))
  await world.pass(10_000)
  world.set({ keyType: 'ec384' })
  await world.pass(10_000)
  t.equal(world.ca.issued[0]?.key.asymmetricKeyDetails?.namedCurve, 'secp384r1')
})

t.test('the challenge of an order that waits for long is withdrawn', async (t) => {
  const world = wanting()
  world.ca.failNext('challenge', refusal(429, 'rateLimited', 86_400))
  await world.pass(14 * MINUTE_MS)
  t.equal(world.http.published.size, 1)
  await world.pass(2 * MINUTE_MS)
  t.equal(world.http.published.size, 0)
})
