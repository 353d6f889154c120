import t from 'tap'
import { remove } from '../../../providers/notify/outbox/records.ts'
import { EventRelay } from '../../../providers/notify/relay.ts'
import { Bench } from './fixtures.ts'

function relays(settings: object = {}, others: object = {}) {
  const bench = new Bench({ relay: { url_file: '/unread', secret_file: '/unread', ...settings }, ...others })
  const { context } = bench
  const [n1, n2] = [new EventRelay(context), new EventRelay({ ...context, node: 'n2' })]
  return {
    n1,
    n2,
    store: context.store,
    happen(type: string, data = {}, on = [n1, n2]): void {
      for (const relay of on) relay.add({ type, data, time: new Date(context.clock.wall()).toISOString() })
    },
    /** All batches, a second later. */
    async flush(relay: EventRelay, held: Parameters<EventRelay['step']>[0] = context.store) {
      bench.nowMs += 1000
      await relay.step(held)
      const { outbox } = await context.store.read()
      return [...outbox.values()].map(({ message: { body } }) =>
        body.type === 'events' ? body.events.map(({ type }) => type) : [],
      )
    },
  }
}

t.test('events are filtered, wait for each other and keep their order', async (t) => {
  const { n1, store, happen, flush } = relays({
    events: 'service-*,node-failed',
    services: 'web*',
    nodes: 'n1',
    batch_max: 2,
  })
  happen('service-down', { service: 'web-2', node: 'n1' })
  happen('service-down', { service: 'db', node: 'n1' })
  happen('service-down', { service: 'web', node: 'n10' })
  happen('node-left', { node: 'n1' })
  t.equal(await n1.step(store), 1000)
  happen('node-failed', { node: 'n1' })
  happen('service-up', { service: 'web', node: 'n1' })
  t.same(await flush(n1), [['service-down', 'node-failed'], ['service-up']])
})

t.test('large events make smaller batches', async (t) => {
  const { n1, happen, flush } = relays()
  for (let i = 0; i < 20; i++) happen('service-down', { reason: 'x'.repeat(50_000) })
  t.same(
    (await flush(n1)).map(({ length }) => length),
    [16, 4],
  )
})

t.test('the next holder adds what the last one missed, and nothing else', async (t) => {
  const { n1, n2, happen, flush } = relays()
  happen('service-down', { id: 'web' })
  await flush(n1)
  happen('service-up', { id: 'web' })
  happen('service-down', { id: 'web' })
  happen('container-restarted', {}, [n2])
  happen('node-failed', { node: 'n1' }, [n2])
  t.same(
    await flush(n2, null),
    [['service-down'], ['container-restarted']],
    'what only one node knows needs no lease',
  )
  t.same((await flush(n2)).slice(2), [['service-up', 'service-down', 'node-failed']])
})

t.test('a write with an unknown outcome doubles no event', async (t) => {
  const { n1, store, happen, flush } = relays()
  happen('node-failed')
  await t.rejects(
    flush(n1, {
      ...store,
      write: (changes) => store.write(changes).then(() => Promise.reject(new Error('late'))),
    }),
    { message: 'late' },
  )
  happen('node-left')
  t.same(await flush(n1), [['node-failed'], ['node-left']])
})

t.test('while nobody empties the outbox, events about containers wait in memory', async (t) => {
  const { n1, store, happen, flush } = relays({ batch_max: 1 })
  for (let i = 0; i < 510; i++) happen('container-restarted')
  t.equal((await flush(n1, null)).length, 500)
  await store.write([...(await store.read()).outbox.values()].map(remove))
  t.equal((await flush(n1, null)).length, 10)
})

t.test('a broker gets each batch too, and its copy hides no event from the next holder', async (t) => {
  const { n1, n2, happen, flush } = relays({}, { mqtt: { url: 'mqtt://127.0.0.1' } })
  happen('node-failed', { node: 'n3' })
  t.same(await flush(n1), [['node-failed'], ['node-failed']])
  happen('node-failed', { node: 'n3' }, [n2])
  t.equal((await flush(n2)).length, 4)
})
