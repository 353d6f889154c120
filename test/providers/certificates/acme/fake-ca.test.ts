import t from 'tap'
import { AcmeClient } from '../../../../providers/certificates/acme/client.ts'
import { newKey } from '../../../../providers/certificates/acme/keys.ts'
import { fieldsOf } from '../../../../runtime/json.ts'
import { DAY_MS } from '../test-ca.ts'
import { bindsAccounts, conforms, EXTERNAL_ACCOUNTS, PROFILE } from './conformance.ts'
import { Customer, failureOf, signal } from './customer.ts'
import { FakeCa } from './fake-ca/fake-ca.ts'
import { LETS_ENCRYPT, PEBBLE } from './fake-ca/options.ts'
import { stillClock } from './still-clock.ts'

const names = ['a.example.com']

t.test('over HTTPS, it does what pebble does', async (t) => {
  const published = new Set<string>()
  const ca = new FakeCa({
    ...PEBBLE,
    window: LETS_ENCRYPT.window,
    profilesMs: { [PROFILE.name]: PROFILE.lifetimeS * 1000 },
    sees: ({ type, name, keyAuthorization }) => published.has(`${type} ${name} ${keyAuthorization}`),
  })
  const { serverRoot, close } = await ca.listen()
  t.teardown(close)
  const client = new AcmeClient({ directoryUrl: ca.directoryUrl, roots: serverRoot })
  await conforms(t, {
    client,
    root: ca.root,
    publish: ({ type }, name, answer) => published.add(`${type} ${name} ${answer}`),
  })
  t.same(ca.violations, [])
})

t.test('it binds accounts as pebble does', (t) =>
  bindsAccounts(t, new FakeCa({ externalAccounts: EXTERNAL_ACCOUNTS }).client()),
)

t.test('it notes what no correct client does', async (t) => {
  const ca = new FakeCa()
  const customer = await Customer.register(ca.client())
  const order = await customer.prove(await customer.open(...names))
  const sent: Parameters<FakeCa['send']>[] = []
  const send: FakeCa['send'] = (url, request) => {
    sent.push([url, request])
    return ca.send(url, request)
  }
  const client = new AcmeClient({ directoryUrl: ca.directoryUrl }, { send })
  const { account } = customer
  await failureOf(client.order({ ...account, key: await newKey() }, order.url, signal))
  const [url, request] = sent.at(-1) ?? ['', { bytesMax: 0 }]
  await ca.send(url, request)
  await ca.send(order.finalizeUrl, request)
  await failureOf(client.finalize(account, order, account.key, signal))
  await failureOf(client.finalize(account, { ...order, names: ['b.example.com'] }, await newKey(), signal))
  t.same(ca.violations, [
    'order: the signature is wrong',
    'order: the nonce was used before',
    'finalize: the header has another url',
    'finalize: the request has the key of an account',
    'finalize: the request has other names than the order',
  ])
})

t.test('it reuses open orders and valid authorizations, until they expire', async (t) => {
  const clock = stillClock()
  const customer = await Customer.register(new FakeCa({ clock }).client())
  const first = await customer.open(...names)
  t.equal((await customer.open(...names)).url, first.url)
  clock.advance(7 * DAY_MS)
  t.match(await customer.client.order(customer.account, first.url, signal), { status: 'invalid' })
  await customer.obtain({ names })
  t.match(await customer.open(...names), { status: 'ready' })
  clock.advance(30 * DAY_MS)
  t.match(await customer.open(...names), { status: 'pending' })
})

t.test(
  'the sixth certificate for a name waits a fifth of a week, but a renewal in its window does not',
  async (t) => {
    const clock = stillClock()
    const ca = new FakeCa({ clock, lifetimeMs: 3_600_000 })
    const customer = await Customer.register(ca.client())
    for (let i = 0; i < 5; i++) await customer.obtain({ names })
    const renewal = { names, replaces: ca.issued[4]?.chain ?? '' }
    t.match(await failureOf(customer.obtain(renewal)), {
      code: 'ACME_RATE_LIMITED',
      retryAfterMs: (7 * DAY_MS) / 5,
    })
    clock.advance(2_400_000)
    await customer.obtain(renewal)
    t.equal(fieldsOf(ca.asked('newOrder').at(-1)?.payload).replaces, ca.issued[4]?.id)
    clock.advance((7 * DAY_MS) / 5 - 2_400_000)
    await customer.obtain({ names })
    t.equal(ca.issued.length, 7)
  },
)

t.test('the other limits hold too', async (t) => {
  const limit = { count: 2, periodMs: 3_600_000 }
  const third = async (ca: FakeCa, act: (customer: Customer, i: number) => Promise<unknown>) => {
    const customer = await Customer.register(ca.client())
    await act(customer, 0)
    await act(customer, 1)
    return failureOf(act(customer, 2))
  }
  const clock = stillClock()
  const failing = new FakeCa({ clock, sees: () => false, limits: { failuresPerName: limit } })
  const expected = { code: 'ACME_RATE_LIMITED', retryAfterMs: 1_800_000 }
  t.match(await third(failing, async (customer) => customer.prove(await customer.open(...names))), expected)
  t.match(
    await third(new FakeCa({ clock, limits: { ordersPerAccount: limit } }), (customer, i) =>
      customer.open(`n${i}.example.com`),
    ),
    expected,
  )
  t.match(
    await third(new FakeCa({ clock, limits: { certificatesPerDomain: limit } }), (customer, i) =>
      customer.obtain({ names: [`n${i}.example.com`] }),
    ),
    expected,
  )
})
