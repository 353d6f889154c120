// @long

import t, { type Test } from 'tap'
import { until } from '../../../until.ts'
import { host, POLICY, ZONE } from '../../public-dns/keeper/world.ts'
import { BIND_MISSING } from '../../public-dns/servers/bind.ts'
import {
  at,
  challenge,
  contentsOf,
  digestOf,
  Scene,
  startZone,
  textsAt,
  txtName,
  WITHOUT_RESOLVER,
} from './scene.ts'
import { addressesOf, askAllTheWhile } from './visitor.ts'

const needsBind = { skip: BIND_MISSING }
const [N1, N2] = ['192.0.2.1', '192.0.2.2']
const HIDES = 'dns-challenge-hides-name'

async function start(t: Test, options: Parameters<typeof startZone>[0] = {}, policy = POLICY) {
  const bind = await startZone(options)
  t.teardown(() => bind.stop())
  const scene = new Scene(bind.writer({ server: { host: '127.0.0.1', port: bind.port } }), WITHOUT_RESOLVER, {
    policy,
  })
  await scene.pass(2)
  return { bind, scene }
}

t.test('the trap is real: a TXT record alone hides the wildcard', needsBind, async (t) => {
  const { bind } = await start(t)
  const end = askAllTheWhile(bind, ['a.b', 'b', 'c.b', 'other'].map(at))
  await bind.add(txtName('a.b'), 'TXT', 'by hand')
  t.strictSame((await end()).lost, ['a.b.z.test ENODATA', 'b.z.test ENODATA', 'c.b.z.test ENOTFOUND'])
})

for (const transfer of [true, false]) {
  t.test(`no name loses its address, ${transfer ? 'with' : 'without'} transfers`, needsBind, async (t) => {
    const { bind, scene } = await start(t, { transfer })
    const before = await contentsOf(bind)
    const end = askAllTheWhile(bind, ['w', 'x.w', 'a.b', 'b', 'c.b', 'x.a.b', 'app.n1', 'n1'].map(at))
    const challenges = ['w', 'a.b', 'b', 'app.n1', 'n1'].map((label) => challenge(at(label)))
    for (const order of [challenges, challenges.toReversed()]) {
      await scene.present(...challenges)
      for (const each of challenges)
        t.strictSame(await textsAt(bind, `_acme-challenge.${each.name}`), [digestOf(each)])
      t.equal(await addressesOf(bind, at('app.n1')), N1, 'the nearest wildcard counts')
      for (const each of order) {
        await scene.withdraw(each)
        await scene.pass(1)
      }
      t.strictSame(await contentsOf(bind), before, 'nothing stays, although more names go than deletions_max')
    }
    const { rounds, lost } = await end()
    t.strictSame(lost, [])
    t.ok(rounds > 20, `${rounds} rounds of questions`)
    t.strictSame(scene.world.warnings, [])
  })

  t.test(
    `a wildcard that cannot be copied stops the challenge, ${transfer ? 'with' : 'without'} transfers`,
    needsBind,
    async (t) => {
      const lines = ['*.alias CNAME ns', '*.mail A 192.0.2.9', '*.mail MX 10 ns', 'own.alias A 192.0.2.8']
      const { bind, scene } = await start(t, { transfer, lines })
      const before = await contentsOf(bind)
      await t.rejects(scene.present(challenge(at('w.alias'))), {
        code: HIDES,
        message: /w\.alias\.z\.test exists only through \*\.alias\.z\.test.*the wildcard has CNAME$/,
      })
      await t.rejects(scene.present(challenge(at('w.mail'))), {
        code: HIDES,
        message: /the wildcard has MX$/,
      })
      await scene.pass(60)
      t.strictSame(await contentsOf(bind), before)
      await t.resolves(scene.present(challenge(at('own.alias'))), 'a name with a record of its own is safe')
      await t.resolves(scene.present(challenge(at('alias'))), 'and so is the wildcard itself')
      t.equal(await addressesOf(bind, at('w.alias')), '127.0.0.1')
    },
  )
}

t.test('stand-ins follow a failover in the same update, also under the next writer', needsBind, async (t) => {
  const { bind, scene } = await start(t)
  const end = askAllTheWhile(bind, ['w', 'x.w'].map(at))
  await scene.present(challenge(at('w')))
  t.equal(await addressesOf(bind, at('w')), N2)
  scene.world.handOver()
  scene.world.lb = 1
  await scene.pass(0.25)
  for (const label of ['other', 'w', 'x.w']) t.equal(await addressesOf(bind, at(label)), N1)
  await scene.withdraw(challenge(at('w')))
  await scene.pass(1)
  t.strictSame(await bind.addresses(at('w')), [N1], 'a write of the earlier holder may be on its way')
  await scene.pass(65)
  t.strictSame(await bind.addresses(at('w')), [])
  t.strictSame((await end()).lost, [])
})

t.test('a foreign wildcard is copied with both families, and stays as it is', needsBind, async (t) => {
  const lines = ['* A 198.51.100.1', '* A 198.51.100.2', '* AAAA 2001:db8::1']
  const { bind, scene } = await start(t, { lines }, { ...POLICY, names: [] })
  const before = await contentsOf(bind)
  const end = askAllTheWhile(bind, ['w', 'x.w'].map(at))
  await scene.present(challenge(at('w')))
  t.strictSame(await bind.addresses(at('w')), ['198.51.100.1', '198.51.100.2', '2001:db8::1'])
  t.equal(await addressesOf(bind, at('x.w'), 6), '2001:db8::1')
  await scene.withdraw(challenge(at('w')))
  await scene.pass(1)
  t.strictSame(await contentsOf(bind), before)
  t.strictSame((await end()).lost, [])
})

t.test('the signatures of a zone do not stand in the way', needsBind, async (t) => {
  const { bind, scene } = await start(t, { settings: 'dnssec-policy default; inline-signing yes;' })
  const isSigned = async () =>
    (await bind.records()).some(({ name, type }) => name === at('*') && type === 'NSEC')
  await until(isSigned, { why: bind.log })
  const end = askAllTheWhile(bind, ['w', 'x.w'].map(at))
  await scene.present(challenge(at('w')))
  t.strictSame(await textsAt(bind, txtName('w')), [digestOf(challenge(at('w')))])
  await scene.withdraw(challenge(at('w')))
  await until(
    async () => {
      await scene.pass(1)
      return (await bind.records()).every(({ name }) => !name.endsWith(at('w')))
    },
    { why: bind.log },
  )
  t.strictSame((await end()).lost, [])
})

t.test('a name that no wildcard answers gets no address', needsBind, async (t) => {
  const { bind, scene } = await start(t, { lines: ['deep.empty A 192.0.2.9', 'mx MX 10 ns'] })
  const before = await contentsOf(bind)
  await scene.present(...['empty', 'x.empty', 'mx'].map((label) => challenge(at(label))))
  t.strictSame(
    (await contentsOf(bind)).filter((line) => !line.startsWith('_acme-challenge.')),
    before,
  )
})

t.test('if the policy refuses one stand-in, none is written, and no TXT record', needsBind, async (t) => {
  const grants = `deny agent wildcard *.w.${ZONE} A AAAA; grant agent zonesub A AAAA TXT;`
  const { bind, scene } = await start(t, { grants })
  const before = await contentsOf(bind)
  const end = askAllTheWhile(bind, ['w', 'x.w'].map(at))
  scene.world.lb = 1
  await t.rejects(scene.present(challenge(at('w'))), { code: HIDES, message: /got no address: .*REFUSED/ })
  t.equal(await addressesOf(bind, at('other')), N1, 'the failover in the same round is not held up')
  scene.world.lb = 2
  await scene.withdraw(challenge(at('w')))
  await scene.pass(2)
  t.strictSame(await contentsOf(bind), before)
  t.strictSame((await end()).lost, [])
})

t.test('a service takes over a stand-in, and its name outlasts an open challenge', needsBind, async (t) => {
  const { bind, scene } = await start(t)
  const { catalog } = scene.world
  const end = askAllTheWhile(bind, [at('w')])
  await scene.present(challenge(at('w')))
  catalog.set([host(1, { dns: at('w') }), host(2)])
  await scene.pass(1)
  t.strictSame(await bind.addresses(at('w')), [N1])
  t.strictSame(await bind.addresses(at('*.w')), [])
  catalog.set([host(1), host(2)])
  await scene.pass(120)
  t.strictSame(await bind.addresses(at('w')), [N1], 'delete_after has passed')
  await scene.withdraw(challenge(at('w')))
  await scene.pass(70)
  t.strictSame(await bind.addresses(at('w')), [])
  t.strictSame((await end()).lost, [])
})

t.test(
  'a wildcard that gets an MX record ends the challenge, and the TXT record goes first',
  needsBind,
  async (t) => {
    const { bind, scene } = await start(t)
    await scene.present(challenge(at('w')))
    await bind.add(at('*'), 'MX', `10 ${at('ns')}`)
    await scene.pass(3)
    const deleted = () =>
      [...bind.log().matchAll(/deleting an RR at (\S*w\.z\.test)/g)].map(([, name]) => name)
    await until(() => deleted().length >= 3, { why: bind.log })
    t.strictSame(deleted(), [txtName('w'), at('*.w'), at('w')])
  },
)

t.test('a TXT record that arrives after its stand-ins have gone is refused', needsBind, async (t) => {
  const bind = await startZone()
  t.teardown(() => bind.stop())
  await bind.add(at('w'), 'A', N1)
  const writer = bind.writer()
  const signal = new AbortController().signal
  const reading = await writer.read([txtName('w')], signal)
  await bind.remove(at('w'), 'A', N1)
  const edit = { name: txtName('w'), add: [digestOf(challenge('w'))], remove: [] }
  const fencing = { cluster: 'home', fencingToken: 1, holds: () => true }
  t.match(await writer.editChallenge(edit, reading, fencing, signal), { kind: 'conflict' })
  t.strictSame(await textsAt(bind, txtName('w')), [])
})
