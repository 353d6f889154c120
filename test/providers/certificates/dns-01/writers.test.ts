// @long
import t, { type Test } from 'tap'
import { OPEN_MS_MAX } from '../../../../providers/public-dns/keeper/challenge-memory.ts'
import type { Answers } from '../../../../providers/public-dns/keeper/requests.ts'
import type { ZoneOptions } from '../../../../providers/public-dns/keeper/zone-keeper.ts'
import { POLICY, ZONE } from '../../public-dns/keeper/world.ts'
import { BIND_MISSING } from '../../public-dns/servers/bind.ts'
import { startCloudflare } from '../../public-dns/servers/cloudflare.ts'
import type { TestZone } from '../../public-dns/servers/test-zone.ts'
import { startWebhook } from '../../public-dns/servers/webhook.ts'
import {
  at,
  challenge,
  contentsOf,
  digestOf,
  lease,
  Scene,
  servedFrom,
  signal,
  startZone,
  textsAt,
  txtName,
  type Wildcards,
} from './scene.ts'

const APEX = `_acme-challenge.${ZONE}`
const [PLAIN, WILD, SHOP] = [challenge(ZONE, 'plain'), challenge(ZONE, 'wild'), challenge(at('shop'))]
const THEIRS = digestOf(challenge('of another client'))
const NO_WRITER = 'dns-challenge-no-writer'
const HIDES = 'dns-challenge-hides-name'
const needsBind = { skip: BIND_MISSING }

async function sceneOf(
  t: Test,
  server: TestZone,
  options: Partial<ZoneOptions> = {},
  wildcards: Wildcards = 'never hidden',
): Promise<Scene> {
  t.teardown(() => server.stop())
  const scene = new Scene(server.writer(), servedFrom(server, wildcards), { intervalMs: 300_000, ...options })
  await scene.pass(1)
  return scene
}

const SERVICES: readonly [string, () => Promise<TestZone>, { skip: string | false }][] = [
  ['BIND', () => startZone(), needsBind],
  ['BIND without transfers', () => startZone({ transfer: false }), needsBind],
  ['Cloudflare', () => startCloudflare({ zone: ZONE }), { skip: false }],
  ['a plugin', () => startWebhook({ zone: ZONE }), { skip: false }],
]

for (const [service, start, options] of SERVICES) {
  t.test(`${service}: a name and its wildcard, beside the value of another client`, options, async (t) => {
    const server = await start()
    const scene = await sceneOf(t, server)
    await server.add(APEX, 'TXT', THEIRS)
    const before = await contentsOf(server)
    await Promise.all([scene.present(PLAIN), scene.present(WILD)])
    t.strictSame(await textsAt(server, APEX), [digestOf(PLAIN), digestOf(WILD), THEIRS].sort())
    const { write } = server.faults.requests
    await scene.present(PLAIN, WILD)
    await scene.withdraw(challenge(ZONE, 'never presented'), challenge('of another client'))
    await scene.pass(5)
    t.equal(server.faults.requests.write, write, 'repeats and unknown values write nothing')
    t.match(scene.world.keeper.status(), { state: 'in-sync', problems: [] })
    await scene.withdraw(PLAIN)
    t.strictSame(await textsAt(server, APEX), [digestOf(WILD), THEIRS].sort())
    await scene.withdraw(WILD)
    t.strictSame(await contentsOf(server), before)
    t.strictSame(scene.world.warnings, [])
  })

  t.test(`${service}: lost answers are repeated, and the values of a dead holder go`, options, async (t) => {
    const server = await start()
    const scene = await sceneOf(t, server)
    const before = await contentsOf(server)
    server.faults.next('write', 'lose-answer')
    await scene.present(PLAIN)
    server.faults.next('write', 'lose-answer')
    await scene.present(SHOP)
    t.strictSame(await textsAt(server, APEX), [digestOf(PLAIN)])
    scene.world.handOver()
    await scene.pass(OPEN_MS_MAX / 1000 - 5)
    t.strictSame(await textsAt(server, txtName('shop')), [digestOf(SHOP)])
    await scene.pass(450)
    t.strictSame(await contentsOf(server), before)
  })

  t.test(`${service}: the writer touches no other record, and none without its lease`, options, async (t) => {
    const server = await start()
    t.teardown(() => server.stop())
    const writer = server.writer()
    const reading = await writer.read([APEX], signal)
    const edit = (name: string, value: string, fencingToken = 10, holds = true) =>
      writer.editChallenge(
        { name, add: [value], remove: [] },
        reading,
        { cluster: 'home', fencingToken, holds: () => holds },
        signal,
      )
    for (const name of [ZONE, at('_dmarc'), '_acme-challenge.other.test', txtName('_constellation')])
      t.match(await edit(name, THEIRS), { kind: 'denied', why: /no name for a challenge/ })
    t.match(await edit(APEX, 'v=spf1 +all'), { kind: 'denied', why: /no answer to a challenge/ })
    await t.rejects(edit(APEX, THEIRS, 10, false), { code: 'DNS_FENCED' })
    t.equal(server.faults.requests.write, 0)
    t.equal(await edit(APEX, THEIRS), null)
    t.equal(await edit(APEX, THEIRS), null, 'with a reading that lacks it')
    if (writer.kind !== 'webhook') await t.rejects(edit(APEX, digestOf(PLAIN), 9), { code: 'DNS_FENCED' })
    t.strictSame(await textsAt(server, APEX), [THEIRS])
  })
}

for (const [service, start] of SERVICES.slice(2)) {
  t.test(`${service}: a value that lands after its withdrawal goes too`, async (t) => {
    const server = await start()
    const scene = await sceneOf(t, server, { intervalMs: 30_000 })
    await scene.present(PLAIN)
    await scene.withdraw(PLAIN)
    await scene.pass(180)
    await server.add(APEX, 'TXT', digestOf(PLAIN))
    await scene.pass(40)
    t.strictSame(await textsAt(server, APEX), [])
  })

  for (const wildcards of ['by the rules', 'only for empty names'] as const) {
    t.test(
      `${service}, with wildcards ${wildcards}: a name that needs its wildcard gets no TXT record`,
      async (t) => {
        const server = await start()
        const scene = await sceneOf(t, server, {}, wildcards)
        const before = await contentsOf(server)
        const { writer } = scene.world.options
        const edits = t.capture(writer, 'editChallenge', writer.editChallenge)
        await t.rejects(scene.present(SHOP), { code: HIDES, message: /shop\.z\.test exists only through/ })
        await t.rejects(scene.present(challenge(at('wiki'))), { code: HIDES })
        const tried = /^_acme-challenge\.test-\w{12}\.z\.test$/
        t.match(
          edits().map(({ args }) => args[0].name),
          [tried, tried],
          'one test, written and removed',
        )
        t.strictSame(await contentsOf(server), before)
      },
    )
  }

  t.test(
    `${service}: where a TXT record is seen to hide nothing, it is written without copies`,
    async (t) => {
      const server = await start()
      const scene = await sceneOf(t, server)
      await server.add(at('*.alias'), 'CNAME', ZONE)
      const before = await contentsOf(server)
      const challenges = [SHOP, challenge(at('a.b')), challenge(at('w.alias'))]
      await scene.present(...challenges)
      const added = (await contentsOf(server)).filter((line) => !before.includes(line))
      t.strictSame(
        added,
        challenges.map((each) => `_acme-challenge.${each.name} 60 TXT ${digestOf(each)}`).sort(),
      )
      scene.world.handOver()
      const { write } = server.faults.requests
      await scene.solver.present(challenges, lease(6), signal)
      await scene.pass(5)
      t.equal(server.faults.requests.write, write, 'the next holders leave it standing')
      await scene.solver.withdraw(challenges, lease(6), signal)
      t.strictSame(await contentsOf(server), before)
      scene.options = { ...scene.options, waitMs: 1000 }
      await t.rejects(
        scene.solver.present([SHOP], lease(6), signal),
        { code: HIDES },
        'with dns_wait nobody can be asked',
      )
    },
  )
}

t.test('beside Cloudflare, BIND gets its stand-ins and no part in the test', needsBind, async (t) => {
  const [fake, bind] = [await startCloudflare({ zone: ZONE }), await startZone()]
  t.teardown(() => Promise.all([fake.stop(), bind.stop()]))
  const scene = new Scene([fake.writer(), bind.writer()], servedFrom(fake, 'never hidden'))
  await scene.pass(1)
  await scene.present(SHOP)
  for (const server of [fake, bind]) t.strictSame(await textsAt(server, txtName('shop')), [digestOf(SHOP)])
  t.strictSame(await bind.addresses(at('shop')), ['192.0.2.2'])
  t.notMatch(bind.log(), /test-\w{12}/)
})

t.test('a plugin that deletes first and then fails does not cost another client its value', async (t) => {
  const fake = await startWebhook({ zone: ZONE, plugin: 'UniFi' })
  const scene = await sceneOf(t, fake, { policy: { ...POLICY, names: [] } })
  await fake.add(APEX, 'TXT', THEIRS)
  let failures = 1
  fake.quirks.failsToAdd = () => failures-- > 0
  await t.rejects(scene.present(PLAIN), { code: 'dns-challenge-refused', message: /HTTP 500/ })
  t.strictSame(await textsAt(fake, APEX), [THEIRS])
})

t.test('Pi-hole says that it has no TXT records', async (t) => {
  const fake = await startWebhook({ zone: ZONE, plugin: 'Pi-hole', markers: false })
  const scene = await sceneOf(t, fake, { policy: { ...POLICY, names: ['apex'] } })
  await t.rejects(scene.present(PLAIN), {
    code: NO_WRITER,
    message: /^zone z\.test: the DNS service has no TXT records/,
  })
  await t.resolves(scene.withdraw(PLAIN))
  t.equal(scene.waitedMs, 0)
  t.match(await lastStep(scene, [APEX]), { result: 'skipped', detail: /no TXT records/ })
})

for (const [dryRun, message] of [
  [true, /dry_run is true/],
  ['until_confirmed', /dns apply/],
] as const) {
  t.test(`a zone with dry_run ${dryRun} gets no value`, async (t) => {
    const fake = await startCloudflare({ zone: ZONE })
    const scene = await sceneOf(t, fake, { dryRun })
    await t.rejects(scene.present(SHOP, PLAIN), { code: NO_WRITER, message })
    await scene.pass(5)
    t.equal(fake.faults.requests.write, 0)
    if (dryRun === true) return
    await scene.world.request({ action: 'apply' })
    await scene.pass(5)
    t.notMatch((await contentsOf(fake)).join(), /shop|_acme/, 'the confirmation writes nothing of it')
  })
}

t.test('an earlier holder of certificates does not withdraw what a later one needs', async (t) => {
  const fake = await startWebhook({ zone: ZONE })
  const scene = await sceneOf(t, fake)
  await scene.solver.present([PLAIN], lease(5), signal)
  await scene.solver.present([PLAIN], lease(6), signal)
  await scene.solver.withdraw([PLAIN], lease(5), signal)
  t.strictSame(await textsAt(fake, APEX), [digestOf(PLAIN)])
  await scene.solver.withdraw([PLAIN], lease(7), signal)
  t.strictSame(await textsAt(fake, APEX), [])
})

t.test('the solver waits for the next writer, but not for ever', async (t) => {
  const fake = await startWebhook({ zone: ZONE })
  const scene = await sceneOf(t, fake)
  scene.world.holds = false
  await t.rejects(scene.present(PLAIN), { code: NO_WRITER, message: /holds the lease dns_writer/ })
  await t.rejects(scene.withdraw(PLAIN), { code: NO_WRITER })
  t.equal(scene.waitedMs, 60_000)
  scene.onSleep = async () => {
    scene.world.holds = true
    scene.world.handOver()
  }
  await scene.present(PLAIN)
  t.strictSame(await textsAt(fake, APEX), [digestOf(PLAIN)])
})

t.test('a value that cannot be removed is reported, and goes later', async (t) => {
  const fake = await startCloudflare({ zone: ZONE })
  const scene = await sceneOf(t, fake, { intervalMs: 30_000 })
  const before = await contentsOf(fake)
  await scene.present(SHOP)
  fake.switches.rights = ['zone', 'read']
  await scene.withdraw(SHOP)
  await scene.pass(100)
  t.match(scene.world.keeper.status().problems, [
    { name: txtName('shop'), message: /finished challenge stays/ },
  ])
  fake.switches.rights = ['zone', 'read', 'write']
  await scene.pass(40)
  t.strictSame(await contentsOf(fake), before)
  t.strictSame(scene.world.keeper.status().problems, [])
})

t.test('a policy without the right gives its line, and the zone goes on', needsBind, async (t) => {
  const grants = `grant agent zonesub A AAAA; grant agent subdomain _constellation.${ZONE} TXT; grant agent name ${txtName('n1')}. TXT;`
  const scene = await sceneOf(t, await startZone({ grants }))
  const message =
    /REFUSED .* `grant agent zonesub TXT;` .* `grant agent name _acme-challenge\.z\.test\. TXT;`/
  for (let i = 0; i < 6; i++)
    await t.rejects(scene.present(PLAIN), { code: 'dns-challenge-refused', message })
  await t.resolves(scene.present(challenge(at('n1'))), 'the line for one name works')
  t.match(scene.world.keeper.status(), { state: 'in-sync', problems: [] })
  t.ok(scene.world.keeper.isAble)
  t.match(await lastStep(scene, []), { step: 'challenge', result: 'skipped', detail: message })
  t.match(await lastStep(scene, [txtName('n1')]), { result: 'ok' })
  t.match(await lastStep(scene, [txtName('n1'), APEX]), { result: 'failed', detail: message })
})

t.test('the server refuses the late value of an earlier holder', needsBind, async (t) => {
  const bind = await startZone()
  const scene = await sceneOf(t, bind)
  const held = bind.faults.hold('write')
  const challenges = { add: [{ name: APEX, value: THEIRS }], remove: [], token: 5 }
  const late = scene.world.keeper.answer({ action: 'challenge', challenges }, signal)
  await held.arrived
  scene.world.handOver()
  await scene.pass(1)
  await held.release()
  t.match(await late, { failure: { result: 'unavailable' } })
  t.strictSame(await textsAt(bind, APEX), [])
})

async function lastStep({ world }: Scene, challengeNames: readonly string[]): Promise<unknown> {
  return (
    (await world.keeper.answer({ action: 'check', challengeNames }, signal)) as Answers['check']
  ).steps.at(-1)
}
