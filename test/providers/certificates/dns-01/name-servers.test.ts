// @long
import t, { type Test } from 'tap'
import { SHOW_MS_MAX } from '../../../../providers/certificates/dns-01/propagation.ts'
import { type DnsQueries, networkQueries } from '../../../../providers/certificates/dns-01/queries.ts'
import { POLICY, ZONE } from '../../public-dns/keeper/world.ts'
import { BIND_MISSING, type Bind } from '../../public-dns/servers/bind.ts'
import {
  at,
  challenge,
  contentsOf,
  digestOf,
  Scene,
  signal,
  startZone,
  textsAt,
  txtName,
  WITHOUT_RESOLVER,
} from './scene.ts'

const needsBind = { skip: BIND_MISSING }
const APEX = `_acme-challenge.${ZONE}`
const PLAIN = challenge(ZONE)
const [TOP, PUBLIC, SECOND] = ['203.0.113.1', '203.0.113.2', '203.0.113.3']
const NO_NAMES = { policy: { ...POLICY, names: [] }, intervalMs: 300_000 }

async function start(t: Test, options: Parameters<typeof startZone>[0] = {}): Promise<Bind> {
  const bind = await startZone(options)
  t.teardown(() => bind.stop())
  return bind
}

/** Takes the queries for these addresses to their servers on loopback. Any other address does not answer. */
function network(
  servers: Readonly<Record<string, Bind>>,
  resolved: Readonly<Record<string, readonly string[]>> = {},
): DnsQueries {
  return {
    async ask({ host }, name, type, signal) {
      const bind = servers[host]
      if (bind === undefined) throw new Error('no answer')
      return WITHOUT_RESOLVER.ask({ host: '127.0.0.1', port: bind.port }, name, type, signal)
    },
    resolve: async (name, type) => resolved[`${name} ${type}`] ?? [],
  }
}

/** The top-level domain `test`, and a resolver that knows the servers of the LAN for the zone. */
async function internet(
  t: Test,
  lines: readonly string[],
  servers: Readonly<Record<string, Bind>>,
): Promise<DnsQueries> {
  const top = await start(t, { zone: 'test', lines })
  const resolved = {
    'test NS': ['top.test'],
    'top.test A': [TOP],
    'z.test NS': [at('ns')],
    'ns.z.test A': ['127.0.0.1'],
  }
  return network({ [TOP]: top, ...servers }, { ...resolved, 'ns.host.example A': [SECOND] })
}

function publicScene(...parts: ConstructorParameters<typeof Scene>): Scene {
  return Object.assign(new Scene(parts[0], parts[1], NO_NAMES), { isCaPublic: true })
}

const DELEGATION = ['z NS out.z', `out.z A ${PUBLIC}`]
const WITH_SECOND = { lines: ['@ NS second', `second A ${SECOND}`, 'second AAAA 2001:db8::53'] }

t.test('a secondary that lags is waited for, and named if it never catches up', needsBind, async (t) => {
  const [primary, second] = [await start(t, WITH_SECOND), await start(t)]
  const scene = new Scene(primary.writer(), network({ '127.0.0.1': primary, [SECOND]: second }), NO_NAMES)
  await t.rejects(scene.present(PLAIN), {
    code: 'dns-challenge-unseen',
    message: /not on second\.z\.test \(203\.0\.113\.3:53\); it is on ns\.z\.test/,
  })
  t.ok(scene.waitedMs >= SHOW_MS_MAX && scene.waitedMs <= SHOW_MS_MAX + 2000)
  scene.waitedMs = 0
  scene.onSleep = async () => {
    if (scene.waitedMs > 15_000) await second.add(APEX, 'TXT', digestOf(PLAIN))
  }
  await scene.present(PLAIN)
  t.ok(
    scene.waitedMs > 15_000 && scene.waitedMs <= 17_000,
    'its IPv6 address, which this host cannot reach, costs no time',
  )
})

t.test('a server that is down or has lost the zone is passed over', needsBind, async (t) => {
  const [primary, lame] = [await start(t, WITH_SECOND), await start(t, { zone: 'other.test' })]
  for (const second of [{}, { [SECOND]: lame }]) {
    const scene = new Scene(primary.writer(), network({ '127.0.0.1': primary, ...second }), NO_NAMES)
    await scene.present(PLAIN)
    t.ok(scene.waitedMs >= 10_000 && scene.waitedMs <= 12_000, `${scene.waitedMs} ms`)
  }
})

t.test('without any answer it says so, and dns_wait does without', needsBind, async (t) => {
  const bind = await start(t)
  const scene = new Scene(bind.writer(), network({}), NO_NAMES)
  await t.rejects(scene.present(PLAIN), { code: 'dns-challenge-no-answer', message: /ns\.z\.test/ })
  Object.assign(scene, { waitedMs: 0, isCaPublic: true, options: { isOnlyChoice: false, waitMs: 45_000 } })
  await scene.present(PLAIN)
  t.equal(scene.waitedMs, 45_000)
})

t.test('for a public CA the delegation counts, and not the hidden primary', needsBind, async (t) => {
  const [primary, first, second] = [await start(t), await start(t), await start(t)]
  const servers = { '127.0.0.1': primary, [PUBLIC]: first, [SECOND]: second }
  const scene = publicScene(
    primary.writer(),
    await internet(t, [...DELEGATION, 'z NS ns.host.example.'], servers),
  )
  scene.onSleep = async () => {
    await (scene.waitedMs < 3000 ? first : second).add(APEX, 'TXT', digestOf(PLAIN))
  }
  await scene.present(PLAIN)
  t.ok(scene.waitedMs >= 3000 && scene.waitedMs < 4000, 'it waits for the server without glue too')
})

t.test(
  'split DNS: the copy for the LAN is not enough, and does not stand in the way',
  needsBind,
  async (t) => {
    const old = `grant agent subdomain _constellation.${ZONE} TXT;`
    const [lan, closed, outside] = [await start(t), await start(t, { grants: old }), await start(t)]
    const queries = await internet(t, DELEGATION, { '127.0.0.1': lan, [PUBLIC]: outside })
    await t.rejects(publicScene(lan.writer(), queries).present(PLAIN), {
      code: 'dns-challenge-unseen',
      message: /not on out\.z\.test .*another copy of the zone$/,
    })
    await t.rejects(publicScene([lan.writer(), closed.writer()], queries).present(PLAIN), {
      code: 'dns-challenge-refused',
    })
    await t.resolves(publicScene([closed.writer(), outside.writer()], queries).present(PLAIN))
  },
)

t.test('split DNS: a copy whose server is down does not stop a challenge', needsBind, async (t) => {
  const [lan, outside] = [await start(t), await start(t)]
  lan.faults.always('read', 'error')
  const scene = publicScene(
    [lan.writer(), outside.writer()],
    await internet(t, DELEGATION, { [PUBLIC]: outside }),
  )
  await scene.present(PLAIN)
  t.strictSame(await textsAt(outside, APEX), [digestOf(PLAIN)])
})

t.test('nothing is written where a public CA cannot look', needsBind, async (t) => {
  const lan = await start(t)
  const before = await contentsOf(lan)
  const cases: readonly [DnsQueries, RegExp][] = [
    [network({}), /no top-level domain test/],
    [await internet(t, [], {}), /know no domain for it/],
    [
      await internet(t, ['z NS out.z', 'out.z A 192.168.1.2'], { '192.168.1.2': lan }),
      /only private addresses/,
    ],
  ]
  for (const [queries, message] of cases)
    await t.rejects(publicScene(lan.writer(), queries).present(PLAIN), {
      code: 'dns-challenge-not-public',
      message,
    })
  await t.rejects(publicScene(lan.writer(), await internet(t, DELEGATION, {})).present(PLAIN), {
    code: 'dns-challenge-no-answer',
    message: /no name server of z\.test answers/,
  })
  t.strictSame(await contentsOf(lan), before)
})

t.test('a CNAME leads a challenge from another zone into ours', needsBind, async (t) => {
  const ours = await start(t)
  const lines = [`_acme-challenge CNAME ${APEX}.`, `_acme-challenge.mail CNAME ${at('_dmarc')}.`]
  const theirs = await start(t, { zone: 'theirs.test', lines })
  const outside = await internet(t, [...DELEGATION, 'theirs NS ns.host.example.'], {
    [PUBLIC]: ours,
    [SECOND]: theirs,
  })
  const inside = {
    ...WITHOUT_RESOLVER,
    resolve: async (name: string) =>
      (await theirs.records()).filter((each) => each.name === name).map(({ value }) => value),
  }
  const foreign = challenge('theirs.test')
  for (const scene of [publicScene(ours.writer(), outside), new Scene(ours.writer(), inside, NO_NAMES)]) {
    await scene.present(foreign)
    t.strictSame(await textsAt(ours, APEX), [digestOf(foreign)])
    await scene.withdraw(foreign)
    t.strictSame(await textsAt(ours, APEX), [])
    const code = 'dns-challenge-no-zone'
    await t.rejects(scene.present(challenge('mail.theirs.test')), {
      code,
      message: /CNAME to _dmarc\.z\.test, which/,
    })
    await t.rejects(scene.present(challenge('w.theirs.test')), {
      code,
      message: /CNAME to _acme-challenge\.z\.test would/,
    })
  }
  const { solver } = new Scene(ours.writer(), inside)
  const served = await Promise.all(
    [at('w'), 'theirs.test', '*.theirs.test'].map((name) => solver.serves(name, signal)),
  )
  t.strictSame(served, [true, false, true])
})

for (const transfer of [true, false]) {
  t.test(
    `aliases and delegations in our own zone, ${transfer ? 'with' : 'without'} transfers`,
    needsBind,
    async (t) => {
      const lines = [
        '_acme-challenge.w CNAME _acme-challenge',
        '_acme-challenge.loop CNAME _acme-challenge.loop',
        '_acme-challenge.away NS ns.host.example.',
      ]
      const bind = await start(t, { lines, transfer })
      const scene = new Scene(bind.writer(), WITHOUT_RESOLVER, NO_NAMES)
      await scene.present(challenge(at('w')))
      t.strictSame(await textsAt(bind, APEX), [digestOf(challenge(at('w')))])
      const code = 'dns-challenge-no-zone'
      await t.rejects(scene.present(challenge(at('loop'))), { code, message: /more than 4 CNAME/ })
      await t.rejects(scene.present(challenge(at('away'))), { code, message: `hands ${txtName('away')} on` })
      await t.rejects(scene.present(challenge(at(Array(4).fill('x'.repeat(59)).join('.')))), {
        code,
        message: /DNS allows/,
      })
    },
  )
}

t.test('the resolver tells a missing record from a missing answer', needsBind, async (t) => {
  const bind = await start(t, { lines: ['alias CNAME NS'] })
  const { resolve } = networkQueries(() => [{ host: '127.0.0.1', port: bind.port }])
  t.strictSame(await resolve(ZONE, 'NS', signal), [at('ns')])
  t.strictSame(await resolve(at('alias'), 'CNAME', signal), [at('ns')])
  t.strictSame(await resolve(at('ns'), 'AAAA', signal), [])
  t.strictSame(await resolve(at('none'), 'A', signal), [])
  await t.rejects(resolve('other.test', 'NS', signal), { code: 'EREFUSED' })
})
