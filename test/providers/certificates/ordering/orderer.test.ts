import { createPrivateKey, generateKeyPairSync, X509Certificate } from 'node:crypto'
import t from 'tap'
import { newKey } from '../../../../providers/certificates/acme/keys.ts'
import { DAY_MS, HOUR_MS, MINUTE_MS } from '../../../../providers/certificates/ordering/timing.ts'
import { lostAnswer, refusal } from '../acme/fake-ca/fake-ca.ts'
import { PEBBLE } from '../acme/fake-ca/options.ts'
import { World } from './world.ts'

const WEB = 'web.example.com'

t.test('one label gives one account, one order and one certificate, and leaves nothing behind', async (t) => {
  const world = new World()
  world.want(WEB)
  t.match(await world.status(WEB), { state: 'waiting', challenge: 'http-01', wantedBy: [`router ${WEB}`] })
  await world.pass(DAY_MS)
  const { ca, store } = world
  t.same([ca.accounts.length, ca.orders.length, ca.issued.length, ca.violations], [1, 1, 1, []])
  const leaf = new X509Certificate(store.certificates.get(WEB)?.chain ?? '')
  t.ok(leaf.checkPrivateKey(createPrivateKey(store.keyOf(WEB) ?? '')))
  t.match(await world.status(WEB), { state: 'valid', coveredBy: [WEB], problem: null })
  const { attempts, challenges } = await world.book.read('stale')
  t.same([attempts.size, challenges.size, world.http.published.size, store.pending], [0, 0, 0, []])
  t.match(await world.metrics.metrics(), /attempts_total\{result="issued"\} 1\n/)
  t.notMatch(world.logged.join(), /PRIVATE KEY/)
})

t.test('nothing is decided while wishes may be missing', async (t) => {
  const world = new World()
  world.wish({ names: [WEB], gap: 'its catalog is not complete yet' })
  await world.pass(HOUR_MS)
  t.same(world.ca.requests, [])
})

t.test(
  'a challenge that the cluster cannot see itself costs nothing at the CA, and holds up no other name',
  async (t) => {
    const world = new World()
    world.http.fails = (name) => name.startsWith('bad')
    const bad = Array.from({ length: 9 }, (_, at) => `bad${at}.example.com`)
    world.want(...bad)
    await world.pass(10 * MINUTE_MS)
    t.same(world.ca.requests, [])
    t.match(await world.status('bad0.example.com'), {
      state: 'failing',
      failures: 4,
      problem: { code: 'http-01-broken' },
    })
    world.want(...bad, WEB)
    await world.pass(5000)
    t.same([[...world.store.certificates.keys()], world.http.published.size], [[WEB], 0])
  },
)

t.test('a name that the CA rejects holds up no other', async (t) => {
  const world = new World({ rejects: (name) => (name.startsWith('a') ? 'rejectedIdentifier' : null) })
  world.want('a.example.com')
  await world.pass(HOUR_MS)
  world.want('a.example.com', WEB)
  await world.pass(5000)
  t.match(await world.service.orders(), [
    { problem: { code: 'ca-refuses', message: /rejectedIdentifier/ } },
    { state: 'valid' },
  ])
})

for (const [kind, behaviour] of Object.entries({ "Let's Encrypt": {}, pebble: PEBBLE })) {
  for (const fault of ['dies', 'loses the answer']) {
    t.test(
      `with ${kind}, a holder that ${fault} at any write leads to one certificate within seconds`,
      async (t) => {
        for (let at = 1, writes = at; writes >= at - 1; at++) {
          const world = new World({ ...behaviour, validationMs: 2000, issuanceMs: 2000 })
          writes = 0
          world.afterWrite = () => {
            if (++writes !== at) return
            if (fault === 'dies') world.kill()
            else throw new Error('the outcome is unknown')
          }
          world.want(WEB)
          await world.pass(30_000)
          const { ca, http, store } = world
          const seen = [
            ca.accounts.length,
            ca.orders.length,
            ca.issued.length,
            http.published.size,
            store.certificates.size,
          ]
          t.same([...seen, ca.violations], [1, 1, 1, 0, 1, []], `write ${at}`)
        }
      },
    )
  }
}

t.test('the next holder fetches the certificate of an order whose answer was lost', async (t) => {
  const world = new World(PEBBLE)
  world.ca.failNext('finalize', (serve, asked) => {
    world.kill()
    return lostAnswer(serve, asked)
  })
  world.want(WEB)
  await world.pass(10_000)
  t.same([world.ca.orders.length, world.ca.issued.length, world.store.certificates.size], [1, 1, 1])
})

t.test('holders that die again and again wait ever longer', async (t) => {
  const world = new World()
  world.ca.failNext(
    'newOrder',
    (serve) => {
      world.kill()
      return serve()
    },
    1000,
  )
  world.want(WEB)
  await world.pass(HOUR_MS)
  t.equal(world.ca.asked('newOrder').length, 9)
})

t.test(
  "a dead holder's challenge is withdrawn though ordering is off and the solver fails at first",
  async (t) => {
    const world = new World({ validationMs: 10_000 })
    world.want(WEB)
    await world.pass(1000)
    world.kill()
    world.set(null)
    world.http.isWithdrawing = false
    await world.pass(10_000)
    t.equal(world.http.published.size, 1)
    world.http.isWithdrawing = true
    await world.pass(MINUTE_MS)
    t.same([world.http.published.size, (await world.book.read('stale')).challenges.size], [0, 0])
  },
)

t.test('a certificate that does not fit is not stored, and the next order waits for hours', async (t) => {
  const faults = {
    'another key': () => ({ key: generateKeyPairSync('ec', { namedCurve: 'P-256' }).publicKey }),
    'is for "other': () => ({ names: ['other.example.com'] }),
    'ends at': () => ({ notAfter: Date.now() - HOUR_MS }),
    'valid only from': () => ({ notBefore: Date.now() + DAY_MS }),
  }
  for (const [words, fault] of Object.entries(faults)) {
    const world = new World({ issues: (terms) => ({ ...terms, ...fault() }) })
    world.want(WEB)
    await world.pass(5 * HOUR_MS)
    t.same([world.store.certificates.size, world.ca.issued.length], [0, 1], words)
    t.match(await world.status(WEB), { problem: { code: 'ca-bad-certificate', message: new RegExp(words) } })
  }
})

t.test(
  'orders that begin together share one account, and one that the CA has lost is made anew once',
  async (t) => {
    for (const status of ['forgotten', 'deactivated'] as const) {
      const world = new World()
      world.want('a.example.com', 'b.example.com', 'c.example.com')
      await world.pass(10_000)
      t.equal(world.ca.accounts.length, 1)
      for (const account of world.ca.accounts) account.status = status
      world.want('d.example.com', 'e.example.com', 'f.example.com')
      await world.pass(10_000)
      t.same([world.ca.accounts.length, world.store.certificates.size], [2, 6], status)
    }
  },
)

t.test('an imported account is used', async (t) => {
  const world = new World()
  const key = await newKey()
  const { url } = await world.ca.client().createAccount(key, { email: null }, new AbortController().signal)
  await world.book.write([world.store.storingAccount(url, { url, key })], {})
  world.want(WEB)
  await world.pass(10_000)
  t.same([world.ca.accounts.length, world.ca.issued.length], [1, 1])
})

t.test(
  'a missing binding and an unknown profile are named, and the right setting works at once',
  async (t) => {
    const hmacKey = Buffer.from('a key of the CA for this customer').toString('base64url')
    const world = new World({ externalAccounts: { kid: hmacKey } })
    world.want(WEB)
    await world.pass(HOUR_MS)
    t.match(await world.status(WEB), {
      problem: { code: 'ca-account-refused', message: /external account binding/ },
    })
    world.set({ externalAccount: { keyId: 'kid', hmacKey: 'd3Jvbmc' } })
    await world.pass(1000)
    t.match(await world.status(WEB), {
      problem: { code: 'ca-account-refused', message: /request for an account/ },
    })
    world.set({ externalAccount: { keyId: 'kid', hmacKey }, profile: 'short' })
    await world.pass(1000)
    t.match(await world.status(WEB), { problem: { code: 'ca-refuses', message: /offers .*"shortlived"/ } })
    world.set({ profile: 'shortlived', keyType: 'ec384' })
    await world.pass(5000)
    const { chain = '', notAfter = 0 } = world.store.certificates.get(WEB) ?? {}
    t.ok(notAfter - world.clock.wall() < 7 * DAY_MS)
    t.equal(new X509Certificate(chain).publicKey.asymmetricKeyDetails?.namedCurve, 'secp384r1')
  },
)

t.test(
  'after a failed validation only the staging CA is tried until it is content, and it issues nothing',
  async (t) => {
    const world = new World()
    const { ca, other } = world
    const { sees } = ca.behaviour
    ca.behaviour.sees = other.behaviour.sees = () => false
    world.set({ stagingDirectory: other.directoryUrl })
    world.want(WEB)
    await world.pass(20 * MINUTE_MS)
    t.same([ca.orders.length, other.orders.length], [1, 4])
    t.match(await world.status(WEB), {
      problem: { code: 'ca-validation-failed', message: /^at the staging CA/ },
    })
    ca.behaviour.sees = other.behaviour.sees = sees
    await world.pass(20 * MINUTE_MS)
    t.same([ca.issued.length, other.issued.length], [1, 0])
  },
)

t.test('trouble of the staging CA holds up no order', async (t) => {
  const world = new World()
  const { sees } = world.ca.behaviour
  world.ca.behaviour.sees = () => false
  world.other.fault = refusal(503, 'serverInternal', 3600)
  world.set({ stagingDirectory: world.other.directoryUrl })
  world.want(WEB)
  await world.pass(2 * MINUTE_MS)
  world.ca.behaviour.sees = sees
  await world.pass(2 * MINUTE_MS)
  t.same([world.ca.issued.length, world.other.requests.length], [1, 1])
})

t.test(
  'names in a zone share a wildcard, and fall back to HTTP-01 one by one if DNS-01 keeps failing',
  async (t) => {
    const names = ['a.example.com', 'b.example.com']
    const inZone = () => {
      const world = new World()
      world.dns.isServing = true
      world.wish({ zones: ['example.com'] })
      world.want(...names)
      return world
    }
    const sound = inZone()
    await sound.pass(10_000)
    t.same([[...sound.store.certificates.keys()], sound.http.presented], [['*.example.com'], 0])

    const refusing = inZone()
    refusing.dns.fails = () => true
    refusing.http.fails = (name) => name === 'b.example.com'
    await refusing.pass(10_000)
    t.match(await refusing.service.orders(), [{ id: '*.example.com', problem: { code: 'dns-01-broken' } }])
    await refusing.pass(MINUTE_MS)
    t.match(await refusing.service.orders(), [
      { state: 'valid' },
      { problem: { code: 'dns-01-broken', also: { code: 'http-01-broken' } } },
    ])
    await refusing.pass(20 * DAY_MS)
    t.same([refusing.ca.issued.length, refusing.dns.published.size], [1, 0])
  },
)
