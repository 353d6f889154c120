import t, { type Test } from 'tap'
import { Faults } from '../servers/faults.ts'
import { type Reply, startHttpServer } from '../servers/http-server.ts'
import { ZONE } from '../servers/test-zone.ts'
import { type FakeWebhook, startWebhook } from '../servers/webhook.ts'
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
  owners,
  SIX,
  set,
  signal,
  THREE,
  TWO,
  write,
} from './steps.ts'

const APP = at('app')

async function start(t: Test, quirks: Partial<FakeWebhook['quirks']> = {}): Promise<FakeWebhook> {
  const fake = await startWebhook()
  Object.assign(fake.quirks, quirks)
  t.teardown(() => fake.stop())
  return fake
}

t.test('a plugin with markers', async (t) => writerConformance(t, await startWebhook()))

t.test('a plugin without markers', async (t) => writerConformance(t, await startWebhook({ markers: false })))

t.test('a 500 in the middle of a write refuses only the record that caused it', async (t) => {
  const fake = await start(t, { refuses: /^\*/ })
  const changes = [create(APP, ONE), create(at('*'), ONE), create(ZONE, ONE)]
  t.strictSame(
    (await write(fake.writer(), changes)).map(({ change }) => change),
    [changes[1]],
  )
  t.equal((await fake.records()).length, 4, 'two addresses and their markers')
  fake.quirks.failsAfterApplying = true
  t.strictSame(await write(fake.writer(), [drop(APP, ONE), create(APP, SIX)]), [])
  t.strictSame(await owners(fake.writer(), APP), { [SIX]: 'home' })
  t.strictSame(fake.emptiedNames, [])
})

t.test('no address is written without its marker', async (t) => {
  const fake = await start(t, { holdsTexts: false })
  t.match(await write(fake.writer(), [create(APP, ONE)]), [{ kind: 'denied', why: /set markers to false/ }])
  await write(
    fake.writer(),
    [...'abcdefgh'].map((label) => create(at(label), ONE)),
  )
  t.equal(fake.faults.requests.write, 2, 'one write in a round shows that')
  t.strictSame(await fake.records(), [])
})

t.test('a plugin with one target and no TTL comes to rest, and loses no foreign address', async (t) => {
  const fake = await start(t, { targetsMax: 1, listsTtls: false })
  const writer = fake.writer()
  t.strictSame(await write(writer, [create(APP, ONE)]), [])
  t.match((await writer.read([], signal)).records, [{ value: ONE, ttlSeconds: 0 }])
  t.strictSame(await writer.normalise([set(APP, ONE, TWO)], signal), [{ ...set(APP, ONE), ttlSeconds: 0 }])
  await fake.add(ZONE, 'A', THREE)
  t.match(await write(writer, [create(ZONE, ONE)]), [{ why: /cannot hold all/ }])
  t.strictSame(await fake.addresses(ZONE), [THREE])
})

t.test('between marker and address, an edit and the end of the lease are noticed', async (t) => {
  const fake = await start(t)
  await write(fake.writer(), [create(APP, ONE)])
  for (const edit of [fake.add, fake.remove]) {
    const held = fake.faults.hold('write')
    const writing = write(fake.writer(), [move(APP, ONE, TWO)])
    await held.arrived
    await edit(APP, 'A', THREE)
    await held.release()
    t.strictSame(kinds(await writing), ['conflict'])
  }
  const writes = fake.faults.requests.write
  const ending = { ...fencing(), holds: () => fake.faults.requests.write === writes }
  await t.rejects(write(fake.writer(), [move(APP, ONE, TWO)], ending), { code: 'DNS_FENCED' })
  t.strictSame(await fake.addresses(APP), [ONE])
})

t.test("the plugin's spelling and properties are respected", async (t) => {
  const fake = await start(t)
  const providerSpecific = [{ name: 'comment', value: 'mine' }]
  const endpoint = { dnsName: APP, recordType: 'AAAA', targets: ['2001:0DB8:0:0:0:0:0:6'], providerSpecific }
  fake.endpoints.set(`AAAA ${APP}`, endpoint)
  fake.endpoints.set(`A ${APP}`, { dnsName: APP, recordType: 'A', targets: [ONE], setIdentifier: 'blue' })
  await fake.add('other.example', 'A', ONE)
  t.equal((await fake.writer().read([], signal)).records.length, 2)
  t.match(await write(fake.writer(), [move(APP, SIX, '2001:db8::7'), move(APP, ONE, TWO)]), [
    { why: /routing policy/ },
  ])
  t.match(fake.endpoints.get(`AAAA ${APP}`), { targets: ['2001:db8::7'], providerSpecific })
})

t.test('the domain filter decides which names are served', async (t) => {
  const fake = await start(t)
  for (const [filter, names] of [
    [{}, [ZONE, APP]],
    [{ filters: ['Example.'] }, [ZONE, APP]],
    [{ include: [`.${ZONE}`] }, [APP]],
    [{ include: null, exclude: [APP] }, [ZONE]],
  ]) {
    fake.quirks.filter = filter
    t.strictSame(
      (await fake.writer().normalise([set(ZONE, ONE), set(APP, ONE)], signal)).map(({ name }) => name),
      names,
    )
  }
  fake.quirks.filter = { include: ['other.example'] }
  t.match(await failures(fake.writer()), /^zone: .*domain filter$/)
  await t.rejects(fake.writer().read([], signal), { code: 'DNS_DENIED' })
})

t.test('a filter and names in Unicode mean the same as in punycode', async (t) => {
  const zone = 'xn--grtnerei-0za.test'
  const fake = await start(t, { filter: { include: ['gärtnerei.test'] } })
  await fake.add('*.Gärtnerei.test', 'A', ONE)
  t.strictSame(await owners(fake.writer({ zone }), `*.${zone}`), { [ONE]: null })
})

t.test('check tells another server from a plugin', async (t) => {
  const fake = await start(t)
  const replies: Reply[] = [
    { status: 200, json: {} },
    { status: 307, headers: { location: fake.options.url } },
    { status: 200, json: 'x'.repeat(33 * 1024 * 1024) },
  ]
  const other = await startHttpServer(new Faults(), {
    kindOf: () => 'read',
    answer: () => replies.shift() ?? { status: 404 },
  })
  t.teardown(other.stop)
  for (const why of [/^server: .*not that of/, /^server: .*HTTP 307/, /^server: .*32 MiB/]) {
    t.match(await failures(fake.writer({ url: other.url })), why)
  }
  t.match(
    await failures(fake.writer({ url: other.url.replace('//', '//me:s3cret@') })),
    /^server: (?!.*s3cret)/,
  )
  t.equal(fake.faults.requests.read, 0)
})

t.test('an address that the plugin lists late keeps its marker', async (t) => {
  const fake = await start(t)
  fake.faults.next('write', null)
  const post = fake.faults.hold('write')
  const writer = fake.writer()
  const writing = write(writer, [create(APP, ONE)])
  await post.arrived
  const listing = fake.faults.hold('read')
  await post.release()
  await fake.remove(APP, 'A', ONE)
  await listing.release()
  t.match(await writing, [{ why: /does not list it/ }])
  // The next round does not see it either.
  await write(writer, [])
  await fake.add(APP, 'A', ONE)
  t.strictSame(await owners(fake.writer(), APP), { [ONE]: 'home' })
})
