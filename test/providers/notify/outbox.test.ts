import { LEASE_PREFIX, NOTIFY_PREFIX } from '../../../consensus/client.ts'
import { noLeader } from '../../../consensus/errors.ts'
import { DeliveryError } from '../../../providers/notify/errors.ts'
import { queueOf, type RetrySelection, retryOf } from '../../../providers/notify/outbox/queue.ts'
import { fresh, type OutboxRecords, put, remove } from '../../../providers/notify/outbox/records.ts'
import {
  MemoryOutboxStore,
  type OutboxStore,
  ReplicatedOutboxStore,
} from '../../../providers/notify/outbox/store.ts'
import type { Deliver } from '../../../providers/notify/receivers/deliver.ts'
import { startWorkers } from '../../../providers/notify/workers.ts'
import { until } from '../../until.ts'
import { t } from '../../world/tap.ts'
import { Bench, cause, messageOf } from './fixtures.ts'

const down = () => new DeliveryError('NTF_FAILED', 'down')
const queue = async ({ context }: Bench) => queueOf(await context.store.read(), ['ntfy'])
const tried = (bench: Bench) =>
  bench.attempts
    .splice(0)
    .map(({ second, id }) => `${id}@${second}`)
    .join(' ')
const retry = async ({ context: { store, clock } }: Bench, selection: RetrySelection = {}) =>
  store.write(retryOf(await store.read(), selection, clock.wall()).changes)

async function benchWith(...ids: readonly string[]): Promise<Bench> {
  const bench = new Bench()
  for (const id of ids)
    await bench.context.store.write([put(fresh('ntfy', messageOf(id), bench.context.clock.wall()))])
  return bench
}

t.test(
  'a failing receiver gets one attempt after each pause; after a day the messages wait for a replay',
  async (t) => {
    const bench = await benchWith('b', 'a')
    bench.answer = down
    await bench.run(1)
    t.match((await queue(bench)).receivers, [{ state: 'retrying', waiting: 2 }])
    bench.replaceSender()
    await bench.run(7999)
    t.equal(tried(bench), 'b@0 b@5 b@35 b@155 b@755 b@4355 b@7955')
    await bench.run(82_000)
    t.match(await queue(bench), {
      receivers: [{ state: 'failing', waiting: 0 }],
      messages: [{ state: 'failed' }, { state: 'failed' }],
    })
    tried(bench)
    bench.answer = () => null
    for (const selection of [{ receiver: 'slack' }, {}, {}, { id: 'a' }]) {
      await retry(bench, selection)
      await bench.run(1)
    }
    t.equal(tried(bench), 'b@90001 a@90001 a@90003')
    t.match((await queue(bench)).receivers, [{ state: 'ok' }])
  },
)

t.test('a pause is honoured, a refused message holds up no other, and 410 stops until a retry', async (t) => {
  const bench = await benchWith('a', 'b')
  const answers = [
    new DeliveryError('NTF_FAILED', '429', 77_000),
    new DeliveryError('NTF_REJECTED', '400'),
    new DeliveryError('NTF_GONE', '410'),
  ]
  bench.answer = () => answers.shift() ?? null
  await bench.run(9000)
  await retry(bench, { id: 'b' })
  await bench.run(1)
  t.equal(tried(bench), 'a@0 a@77 b@77 b@9000')
})

t.test('an end takes the place of a beginning that never left', async (t) => {
  const bench = new Bench({ slack: { url_file: '/unread' } })
  bench.answer = (name) => (name === 'ntfy' && bench.nowMs < 180_000 ? down() : null)
  await bench.run(100, [cause('web')])
  await bench.run(900, [])
  t.same(bench.heard().slice(2), ['65 Failure: web is down', '185 Resolved: web is down'])
  t.same(bench.heard('slack'), ['30 Failure: web is down', '160 Resolved: web is down'])
})

t.test('if the note fails, the message is not sent again', async (t) => {
  const bench = await benchWith('a')
  bench.client.nextError = noLeader()
  await t.rejects(bench.run(1), { code: 'CST_NO_LEADER' })
  await bench.run(100)
  t.equal(tried(bench), 'a@0')
  t.match((await queue(bench)).messages, [{ state: 'sent' }])
})

t.test('without the lease a node neither sends nor writes', async (t) => {
  const bench = await benchWith('a')
  bench.replaceSender({
    maySend: () => false,
    store: new ReplicatedOutboxStore(bench.client).fenced({
      verb: 'check-session',
      key: `${LEASE_PREFIX}notifier`,
      session: 'ended',
    }),
  })
  await t.rejects(bench.run(40, [cause('web')]), /no longer holds notifier/)
  t.same([tried(bench), (await queue(bench)).messages.length], ['', 1])
})

t.test('the outbox is bounded, and passes over keys that are no records', async (t) => {
  const bench = await benchWith(...Array.from({ length: 650 }, (_, i) => `m${i}`))
  for (const name of ['outbox/ntfy/x', 'breakers/ntfy', 'incidents/x'])
    await bench.client.propose({
      type: 'kv.set',
      key: NOTIFY_PREFIX + name,
      value: Buffer.from('{"since":1}'),
      flags: 0n,
    })
  bench.answer = down
  await bench.run(1)
  t.same([tried(bench), (await queue(bench)).messages.length], ['m150@0', 600])
  t.equal((await bench.context.metrics.dropped.get()).values[0]?.value, 150)
})

t.test('a read follows the changes, and lists the keys again only if it has missed some', async (t) => {
  const {
    client,
    context: { store },
  } = await benchWith('c', 'b', 'a')
  const entry = (id: string) => fresh('ntfy', messageOf(id), 1)
  const ids = ({ outbox }: OutboxRecords) => [...outbox.values()].map(({ message }) => message.id).join('')
  const first = (await store.read()).outbox.of('ntfy')
  const { view } = await client.read('stale')
  const listings = t.capture(view, 'kvList', view.kvList)
  await store.write([put(entry('d')), remove(entry('a')), put(entry('b'))])
  await store.write([remove(entry('c')), put(entry('c'))])
  const later = await store.read()
  t.strictSame(
    [first.map(({ message }) => message.id).join(''), ids(later), listings().length],
    ['cba', 'bdc', 0],
  )
  t.strictSame(later.outbox.of('ntfy'), [...later.outbox.values()])
  t.strictSame([...later.outbox], [...(await new ReplicatedOutboxStore(client).read()).outbox])
  await store.write([remove(entry('b'))])
  t.capture(view, 'kvChanges', () => null)
  t.equal(ids(await store.read()), 'dc')
})

t.test('a mail that all recipients put off keeps its place, and a replay goes to all', async (t) => {
  const bench = await benchWith('a', 'b')
  const answers = [[], ['x']].map((reached) => new DeliveryError('NTF_DEFERRED', '450', 0, reached))
  bench.answer = () => answers.shift() ?? null
  await bench.run(100)
  t.equal(tried(bench), 'a@0 a@5 b@5 a@35')
  t.equal((await bench.context.store.read()).outbox.get('ntfy/a')?.partly, undefined)
})

t.test('a full queue gives up in few transactions, and is soon at its bound again', async (t) => {
  const bench = await benchWith(...Array.from({ length: 600 }, (_, i) => `old${i}`))
  const { store, clock } = bench.context
  bench.answer = () => new DeliveryError('NTF_GONE', '410')
  await bench.run(1)
  const before = (await bench.client.read('stale')).view.appliedIndex
  let most = 0
  for (let i = 0; i < 165; i++) {
    await store.write([put(fresh('ntfy', messageOf(`new${i}`), clock.wall()))])
    await bench.run(0.125)
    most = Math.max(most, (await queue(bench)).receivers[0]?.waiting ?? 0)
  }
  await bench.run(5)
  const tidyings = (await bench.client.read('stale')).view.appliedIndex - before - 165
  const { receivers, messages } = await queue(bench)
  t.same([tidyings, most, receivers[0]?.waiting], [11, 515, 500])
  t.same([messages.length, messages[0]?.id, messages[99]?.state], [600, 'old165', 'failed'])
})

t.test('a sender is woken only for its own receiver', async (t) => {
  for (const store of [new Bench().context.store, new MemoryOutboxStore()]) {
    const { context } = new Bench({ slack: { url_file: '/unread' } })
    const sent: string[] = []
    let reads = 0
    const counted: OutboxStore = {
      read: () => store.read().finally(() => reads++),
      write: (changes) => store.write(changes),
      watch: (prefix, listener) => store.watch(prefix, listener),
    }
    const deliver: Deliver = async ({ name }) => {
      sent.push(name)
      return null
    }
    const source = { situation: () => null, watch: () => () => {} }
    const loops = startWorkers(false, { ...context, store: counted, deliver }, source)
    t.teardown(() => Promise.all(loops.map((loop) => loop.stop())))
    await until(() => reads === 3, { why: 'the two senders and the alerter have looked' })
    for (let i = 0; i < 20; i++) await store.write([put(fresh('email', messageOf(`m${i}`), 1))])
    t.equal(reads, 3)
    const now = context.clock.wall()
    await store.write([
      ['breakers', 'ntfy', { failures: 1, isFailing: true, retryAt: null, error: 'gone' }],
      put(fresh('ntfy', messageOf('a'), now)),
      put(fresh('slack', messageOf('a'), now)),
    ])
    await until(() => sent.length === 1, { why: 'a new notification wakes its sender' })
    await store.write([['breakers', 'ntfy', null]])
    await until(() => sent.length === 2, { why: 'the end of a pause does too' })
    t.same(sent, ['slack', 'ntfy'])
  }
})
