// @long
import { createPrivateKey, X509Certificate } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import t from 'tap'
import { DAY_MS, HOUR_MS, MINUTE_MS } from '../../../../providers/certificates/ordering/timing.ts'
import { safety } from '../../../safety.ts'
import { seededRandom } from '../../../seeded-random.ts'
import { type Behaviour, PEBBLE } from '../acme/fake-ca/options.ts'
import { impatienceAt, mishapsOf } from './mishaps.ts'
import { World } from './world.ts'

const WEB = 'web.example.com'
const SLOW = { validationMs: 700, issuanceMs: 700 }
const CAS: Readonly<Record<string, Partial<Behaviour>>> = {
  "Let's Encrypt": { ...SLOW, reusesAuthorizations: false },
  pebble: { ...PEBBLE, ...SLOW },
}
/** From its third request on, a renewal goes like a first order. */
const RENEWAL_REQUESTS = 3
const SEEDS = Number(process.env.CONSTELLATION_TEST_SEEDS ?? 1)

/** Lets the request with this number, in a first order or in a renewal, meet a mishap. Answers its step; null if there is none so late. */
async function orderWith(
  world: World,
  isRenewal: boolean,
  number: number,
  mishap: string,
): Promise<string | null> {
  const { ca } = world
  world.want(WEB)
  if (isRenewal) {
    await world.pass(2 * MINUTE_MS)
    await world.service.renew([WEB], {})
  }
  const index = ca.requests.length + number
  const fault = mishapsOf(world)[mishap]
  ca.fault = (serve, asked) => (asked === ca.requests[index] && fault ? fault(serve, asked) : serve())
  await world.pass(5 * MINUTE_MS)
  return ca.requests[index]?.step ?? null
}

for (const [kind, behaviour] of Object.entries(CAS)) {
  for (const isRenewal of kind === 'pebble' ? [false] : [false, true]) {
    t.test(
      `at ${kind}, ${isRenewal ? 'a renewal' : 'an order'} gives one certificate whichever request fails`,
      async (t) => {
        const count = isRenewal ? 2 : 1
        for (const mishap of Object.keys(mishapsOf(new World()))) {
          const wrong: string[] = []
          const steps = new Set<string>()
          for (let number = 0; number < (isRenewal ? RENEWAL_REQUESTS : Number.POSITIVE_INFINITY); number++) {
            const world = new World(behaviour)
            const step = await orderWith(world, isRenewal, number, mishap)
            if (step === null) break
            steps.add(step)
            const { ca, store, http } = world
            const { attempts, challenges } = await world.book.read('stale')
            // Pebble makes a second order if nobody has heard of the first, and a holder that knows nothing of its end may open one.
            // Such an order costs no certificate.
            const ordersMax =
              count + Number((kind === 'pebble' && step === 'newOrder') || mishap.includes('pause before'))
            const expect = (what: string, seen: unknown, wanted: unknown) => {
              if (!isDeepStrictEqual(seen, wanted))
                wrong.push(`${step} (${number}): ${what}: ${JSON.stringify(seen)}`)
            }
            expect('issued', ca.issued.length, count)
            expect('stored', store.certificates.get(WEB)?.chain === ca.issued.at(-1)?.chain, true)
            expect('accounts', ca.accounts.length, 1)
            expect('orders', ca.orders.length, Math.min(ca.orders.length, ordersMax))
            expect('requests', ca.requests.length, Math.min(ca.requests.length, 20 + 15 * count))
            expect('complaints', [...ca.violations, ...impatienceAt(ca)], [])
            expect(
              'left behind',
              [attempts.size, challenges.size, http.published.size, store.pending.length],
              [0, 0, 0, 0],
            )
          }
          t.same(wrong, [], mishap)
          t.ok(steps.has('newOrder') && (isRenewal || steps.has('certificate')))
        }
      },
    )
  }

  t.test(`at ${kind}, four names stay valid for three weeks while every fifth request fails`, async (t) => {
    const names = ['a', 'b', 'c', 'd'].map((label) => `${label}.example.com`)
    for (let seed = 1; seed <= SEEDS; seed++) {
      const random = seededRandom(seed)
      const world = new World({ ...behaviour, lifetimeMs: 160 * HOUR_MS, renewalInfoAfterS: 86_400 })
      const { ca, store, clock } = world
      const mishaps = Object.values(mishapsOf(world))
      ca.fault = (serve, asked) =>
        mishaps[Math.floor(random() * 5 * mishaps.length)]?.(serve, asked) ?? serve()
      world.afterWrite = () => {
        const chance = random()
        if (chance < 0.02) world.kill()
        else if (chance < 0.04) throw new Error('the outcome is unknown')
      }
      const stored = new Set<string>()
      const lapsed = new Set<string>()
      store.onChange(() => {
        for (const { chain } of store.certificates.values()) stored.add(chain)
      })
      world.want(...names)
      await world.pass(DAY_MS)
      await world.pass(20 * DAY_MS, () => {
        for (const name of names)
          if ((store.certificates.get(name)?.notAfter ?? 0) <= clock.wall()) lapsed.add(name)
      })
      ca.fault = null
      await world.pass(7 * HOUR_MS)
      const wasted = ca.issued.filter(({ chain, at }) => !stored.has(chain) && at < clock.wall() - MINUTE_MS)
      t.same(
        wasted.map(({ order }) => order.id),
        [],
        safety(`seed ${seed}: every certificate that was issued was stored`),
      )
      t.same([[...lapsed], ca.violations, ca.accounts.length], [[], [], 1], `seed ${seed}`)
      t.ok(ca.issued.length <= names.length * 7, `${ca.issued.length} certificates`)
      t.ok(ca.requests.length < 50 * ca.issued.length, `${ca.requests.length} requests`)
      for (const name of names) {
        const leaf = new X509Certificate(store.certificates.get(name)?.chain ?? '')
        t.ok(leaf.checkPrivateKey(createPrivateKey(store.keyOf(name) ?? '')))
      }
    }
  })
}
