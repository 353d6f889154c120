import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { DNS_PREFIX } from '../../../../consensus/client.ts'
import { DnsWriterError } from '../../../../providers/public-dns/errors.ts'
import type { ZoneOptions } from '../../../../providers/public-dns/keeper/zone-keeper.ts'
import { host, POLICY, standing, World, ZONE } from './world.ts'

const APP = 'app.z.test'

/** A world whose zone is in sync, with a service on n1 that asks for these names. */
async function settled(dns = APP, options: Partial<ZoneOptions> = {}): Promise<World> {
  const world = new World(options)
  world.catalog.set([host(1, { dns }), host(2)])
  await world.pass(60)
  world.writer.changes.length = 0
  world.writer.reads = 0
  return world
}

t.test(
  'the apex follows the load balancer at once, and a quiet zone costs one read in each interval',
  async (t) => {
    const world = await settled(APP, { policy: { ...POLICY, proxied: true } })
    world.catalog.set([host(1, { dns: APP, port: 1 }), host(2)])
    await world.pass(300)
    t.strictSame([world.writer.reads, world.writer.changes, world.keeper.status().state], [10, [], 'in-sync'])
    for (const lb of [1, 2, 1]) {
      world.lb = lb
      await world.pass(0.25)
      t.strictSame(world.writer.at(ZONE), [`192.0.2.${lb}`])
    }
  },
)

t.test('the first plan waits for an operator, and the confirmation outlives the holder', async (t) => {
  const world = await settled(APP, { dryRun: 'until_confirmed' })
  t.match(await world.request({ action: 'apply', plan: 'other' }), { error: /not the current plan/ })
  t.match(await world.request({ action: 'adopt', names: [ZONE] }), { error: /confirms the first plan/ })
  await world.pass(60)
  t.strictSame(
    [world.writer.records, world.keeper.status().state, world.warnings.length],
    [[], 'unconfirmed', 1],
  )
  await world.request({ action: 'apply' })
  world.handOver()
  world.lb = 1
  await world.pass(1)
  t.strictSame(world.writer.at(ZONE), ['192.0.2.1'])
  const dry = await settled(APP, { dryRun: true })
  t.match(await dry.request({ action: 'apply' }), { error: /dry_run is true/ })
  t.strictSame(dry.writer.records, [])
})

t.test('a free lease, a lost address and failing copies empty no name', async (t) => {
  const world = await settled()
  world.lb = null
  world.catalog.set([host(1, { dns: APP, status: 'critical' }), host(2, { ipv4: null })])
  await world.pass(300)
  t.strictSame([world.writer.changes, world.keeper.status().problems.length], [[], 5])
})

t.test('a silent node loses its visitors before gossip calls it failed', async (t) => {
  const world = new World()
  world.catalog.set([host(1, { dns: APP }), host(2, { dns: APP })])
  await world.pass(40)
  world.silent = ['n2']
  await world.pass(0.25)
  t.strictSame(world.writer.at(APP), ['192.0.2.1'])
})

t.test('nothing is written', async (t) => {
  const obstacles: Readonly<Record<string, (world: World) => unknown>> = {
    'without the lease': (world) => Object.assign(world, { holds: false }),
    'without a quorum': (world) => Object.assign(world.client, { leader: null }),
    'from an incomplete catalogue': (world) => Object.assign(world, { isComplete: false }),
    'while the record of a living node is missing': (world) =>
      world.catalog.set([host(1), host(2, { isUnheard: true })]),
    'under a later token than that of the reading': (world) => world.token++,
  }
  for (const [when, obstruct] of Object.entries(obstacles)) {
    const world = await settled()
    world.lb = 1
    world.writer.duringRead = () => void obstruct(world)
    await world.pass(5)
    t.ok((await world.request({ action: 'apply' })).error)
    t.strictSame([world.writer.changes, world.keeper.status().state], [[], 'waiting'], when)
  }
})

t.test('a name that nobody asks for goes after a while, also where the zone cannot be listed', async (t) => {
  const world = await settled()
  world.writer.isWhole = false
  world.catalog.set([host(1, { alive: false, isUnheard: true }), host(2)])
  await world.pass(300)
  t.strictSame(world.writer.changes, [], 'not while the services of a failed node are unknown')
  world.catalog.set([host(1), host(2)])
  world.handOver()
  await world.pass(59)
  t.strictSame(world.writer.changes, [])
  await world.pass(31)
  t.strictSame(world.writer.at(APP), [])
})

t.test('a name that was not read is not planned', async (t) => {
  const world = new World()
  Object.assign(world.writer, { isWhole: false, records: [standing(APP, 'A', '10.9.9.9')] })
  world.writer.duringRead = () => world.catalog.set([host(1, { dns: APP }), host(2)])
  await world.pass(1)
  t.strictSame(world.writer.at(APP), ['10.9.9.9'])
})

t.test('too many deletions wait for consent to that very plan, and the rest goes on', async (t) => {
  const world = await settled(`${APP},b.z.test,c.z.test`)
  world.catalog.set([host(1), host(2)])
  world.lb = 1
  await world.pass(300)
  await world.request({ action: 'apply' })
  t.strictSame(
    [world.writer.at(APP), world.writer.at(ZONE), world.keeper.status().state],
    [['192.0.2.1'], ['192.0.2.1'], 'held'],
  )
  const { id, changes } = await world.request({ action: 'plan' })
  t.match(changes[0], { result: 'waiting', why: '3 names are to go, and public_dns.deletions_max is 2' })
  await world.request({ action: 'apply', plan: id ?? '' })
  await world.pass(1)
  t.strictSame([world.writer.at(APP), world.keeper.status().state], [[], 'in-sync'])
})

t.test('a label does not get the name of a node whose agent is stopped', async (t) => {
  const world = await settled()
  world.catalog.set([host(2, { dns: 'n1.z.test' })])
  world.handOver()
  await world.pass(5)
  t.strictSame(world.writer.at('n1.z.test'), ['192.0.2.1'])
})

t.test(
  'without markers, the state knows our records, also after a crash right after the write',
  async (t) => {
    const world = new World()
    Object.assign(world.writer, { marks: false, records: [standing('*.z.test', 'A', '192.0.2.2')] })
    world.handOver()
    world.writer.afterApply = () => {
      throw new DnsWriterError('DNS_UNAVAILABLE', 'the answer was lost')
    }
    await world.pass(0.25)
    world.writer.afterApply = () => {}
    world.handOver()
    world.lb = 1
    await world.pass(2)
    t.strictSame([world.writer.at(ZONE), world.writer.at('*.z.test')], [['192.0.2.1'], ['192.0.2.2']])
    await world.request({ action: 'adopt', names: ['*.z.test'] })
    await world.pass(2)
    t.strictSame([world.writer.at('*.z.test'), world.keeper.status().problems], [['192.0.2.1'], []])
  },
)

t.test('a recovered cluster inherits the zone; another cluster with the same backup does not', async (t) => {
  const world = await settled(APP, { dryRun: 'until_confirmed' })
  await world.request({ action: 'apply' })
  const ownersUnder = async (clusterId: string) => {
    world.client.extra = { clusterId }
    world.handOver()
    await world.pass(2)
    return [world.keeper.status().state, ...new Set(world.writer.records.map(({ owner }) => owner))]
  }
  t.strictSame(await ownersUnder('another'), ['unconfirmed', 'cluster-1'])
  t.strictSame(await ownersUnder('cluster-1+1-0123abcd'), ['in-sync', 'cluster-1+1-0123abcd'])
})

t.test('a failing service is asked ever more seldom, and the breaker opens and closes', async (t) => {
  const world = await settled()
  world.writer.failure = new DnsWriterError('DNS_UNAVAILABLE', 'no answer')
  world.lb = 1
  await world.pass(1)
  t.ok(world.keeper.isAble)
  await world.pass(299)
  t.strictSame(
    [world.writer.reads, world.writer.changes, world.keeper.isAble, world.warnings],
    [12, [], false, ['DNS zone z.test: no answer']],
  )
  world.writer.failure = null
  await world.pass(60)
  t.strictSame([world.writer.at(ZONE), world.keeper.isAble], [['192.0.2.1'], true])
})

t.test('nobody cuts the pause of a rate limit short', async (t) => {
  const world = await settled()
  world.writer.failure = new DnsWriterError('DNS_RATE_LIMITED', 'too many', 120_000)
  world.lb = 1
  await world.pass(119)
  t.match(await world.request({ action: 'plan' }), { error: 'too many' })
  t.equal(world.writer.reads, 1)
  await world.pass(600)
  t.ok(world.keeper.isAble)
})

t.test('a change that is refused or undone is reported and repeated ever more seldom', async (t) => {
  for (const message of [/not allowed/, /another program/]) {
    const world = await settled()
    const { writer } = world
    writer.afterApply = () => {
      writer.records = writer.records.filter(({ name }) => name !== APP)
    }
    writer.refuses = () => message.test('not allowed')
    await world.pass(600)
    t.ok(writer.changes.length > 3 && writer.changes.length < 13, `${writer.changes.length} attempts`)
    t.match(world.keeper.status(), { state: 'changing', problems: [{ name: APP, message }] })
  }
})

t.test('a missing secret is told, and a new one is tried at once', async (t) => {
  const secretFile = join(t.testdir(), 'token')
  const world = new World({ secretFile })
  const withSecret = async (text: string | null) => {
    if (text !== null) writeFileSync(secretFile, text)
    await world.keeper.lookAtSecret()
    await world.pass(2)
    return [world.keeper.isAble, world.keeper.status().detail]
  }
  t.match(await withSecret(null), [false, /token does not exist/])
  world.writer.failure = new DnsWriterError('DNS_DENIED', 'wrong token')
  t.strictSame([await withSecret('bad'), world.writer.reads], [[false, 'wrong token'], 1])
  world.writer.failure = null
  t.strictSame(await withSecret('a good one'), [true, null])
})

t.test('a node with a useless secret file knows that before it gets the lease', async (t) => {
  const folder = t.testdir({ blank: '\r\n', mounted: {} })
  for (const [name, why] of [
    ['blank', /is empty/],
    ['mounted', /is no plain file/],
  ] as const) {
    const { keeper } = new World({ secretFile: join(folder, name) })
    await keeper.lookAtSecret()
    t.match([keeper.isAble, keeper.status().detail], [false, why])
  }
})

t.test('without markers, an address that the service lists late stays ours', async (t) => {
  const world = new World()
  const { writer } = world
  writer.marks = false
  world.handOver()
  await world.pass(2)
  const listed = [...writer.records]
  let written = listed
  writer.afterApply = () => {
    if (writer.at(ZONE).includes('192.0.2.1')) written = writer.records
    writer.records = [...listed]
  }
  world.lb = 1
  await world.pass(1.25)
  writer.afterApply = () => {}
  writer.records = written
  world.lb = 2
  await world.pass(60)
  t.strictSame([writer.at(ZONE), world.keeper.status().problems], [['192.0.2.2'], []])
})

t.test('a zone stays confirmed when a backup from before its confirmation is restored', async (t) => {
  const world = await settled(APP, { dryRun: 'until_confirmed' })
  await world.request({ action: 'apply' })
  await world.client.propose({ type: 'kv.delete', key: `${DNS_PREFIX}webhook/${ZONE}` })
  world.lb = 1
  await world.pass(2)
  t.strictSame(world.writer.at(ZONE), ['192.0.2.1'])
})

t.test('the first plan warns of a name that a longer one would hide from the wildcard', async (t) => {
  const dns = '*.app.z.test,v1.api.z.test,a.shop.z.test,shop.z.test,a.mine.z.test'
  const world = await settled(dns, { dryRun: 'until_confirmed' })
  world.writer.records.push(standing('mine.z.test', 'A', '192.0.2.9'))
  const { problems } = await world.request({ action: 'plan' })
  t.strictSame(
    problems.map(({ name }) => name),
    ['api.z.test', APP],
  )
  t.match(problems[0]?.message, 'v1.api.z.test hides this name from *.z.test')
  const without = await settled(dns, { policy: { ...POLICY, names: ['services'] } })
  t.strictSame(without.keeper.status().problems, [])
})

t.test(
  'a proxied name below the first level stays proxied, with a warning about its certificate',
  async (t) => {
    const policy = {
      ...POLICY,
      proxied: true,
      proxiedByName: { [`paid.${APP}`]: true, [`plain.${APP}`]: false },
    }
    const world = await settled(`${APP},api.${APP},*.${APP},paid.${APP},plain.${APP}`, { policy })
    t.strictSame(
      world.keeper.status().problems.map(({ name, message }) => [name, /certificate/.test(message)]),
      [
        [`*.${APP}`, true],
        [`api.${APP}`, true],
      ],
    )
    t.ok(world.writer.records.find(({ name }) => name === `api.${APP}`)?.proxied)
  },
)
