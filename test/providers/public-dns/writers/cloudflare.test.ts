import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { build } from 'esbuild'
import t, { type Test } from 'tap'
import { RequestBudget } from '../../../../providers/public-dns/cloudflare/request-budget.ts'
import { retryAfterMs } from '../../../../providers/public-dns/writing/http.ts'
import { shakeCloudflare } from '../../../../scripts/shake-cloudflare.ts'
import { until } from '../../../until.ts'
import { type FakeCloudflare, startCloudflare, ZONE_ID } from '../servers/cloudflare.ts'
import { writerConformance } from './conformance.ts'
import {
  at,
  create,
  drop,
  failures,
  fencing,
  kinds,
  move,
  ONE,
  SIX,
  set,
  signal,
  THREE,
  TWO,
  write,
} from './steps.ts'

const APP = at('app')

async function start(t: Test): Promise<FakeCloudflare> {
  const fake = await startCloudflare()
  t.teardown(() => fake.stop())
  return fake
}

const broken = ({ oracles }: FakeCloudflare): readonly string[] =>
  Object.entries(oracles).flatMap(([name, found]) => (found.length > 0 ? [name] : []))

t.test('Cloudflare', async (t) => {
  const fake = await startCloudflare()
  fake.store.recordsMax = 1000
  await writerConformance(t, fake)
})

t.test('a zone is found although Cloudflare spells it in Unicode', async (t) => {
  const zone = 'xn--grtnerei-0za.test'
  const fake = await startCloudflare({ zone })
  t.teardown(() => fake.stop())
  t.equal(await failures(fake.writer()), '')
})

t.test('a full zone takes what fits and every move, in few requests', async (t) => {
  const fake = await start(t)
  await write(fake.writer(), [create(APP, ONE), create(at('grows'), ONE)])
  for (let i = 0; i < 195; i++) await fake.add(at(`theirs-${i}`), 'A', ONE)
  const names = Array.from({ length: 23 }, (_, i) => create(at(`new-${i}`), ONE))
  const refusals = await write(fake.writer(), [...names, move(APP, ONE, TWO)])
  t.equal(refusals.filter(({ why }) => /zone is full/.test(why)).length, 20)
  t.equal(fake.store.history[2]?.after?.name, APP, 'the move goes first')
  t.ok(fake.faults.requests.write <= 10, `${fake.faults.requests.write} writes`)
  const grows = { before: set(at('grows'), ONE), after: set(at('grows'), TWO, THREE) }
  t.strictSame(kinds(await write(fake.writer(), [grows])), ['denied'])
  t.strictSame(
    await fake.addresses(at('grows')),
    [TWO],
    'a name that cannot grow still leaves its old address',
  )
})

t.test('the name of a Worker is a conflict', async (t) => {
  const fake = await start(t)
  fake.store.workerNames.add(APP)
  t.strictSame(
    [kinds(await write(fake.writer(), [create(APP, ONE)])), fake.faults.requests.write],
    [['conflict'], 1],
  )
})

t.test('a bad token is told from one that lacks a right or is bound to other hosts', async (t) => {
  const fake = await start(t)
  for (const [message, advice] of [
    ['Invalid access token', /^credentials: .*valid API token/],
    ['Unauthorized to access requested resource', /^zone: .*Zone . Read/],
    [`Cannot use the access token from location: ${ONE}`, /^credentials: .*IP address filter/],
  ] as const) {
    fake.switches.forbids = message
    t.match(await failures(fake.writer()), advice)
  }
})

for (const hasBatches of [true, false]) {
  t.test(`a name is never without an address, ${hasBatches ? 'with' : 'without'} batches`, async (t) => {
    const fake = await start(t)
    fake.switches.hasBatches = hasBatches
    const writer = fake.writer()
    const bad = { before: null, after: { ...set(at('bad'), ONE), ttlSeconds: 2 } }
    t.match(await write(writer, [bad, create(APP, ONE)]), [{ change: bad, kind: 'denied', why: /9021/ }])
    t.strictSame(await write(writer, [{ before: set(APP, ONE), after: set(APP, ONE, TWO) }]), [])
    t.strictSame(await write(writer, [{ before: set(APP, ONE, TWO), after: set(APP, THREE) }]), [])
    t.strictSame(await write(writer, [drop(APP, THREE), create(APP, SIX)]), [])
    t.strictSame(await fake.addresses(APP), [SIX])
    t.strictSame(broken(fake), [])
  })
}

t.test('an earlier holder stops at a higher token, but a request on its way lands', async (t) => {
  const fake = await start(t)
  const [earlier, later] = [fake.writer(), fake.writer()]
  await write(earlier, [create(APP, ONE)], fencing(9))
  const reading = await earlier.read([], signal)
  const held = fake.faults.hold('write')
  const late = write(earlier, [move(APP, ONE, TWO)], fencing(9))
  await held.arrived
  await write(later, [move(APP, ONE, THREE)])
  await t.rejects(earlier.apply([create(at('new'), ONE)], reading, fencing(9), signal), {
    code: 'DNS_FENCED',
  })
  t.strictSame(broken(fake), [])
  await held.release()
  await late
  t.strictSame(broken(fake), ['staleWrites'])
  t.strictSame(await write(later, [move(APP, TWO, THREE)]), [], 'the next round mends it')
})

t.test('an alias that appears during the write is a conflict', async (t) => {
  const fake = await start(t)
  const held = fake.faults.hold('write')
  const writing = write(fake.writer(), [create(APP, ONE), create(at('free'), ONE)])
  await held.arrived
  await fake.add(APP, 'CNAME', 'other.example')
  await held.release()
  t.strictSame(kinds(await writing), ['conflict'])
  t.strictSame(await fake.addresses(at('free')), [ONE])
})

t.test('a listing counts only with all its pages', async (t) => {
  const fake = await start(t)
  const writer = fake.writer({ zoneId: ZONE_ID })
  for (const label of 'abcde') await fake.add(at(label), 'A', ONE)
  fake.switches.pageRecordsMax = 2
  t.equal((await writer.read([], signal)).records.length, 5)
  t.equal(fake.faults.requests.read, 3)
  fake.faults.next('read', null)
  const held = fake.faults.hold('read')
  const reading = writer.read([], signal)
  await held.arrived
  await fake.remove(at('a'), 'A', ONE)
  await held.release()
  t.strictSame(
    (await reading).records.map(({ name }) => name),
    [...'bcde'].map(at),
    'after an edit between two pages',
  )
  fake.switches.pagesMax = 1
  await t.rejects(writer.read([], signal), { code: 'DNS_UNAVAILABLE', message: /2 of 4/ })
})

t.test('a 429 is not repeated, and nothing is sent during its pause', async (t) => {
  const fake = await start(t)
  const writer = fake.writer()
  fake.faults.next('write', 'rate-limit')
  const began = performance.now()
  await t.rejects(write(writer, [create(APP, ONE)]), { code: 'DNS_RATE_LIMITED', retryAfterMs: 1000 })
  await until(() => writer.read([], signal))
  t.ok(performance.now() - began >= 1000)
  t.strictSame(fake.faults.requests, { read: 4, write: 1 })
  const headers = ['7', '0', '99999', 'soon', null, new Date(20_000).toUTCString()]
  t.strictSame(
    headers.map((header) => retryAfterMs(header, 0)),
    [7000, 1000, 300_000, 30_000, 30_000, 20_000],
  )
})

t.test('a writer that never rests makes 700 requests in five minutes', async (t) => {
  const budget = new RequestBudget()
  let sent = 0
  for (let nowMs = budget.book(0); nowMs <= 300_000 && sent < 2000; nowMs += budget.book(nowMs)) sent++
  t.equal(sent, 700)
})

t.test('a writer waits while another zone has used up their budget', async (t) => {
  const fake = await start(t)
  const budget = new RequestBudget()
  const began = performance.now()
  for (let i = 0; i < 100; i++) budget.book(began)
  await fake.writer({ budget, zoneId: ZONE_ID }).read([], signal)
  t.ok(performance.now() - began > 450)
})

t.test("a person's comment stays, and never stops a move", async (t) => {
  const fake = await start(t)
  const record = { type: 'A', content: ONE, ttl: 60 }
  const [fits, long] = ['x'.repeat(76), 'y'.repeat(77)]
  fake.store.transact(
    {
      posts: [
        { ...record, name: APP, comment: fits },
        { ...record, name: at('long'), comment: long },
      ],
    },
    'person',
  )
  t.strictSame(kinds(await write(fake.writer(), [move(APP, ONE, ONE), move(at('long'), ONE, ONE)])), [
    'denied',
  ])
  t.strictSame(
    [...fake.store.records.values()].map(({ comment }) => comment),
    [`constellation:home;t=10 ${fits}`, long],
  )
  t.strictSame(await write(fake.writer(), [move(APP, ONE, TWO)], fencing(1000)), [])
})

t.test('a private address is not proxied', async (t) => {
  const sets = [ONE, '100.64.0.1', 'fd00::1'].map((address) => ({ ...set(APP, address), proxied: true }))
  const normalised = await (await start(t)).writer().normalise(sets, signal)
  t.strictSame(
    normalised.map(({ proxied, ttlSeconds }) => `${proxied} ${ttlSeconds}`),
    ['true 1', 'false 60', 'false 60'],
  )
})

t.test('check names the step that fails, and never the token', async (t) => {
  const fake = await start(t)
  await fake.add(APP, 'A', ONE)
  t.match(await failures(fake.writer({ zoneId: 'abc' })), /^zone: .*7003/)
  t.match(await failures(fake.writer({ zoneId: ZONE_ID, zone: 'other.example' })), /^zone: .*another zone/)
  for (const lacking of ['read', 'write', 'zone']) {
    fake.switches.rights = (['zone', 'read', 'write'] as const).filter((right) => right !== lacking)
    t.match(await failures(fake.writer()), new RegExp(`^${lacking}: .*Zone / .*$`))
    await t.rejects(write(fake.writer(), [create(APP, SIX)]), { code: 'DNS_DENIED' })
  }
  const writer = fake.writer({ zoneId: ZONE_ID })
  t.equal(await failures(writer), '')
  for (const text of ['s3cret', 'TOKEN=s3cret', 's3cret\ns3cret', '']) {
    writeFileSync(fake.options.tokenFile, text)
    t.match(await failures(writer), /^credentials: (?!.*s3cret).*$/)
  }
  rmSync(fake.options.tokenFile)
  t.match(await failures(writer), /^credentials: .* does not exist/)
})

t.test('the oracles notice what they are for', async (t) => {
  const fake = await start(t)
  await fake.add(APP, 'A', ONE)
  const records = [...fake.store.records.values()]
  t.throws(() => fake.store.transact({ posts: records }, 'writer'), /The same record exists/)
  fake.store.transact({ patches: records }, 'writer')
  fake.store.transact({ deletes: records, posts: records }, 'writer')
  t.strictSame(broken(fake), ['idleWrites', 'foreignChanges', 'emptiedNames', 'duplicates'])
})

t.test('the bundle holds only a small part of the package, and loads it on demand', async (t) => {
  const { metafile } = await build({
    entryPoints: [join(import.meta.dirname, '../../../../providers/public-dns/cloudflare/writer.ts')],
    bundle: true,
    platform: 'node',
    format: 'cjs',
    minifySyntax: true,
    minifyWhitespace: true,
    metafile: true,
    plugins: [shakeCloudflare()],
    write: false,
  })
  const inputs = Object.values(metafile.outputs).flatMap((output) => Object.entries(output.inputs))
  const bytes = inputs.reduce(
    (sum, [path, input]) => sum + (/node_modules.cloudflare|sdk\.ts/.test(path) ? input.bytesInOutput : 0),
    0,
  )
  t.ok(bytes > 0 && bytes < 60_000, `${bytes} bytes of the package`)
  const imports = Object.values(metafile.inputs).flatMap((input) => input.imports)
  t.strictSame(
    imports.filter(({ path }) => path.endsWith('/sdk.ts')).map(({ kind }) => kind),
    ['dynamic-import'],
  )
})
