import { generateKeyPairSync } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import t from 'tap'
import { AcmeClient } from '../../../../providers/certificates/acme/client.ts'
import { newKey } from '../../../../providers/certificates/acme/keys.ts'
import { until } from '../../../until.ts'
import { DAY_MS, makeCa } from '../test-ca.ts'
import { Customer, failureOf, signal } from './customer.ts'
import { badGateway, down, FakeCa, type Fault, lostAnswer, refusal, withFields } from './fake-ca/fake-ca.ts'
import type { Step } from './fake-ca/resources.ts'
import { stillClock } from './still-clock.ts'

const names = ['a.example.com']
const silence: Fault = () => new Promise(() => {})

function withHeaders(headers: object, status?: number): Fault {
  return (serve) => {
    const response = serve()
    return { ...response, status: status ?? response.status, headers: { ...response.headers, ...headers } }
  }
}

function withText(change: (text: string) => string): Fault {
  return (serve) => {
    const response = serve()
    return { ...response, text: change(response.text) }
  }
}

async function setUp() {
  const clock = stillClock()
  const ca = new FakeCa({ clock })
  const customer = await Customer.register(ca.client())
  const order = await customer.open(...names)
  const { client, account } = customer
  const calls = {
    newOrder: () => customer.open(...names),
    order: () => client.order(account, order.url, signal),
    authorization: () => client.authorization(account, order.authorizationUrls[0] ?? '', signal),
  }
  const under = <Name extends keyof typeof calls>(step: Name, fault: Fault) => {
    ca.failNext(step, fault)
    return calls[step]() as ReturnType<(typeof calls)[Name]>
  }
  return { clock, ca, customer, client, account, order, calls, under }
}

t.test('an order takes one request for each step, and one nonce', async (t) => {
  const ca = new FakeCa({ reusesAuthorizations: false })
  await (await Customer.register(ca.client())).obtain({ names })
  const steps =
    'directory newNonce newAccount newOrder authorization challenge order finalize order certificate'
  t.equal(ca.requests.map(({ step }) => step).join(' '), steps)
})

t.test('calls at the same time share no nonce', async (t) => {
  const { ca, calls } = await setUp()
  for (let round = 0; round < 2; round++) await Promise.all(Array.from({ length: 40 }, calls.order))
  t.same(ca.violations, [])
  t.equal(ca.asked('order').length, 80)
})

t.test('a refused nonce is replaced, five times at most', async (t) => {
  const { ca, clock, calls } = await setUp()
  await Promise.all(Array.from({ length: 10 }, calls.authorization))
  ca.forgetNonces()
  await calls.order()
  t.same(
    ca.asked('order').map(({ problem }) => problem),
    ['badNonce', null],
  )
  ca.failNext('newOrder', refusal(400, 'badNonce'), 6)
  t.match(await failureOf(calls.newOrder()), { code: 'ACME_UNAVAILABLE', type: 'badNonce' })
  t.equal(ca.asked('newOrder').length, 1 + 6)
  await calls.order()
  clock.advance(DAY_MS)
  await calls.order()
  t.equal(ca.asked('order').length, 4, 'an old nonce is not tried')
})

t.test('a failure says whether the CA may have acted, and the request is not sent again', async (t) => {
  const cases: readonly (readonly [string, Fault, change: string, question: string])[] = [
    ['no connection', down, 'UNAVAILABLE', 'UNAVAILABLE'],
    ['a lost answer', lostAnswer, 'OUTCOME_UNKNOWN', 'UNAVAILABLE'],
    ['a proxy that gives up', badGateway, 'OUTCOME_UNKNOWN', 'UNAVAILABLE'],
    ['a server error', refusal(500, 'serverInternal'), 'OUTCOME_UNKNOWN', 'UNAVAILABLE'],
    ['maintenance', refusal(503, 'serverInternal'), 'UNAVAILABLE', 'UNAVAILABLE'],
    ['a 503 of a proxy', withHeaders({}, 503), 'OUTCOME_UNKNOWN', 'UNAVAILABLE'],
    ['overload', refusal(503, 'rateLimited'), 'RATE_LIMITED', 'RATE_LIMITED'],
    [
      'a 429 of a proxy',
      () => ({ status: 429, headers: {}, text: 'slow down' }),
      'RATE_LIMITED',
      'RATE_LIMITED',
    ],
    ['a refusal', refusal(400, 'caa'), 'REFUSED', 'REFUSED'],
    ['half an answer', withText((text) => text.slice(0, 50)), 'OUTCOME_UNKNOWN', 'BAD_ANSWER'],
    ['a redirect', withHeaders({}, 302), 'OUTCOME_UNKNOWN', 'BAD_ANSWER'],
  ]
  const { ca, under } = await setUp()
  for (const [what, fault, change, question] of cases) {
    t.equal((await failureOf(under('newOrder', fault))).code, `ACME_${change}`, what)
    t.equal((await failureOf(under('order', fault))).code, `ACME_${question}`, what)
  }
  t.same([ca.asked('newOrder').length, ca.asked('order').length], [1 + cases.length, cases.length])
})

t.test('a change that fails before it is sent has a known outcome', async (t) => {
  for (const step of ['directory', 'newNonce'] satisfies Step[]) {
    const { ca, account } = await setUp()
    ca.failNext(step, lostAnswer)
    t.match(await failureOf(ca.client().newOrder(account, { names }, signal)), { code: 'ACME_UNAVAILABLE' })
  }
})

t.test('a call ends with its signal, or after its time', async (t) => {
  const { ca, clock, client, account, under } = await setUp()
  const controller = new AbortController()
  ca.failNext('newOrder', silence)
  const aborted = client.newOrder(account, { names }, controller.signal)
  await until(() => ca.asked('newOrder').length === 2)
  controller.abort(new Error('the lease is lost'))
  await t.rejects(aborted, { message: 'the lease is lost' })
  const before = ca.requests.length
  await t.rejects(client.newOrder(account, { names }, controller.signal), { message: 'the lease is lost' })
  t.equal(ca.requests.length, before)
  const late = failureOf(under('newOrder', silence))
  await until(() => ca.asked('newOrder').length === 3)
  clock.advance(90_000)
  t.match(await late, { code: 'ACME_OUTCOME_UNKNOWN', message: /it took over 90000 ms/ })
})

t.test("Retry-After counts by the CA's clock, and has bounds", async (t) => {
  const { under } = await setUp()
  const date = 'Mon, 01 Jan 2001 00:00:00 GMT'
  const pauseOf = async (value: string) =>
    (await failureOf(under('order', withHeaders({ date, 'retry-after': value }, 429)))).retryAfterMs
  t.equal(await pauseOf('120'), 120_000)
  t.equal(await pauseOf('Mon, 01 Jan 2001 01:00:00 GMT'), 3_600_000)
  t.equal(await pauseOf('Sat, 01 Jan 2000 00:00:00 GMT'), 0)
  t.equal(await pauseOf('9'.repeat(400)), 7 * DAY_MS)
  t.equal(await pauseOf('soon'), null)
})

t.test("the CA's words become one bounded line in quotes", async (t) => {
  const { under } = await setUp()
  const subproblems = Array.from({ length: 500 }, (_, i) => ({
    type: 'urn:ietf:params:acme:error:caa',
    detail: 'x'.repeat(1000),
    identifier: { type: 'dns', value: `n${i}.example.com` },
    subproblems: [{ type: 'deeper' }],
  }))
  const problem = {
    type: 'urn:ietf:params:acme:error:compound',
    detail: 'a\r\n\x1b[2J"b"\u202e',
    subproblems,
  }
  const error = await failureOf(
    under('order', () => ({ status: 403, headers: {}, text: JSON.stringify(problem) })),
  )
  t.match(
    error.message,
    /with compound: "a \[2J'b'" \(caa for "n0.example.com": "x{500}…", .* and 97 more\)$/,
  )
  t.ok(error.message.length < 2000)
  t.match(error.problem?.subproblems[99], { type: 'caa', name: 'n99.example.com', subproblems: [] })
})

t.test('an answer that could mislead the caller is refused', async (t) => {
  const { under } = await setUp()
  const challenge = { type: 'http-01', status: 'pending', url: 'https://ca.test/x', token: 'a'.repeat(43) }
  const cases = [
    ['order', { finalize: 'http://ca.test/finalize' }, 'finalize'],
    ['order', { authorizations: ['https://user:secret@ca.test/'] }, 'authorizations'],
    ['order', { status: 'valid' }, 'certificate'],
    ['order', { status: 'done' }, 'status'],
    ['authorization', { identifier: { type: 'dns', value: 'a`) || Host(`b' } }, 'identifier'],
    ['authorization', { challenges: [{ ...challenge, token: `../${challenge.token}` }] }, 'token'],
    ['authorization', { challenges: [{ ...challenge, token: undefined }] }, 'token'],
  ] as const
  for (const [step, fields, field] of cases)
    t.match(await failureOf(under(step, withFields(fields))), {
      code: 'ACME_BAD_ANSWER',
      message: new RegExp(`${field}$`),
    })
  t.match(await failureOf(under('newOrder', withHeaders({ location: undefined }))), {
    code: 'ACME_OUTCOME_UNKNOWN',
  })
})

t.test('what other CAs do differently is understood', async (t) => {
  const { under } = await setUp()
  t.match(await under('newOrder', withHeaders({ location: '/order/0' })), { url: 'https://ca.test/order/0' })
  const proven = {
    status: 'valid',
    identifier: { value: '*.A.example.com' },
    challenges: [{ type: 'dns-01' }],
  }
  t.match(await under('authorization', withFields(proven)), {
    name: 'a.example.com',
    isWildcard: true,
    challenges: [],
  })
})

t.test('a chain holds certificates and nothing else', async (t) => {
  const { ca, customer } = await setUp()
  const key = await newKey()
  ca.failNext(
    'certificate',
    withText((text) => `issued today\n${text}\n`.replaceAll('\n', '\r\n')),
  )
  t.equal(await customer.obtain({ names }), ca.issued[0]?.chain)
  for (const change of [
    (text: string) => key + text,
    (text: string) => text + key,
    (text: string) => text.slice(0, -100),
    () => '',
  ]) {
    ca.failNext('certificate', withText(change))
    t.match(await failureOf(customer.obtain({ names })), { code: 'ACME_BAD_ANSWER' })
  }
})

t.test('renewal information is asked by the id of RFC 9773, and read with care', async (t) => {
  const { ca, customer, client } = await setUp()
  const issuer = makeCa()
  const issuerKeyId = Buffer.from('69885b6b87464041e1b37b847ba0ae2cde01c8d4', 'hex')
  const foreign = issuer.issue(names, { issuerKeyId, serial: Buffer.from('0087654321', 'hex') })
  t.match(await failureOf(client.renewalInfo(foreign.chain, signal)), { code: 'ACME_REFUSED', status: 404 })
  t.equal(ca.requests.at(-1)?.url, 'https://ca.test/renewalInfo/aYhba4dGQEHhs3uEe6CuLN4ByNQ.AIdlQyE')
  t.equal(await client.renewalInfo(issuer.issue(names).chain, signal), null, 'without the id of its issuer')

  const chain = await customer.obtain({ names })
  for (const [afterS, ms] of [
    [null, 21_600_000],
    [0, 60_000],
    [7200, 7_200_000],
    [1e9, DAY_MS],
  ] as const) {
    ca.behaviour.renewalInfoAfterS = afterS
    t.equal((await client.renewalInfo(chain, signal))?.retryAfterMs, ms)
  }
  const start = '2030-01-02T00:00:00Z'
  for (const end of [start, '2030-01-01T00:00:00Z', '2031', null]) {
    ca.failNext('renewalInfo', withFields({ suggestedWindow: { start, end } }))
    t.match(await failureOf(client.renewalInfo(chain, signal)), { code: 'ACME_BAD_ANSWER' })
  }
})

t.test('nothing is sent by plain HTTP, or with a key that no CA takes', async (t) => {
  const { ca, client } = await setUp()
  const before = ca.requests.length
  const plain = new AcmeClient({ directoryUrl: 'http://ca.test/directory' }, { send: ca.send })
  t.match(await failureOf(plain.directory(signal)), { code: 'ACME_BAD_INPUT' })
  const edwards = generateKeyPairSync('ed25519').privateKey.export({ type: 'pkcs8', format: 'pem' })
  for (const key of [edwards, 'no key'])
    t.match(await failureOf(client.findAccount(key, signal)), { code: 'ACME_BAD_INPUT' })
  t.equal(ca.requests.length, before)
})

t.test('a server that is untrusted, endless or gone is told apart, without its path', async (t) => {
  const authority = makeCa()
  const { chain: cert, key } = authority.issue(['127.0.0.1'])
  const server = createServer({ cert, key }, (_, response) => response.end(' '.repeat(2 ** 21)))
  t.teardown(() => server.close())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const host = `127.0.0.1:${(server.address() as AddressInfo).port}`
  const ask = (roots: string) =>
    failureOf(new AcmeClient({ directoryUrl: `https://${host}/secret`, roots }).directory(signal))
  t.match(await ask(makeCa('Other').root), { code: 'ACME_UNTRUSTED' })
  t.match(await ask(authority.root), { code: 'ACME_UNAVAILABLE', message: /larger than 1 MiB/ })
  server.close().closeAllConnections()
  t.equal((await ask(authority.root)).message, `the CA "${host}" cannot be reached (ECONNREFUSED)`)
})
