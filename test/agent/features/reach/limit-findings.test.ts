import { once } from 'node:events'
import t from 'tap'
import { limitSource } from '../../../../agent/features/reach/limit-findings.ts'
import { CarriedTraffic } from '../../../../providers/reach/traffic.ts'
import { service } from '../../../discovery/catalog/fixtures.ts'
import { FakeTimers } from '../../../fake-timers.ts'
import { counters } from '../../../providers/reach/counters.ts'
import { hosts, outcome, serve } from '../../../providers/reach/hosts.ts'

t.test('a limit that turns clients away is named, and so is one without effect', async (t) => {
  const {
    all: [a, b],
    announce,
  } = await hosts(t, ['a', 'b'])
  const { port } = await serve(t, (socket) => socket.write('hi'))
  const found = async (host, hasVisitors = true) =>
    (
      await limitSource(host.name, {
        catalog: a.catalog,
        traffic: host.reach.traffic,
        hasVisitors: () => hasVisitors,
      }).find()
    ).map(({ code, service }) => `${code} ${service}`)
  const web = await announce(b, 'web', {
    port,
    tags: ['traefik.enable=true', 'constellation.reach.connections=1', 'constellation.reach.nodes=a'],
  })
  await announce(b, 'db', { port, tags: ['constellation.tunnel=true', 'constellation.reach.nodes=c'] })
  await once(web.dial(), 'data')
  t.same([await found(a), await found(b)], [[], []])
  await outcome(web.dial())
  await announce(b, 'shop', { port, tags: ['traefik.enable=true', 'constellation.reach.nodes=c'] })
  b.local.putService(service('open', { tags: ['constellation.reach.nodes=c'] }))
  t.same(await found(a), ['tunnel-forbidden shop'])
  t.same(await found(a, false), [])
  t.same(await found(b), ['reach-busy web', 'reach-wish-wrong open'])
})

t.test('a refusal is remembered for a minute', async (t) => {
  const clock = new FakeTimers()
  const traffic = new CarriedTraffic({ clock, ...counters(), options: () => ({ connectionsMax: 0 }) })
  t.throws(() => traffic.admit(null), { code: 'RCH_BUSY' })
  clock.advance(59_000)
  t.same(traffic.latelyBusy(), [null])
  clock.advance(1000)
  t.same(traffic.latelyBusy(), [])
})
