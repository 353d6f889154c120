import t from 'tap'
import { adGuardAnswer, unboundStarts } from '../servers/plugins.ts'
import { APP, N1, N2, start, THEIRS } from './plugin-scene.ts'
import { host, ZONE } from './world.ts'

const STAR = '*.z.test'
const MANY = Array.from({ length: 20 }, (_, i) => `s${i}.z.test`).join()

t.test('by default Unbound goes on, and AdGuard gives each name its own address', async (t) => {
  for (const plugin of ['OPNsense', 'AdGuard', 'Pi-hole', 'UniFi'] as const) {
    const { fake, world, told } = await start(t, plugin)
    await world.pass(1)
    const records = await fake.records()
    t.strictSame(
      [unboundStarts(records), adGuardAnswer(records, APP), world.keeper.status().state, told()],
      [true, [N1], 'in-sync', ''],
      plugin,
    )
    t.notMatch(JSON.stringify(await world.request({ action: 'export' })), '*')
  }
})

t.test('a zone that has wildcards keeps them, with a warning, until the setting decides', async (t) => {
  const { fake, world, restart, wildcards, told } = await start(t, 'OPNsense', 'wildcards: true')
  world.catalog.set([host(1), host(2)])
  await world.pass(1)
  t.equal(told(), '')
  restart('')
  await world.pass(1)
  t.match(told(), /^\*\.z\.test: .*dns_webhook\.wildcards.*$/)
  await fake.remove(STAR, 'A', N2)
  restart('')
  world.lb = 1
  world.catalog.set([host(1), host(2), host(3)])
  await world.pass(1)
  t.strictSame([await fake.addresses(STAR), unboundStarts(await fake.records())], [[N1], true])
  restart('wildcards: false')
  await world.request({ action: 'apply', plan: (await world.request({ action: 'plan' })).id ?? '' })
  restart('')
  await world.pass(1)
  t.strictSame([await wildcards(), told()], [[], ''])
})

t.test("below a person's wildcard the names of nodes do not stop Unbound", async (t) => {
  const { fake, world, told } = await start(t, 'OPNsense')
  world.catalog.set([host(1), host(2)])
  await fake.add(STAR, 'A', THEIRS)
  await world.pass(1)
  t.ok(unboundStarts(await fake.records()))
  t.match(told(), 'OPNsense')
  await fake.remove(STAR, 'A', THEIRS)
  await world.pass(4)
  t.strictSame([await fake.addresses(STAR), told()], [[], ''])
})

t.test('a wildcard that a setting or a label names is written, unless wildcards are off', async (t) => {
  const named = await start(t, 'AdGuard', '', 'names: [wildcard]')
  await named.world.pass(1)
  t.strictSame(await named.wildcards(), [STAR])
  const { world, restart, wildcards, told } = await start(t, 'AdGuard', 'wildcards: false')
  world.catalog.set([host(1, { dns: `*.${APP},api.${APP}` }), host(2)])
  await world.pass(1)
  t.strictSame(await wildcards(), [])
  t.match(told(), 'wildcards is false')
  restart('')
  await world.pass(1)
  t.strictSame(await wildcards(), [`*.${APP}`])
  t.match(told(), /^\*\.app.*AdGuard.*$/)
})

for (const plugin of ['Pi-hole', 'AdGuard'] as const) {
  t.test(`${plugin}: a plugin that cannot write gets few requests, and its node gives way`, async (t) => {
    const { fake, world, told } = await start(t, plugin)
    world.catalog.set([host(1, { dns: MANY }), host(2)])
    fake.quirks.failsToAdd = () => true
    await world.pass(0.25)
    t.equal(fake.faults.requests.write, 4)
    await world.pass(15)
    t.strictSame([world.keeper.isAble, world.keeper.status().state], [false, 'failing'])
    t.notMatch(told(), 'markers')
    fake.quirks.failsToAdd = () => false
    await world.pass(20)
    t.strictSame([world.keeper.isAble, world.keeper.status().state], [true, 'in-sync'])
  })
}

t.test('one move that keeps failing is enough to give way', async (t) => {
  const { fake, world } = await start(t, 'Pi-hole')
  await world.pass(1)
  fake.quirks.failsToAdd = () => true
  world.lb = 1
  await world.pass(15)
  t.notOk(world.keeper.isAble)
})

t.test('bad names neither starve the others nor count against the node', async (t) => {
  const { fake, world } = await start(t, 'Pi-hole')
  world.catalog.set([host(1, { dns: 'a1.z.test,a2.z.test,a3.z.test,a4.z.test' }), host(2)])
  fake.quirks.refuses = /^a\d/
  await world.pass(15)
  t.strictSame([await fake.addresses(ZONE), world.keeper.isAble], [[N2], true])
  fake.quirks.refuses = /^app/
  world.catalog.set([host(1, { dns: APP }), host(2)])
  await world.pass(15)
  t.strictSame([world.keeper.isAble, world.keeper.status().state], [true, 'changing'])
})

t.test('a TTL that the service raises is written once, also under the next holder', async (t) => {
  const { fake, world, restart, told } = await start(t, 'GoDaddy')
  await world.pass(4)
  restart()
  await world.pass(4)
  t.strictSame([fake.faults.requests.write, world.keeper.status().state, told()], [2, 'in-sync', ''])
  t.match(world.keeper.status().detail, '60 s to 600 s')
  await fake.remove(APP, 'A', N1)
  await fake.add(APP, 'A', N1, 3600)
  await world.pass(8)
  t.equal(fake.endpoints.get(`A ${APP}`)?.recordTTL, 600, 'another TTL is still corrected')
})

t.test('markers lose their commas only where the plugin cuts them', async (t) => {
  for (const plugin of ['AdGuard', 'AdGuard without the flag important'] as const) {
    const { fake, world, restart } = await start(t, plugin, '', 'names: [apex]')
    await fake.add(`a-0._constellation.${ZONE}`, 'TXT', `cluster=cluster-1,name=${APP},address=${N1}`)
    await world.pass(0.25)
    t.strictSame(await fake.addresses(ZONE), [N2])
    restart()
    world.lb = 1
    await world.pass(1)
    const marker = ['cluster=cluster-1', `name=${ZONE}`, `address=${N1}`].join(
      plugin === 'AdGuard' ? ',' : '/',
    )
    t.strictSame((await fake.records()).map(({ value }) => value).sort(), [N1, marker])
  }
})
