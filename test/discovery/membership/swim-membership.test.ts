import { mkdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { pino } from 'pino'
import { Registry } from 'prom-client'
import type { Test } from 'tap'
import type { SwimTimings, Update } from '../../../discovery/membership/core/types.ts'
import { NAT_META } from '../../../discovery/membership/nat.ts'
import { SwimMembership, type SwimMembershipOptions } from '../../../discovery/membership/swim-membership.ts'
import { encodeMessage, encodeSync } from '../../../discovery/membership/wire.ts'
import { until } from '../../until.ts'
import { t } from '../../world/tap.ts'
import { type FakeMesh, FakeNetwork } from '../fake-mesh.ts'
import type { LogLine } from '../mesh/cluster.ts'
import { tempDir } from '../temp-dir.ts'

const FAST: Partial<SwimTimings> = {
  probeIntervalMs: 100,
  probeTimeoutMs: 50,
  gossipIntervalMs: 20,
  evidenceTimeoutMs: 80,
  redialMs: 20,
  dialBackoffMinMs: 20,
  dialBackoffMaxMs: 100,
  failedRedialMs: 100,
  stallMs: 25,
}

interface Agent {
  readonly mesh: FakeMesh
  readonly membership: SwimMembership
  readonly lines: LogLine[]
  readonly dir: string
  readonly metrics: Registry
}

async function agent(
  t: Test,
  net: FakeNetwork,
  id: string,
  options: Partial<SwimMembershipOptions> & { dataDir: string },
): Promise<Agent> {
  const mesh = net.add(id)
  const lines: LogLine[] = []
  const log = pino({ level: 'debug' }, { write: (line: string) => void lines.push(JSON.parse(line)) })
  const dir = options.dataDir
  const metrics = new Registry()
  const membership = new SwimMembership(
    { name: id, meta: {}, join: [], timings: FAST, ...options, dataDir: join(dir, id) },
    { mesh, log, metrics },
  )
  t.teardown(() => membership.stop())
  await mesh.start()
  await membership.start()
  return { mesh, membership, lines, dir, metrics }
}

const statuses = (a: Agent) => a.membership.members().map((m) => `${m.name}:${m.status}`)

t.test('three nodes find each other through one address and keep connected', async (t) => {
  const net = new FakeNetwork()
  const dir = tempDir(t)
  const a = await agent(t, net, 'a', { dataDir: dir })
  const b = await agent(t, net, 'b', { dataDir: dir, join: ['a:7946'] })
  const c = await agent(t, net, 'c', { dataDir: dir, join: ['a:7946'] })
  const all = ['a:alive', 'b:alive', 'c:alive']
  for (const x of [a, b, c]) {
    await until(() => String(statuses(x)) === String(all), {
      within: 3000,
      why: () => [`${x.mesh.id} knows all`, statuses(x)],
    })
  }
  await until(() => [a, b, c].every((x) => x.mesh.connected().length === 2), { why: 'full mesh' })
  t.equal(b.mesh.address('c'), 'c:7946', 'the mesh is told where the others are')
  t.equal(b.lines.filter(({ event }) => event === 'self-joined').length, 1)
  t.match(await b.metrics.metrics(), /constellation_swim_members\{status="alive"\} 3/)
})

t.test('a lost process is failed soon, a leave is told at once', async (t) => {
  const net = new FakeNetwork()
  const dir = tempDir(t)
  const a = await agent(t, net, 'a', { dataDir: dir })
  const b = await agent(t, net, 'b', { dataDir: dir, join: ['a:7946'] })
  const c = await agent(t, net, 'c', { dataDir: dir, join: ['a:7946'] })
  const full = () => [a, b, c].every((x) => x.mesh.connected().length === 2 && statuses(x).length === 3)
  await until(full, { why: 'formed' })
  const seen: string[] = []
  a.membership.onChange((m, previous) => seen.push(`${m.name} ${previous?.status} ${m.status}`))
  const logged = a.lines.length
  const events = () => a.lines.slice(logged).filter(({ level, member }) => level >= 30 && member === 'c')
  // Its connections are the first thing to end.
  await c.mesh.stop()
  await c.membership.stop()
  await until(() => [a, b].every((x) => x.membership.get('c')?.status === 'failed'), { why: 'c failed' })
  t.same(seen, ['c alive suspect', 'c suspect failed'])
  // It joined a moment ago, so it has to be quiet first.
  await until(() => events().length > 0, { within: 20_000, why: () => ['told', events()] })
  t.match(events(), [{ level: 40, event: 'failed' }], 'outside, a suspicion is no event')
  const text = await a.metrics.metrics()
  t.match(text, /constellation_swim_suspicions_total\{origin="own"\} 1/)
  t.match(text, /constellation_swim_suspicions_refuted_total 0/)
  t.match(text, /constellation_swim_flapping_members 0/)
  t.match(text, /constellation_swim_probes_total\{result="silent"\} [1-9]/)
  await b.membership.leave()
  t.equal(a.membership.get('b')?.status, 'left', 'known when leave() ends')
})

t.test('a restart raises the incarnation and finds the others without join', async (t) => {
  const net = new FakeNetwork()
  const dir = tempDir(t)
  const a = await agent(t, net, 'a', { dataDir: dir })
  const b = await agent(t, net, 'b', { dataDir: dir, join: ['a:7946'] })
  await until(() => statuses(a).length === 2 && statuses(b).length === 2, { why: 'formed' })
  const before = b.membership.local().incarnation
  for (const x of [a, b]) {
    await x.membership.stop()
    await x.mesh.stop()
  }
  const a2 = await agent(t, net, 'a', { dataDir: dir })
  const b2 = await agent(t, net, 'b', { dataDir: dir })
  t.ok(b2.membership.hasSeeds)
  await until(() => String(statuses(a2)) === 'a:alive,b:alive', { why: 'found again' })
  await until(() => String(statuses(b2)) === 'a:alive,b:alive', { why: 'found again' })
  t.ok(b2.membership.local().incarnation > before)
})

t.test('after each restart a node expects its members behind NAT, and does not dial them', async (t) => {
  const net = new FakeNetwork()
  const dataDir = tempDir(t)
  let server = await agent(t, net, 'a', { dataDir })
  const home = await agent(t, net, 'b', { dataDir, join: ['a:7946'], meta: NAT_META })
  await until(() => statuses(server).length === 2)
  await home.membership.stop()
  for (let restart = 0; restart < 2; restart += 1) {
    await server.membership.stop()
    await server.mesh.stop()
    t.strictSame(JSON.parse(await readFile(join(dataDir, 'a', 'membership.json'), 'utf8')).peers, [])
    server = await agent(t, net, 'a', { dataDir })
    t.ok(server.membership.hasSeeds)
  }
})

t.test('a damaged membership.json is set aside', async (t) => {
  const net = new FakeNetwork()
  const dir = tempDir(t)
  await mkdir(join(dir, 'a'))
  await writeFile(join(dir, 'a', 'membership.json'), '{"format":1,"incarn')
  const a = await agent(t, net, 'a', { dataDir: dir })
  t.equal(a.membership.local().incarnation, 1)
  t.match(await readFile(join(dir, 'a', 'membership.json.damaged'), 'utf8'), 'incarn')
  t.ok(a.lines.some((l) => l.level === 40 && l.file === join(dir, 'a', 'membership.json')))
})

for (const incarnation of [2 ** 24 + 1, 2 ** 50 + 1, 2 ** 53 - 3, 2 ** 53 - 1]) {
  t.test(`a membership.json with incarnation ${incarnation} is damaged, and its node lives`, async (t) => {
    const net = new FakeNetwork()
    const dir = tempDir(t)
    const b = await agent(t, net, 'b', { dataDir: dir })
    const first = await agent(t, net, 'a', { dataDir: dir, join: ['b:7946'] })
    await until(() => String(statuses(b)) === 'a:alive,b:alive', { why: 'b knows a' })
    for (let i = 0; i < 5; i++) first.membership.setMeta({ i: String(i) })
    await until(() => (b.membership.get('a')?.incarnation ?? 0) >= 6, { why: 'b follows' })
    await first.membership.stop()
    await first.mesh.stop()
    await until(() => String(statuses(b)) === 'a:failed,b:alive', { why: 'it has failed' })
    await writeFile(join(dir, 'a', 'membership.json'), JSON.stringify({ format: 1, incarnation, peers: [] }))
    const a = await agent(t, net, 'a', { dataDir: dir, join: ['b:7946'] })
    t.ok(a.lines.some((l) => l.level === 40 && l.file === join(dir, 'a', 'membership.json')))
    await until(() => String(statuses(b)) === 'a:alive,b:alive', { why: 'it is back' })
    t.ok(a.membership.local().incarnation < 100)
  })
}

/** Recognizes the warning that compares a claimed incarnation with the known one. */
const isImplausibleUpdate = (line: LogLine): boolean => line.level === 40 && 'known' in line

t.test('nobody is pushed out by an accusation no refutation is above', async (t) => {
  const net = new FakeNetwork()
  const dir = tempDir(t)
  const a = await agent(t, net, 'a', { dataDir: dir })
  const b = await agent(t, net, 'b', { dataDir: dir, join: ['a:7946'] })
  await until(() => String(statuses(b)) === 'a:alive,b:alive', { why: 'they know each other' })
  const hostile = net.add('hostile')
  await hostile.start()
  for (const peer of ['a:7946', 'b:7946']) await hostile.dial(peer)
  const say = (updates: readonly Update[]) => {
    for (const to of ['a', 'b']) hostile.send(to, 'swim', encodeMessage({ type: 'gossip', updates }))
  }
  const from = 'hostile'
  say([{ status: 'failed', id: 'b', incarnation: 2 ** 50, from }])
  say([{ status: 'left', id: 'b', incarnation: 2 ** 50 }])
  say([{ status: 'alive', id: 'b', incarnation: 2 ** 50, name: 'b', address: 'x:1', meta: {} }])
  await until(
    () =>
      [a, b].every(({ lines }) =>
        lines.some((l) => isImplausibleUpdate(l) && l.peer === 'hostile' && l.member === 'b'),
      ),
    { why: 'both say so' },
  )
  t.same(statuses(a), ['a:alive', 'b:alive'])
  t.ok(b.membership.local().incarnation < 100)
  const before = b.membership.local().incarnation
  say([{ status: 'suspect', id: 'b', incarnation: before, from }])
  await until(() => b.membership.local().incarnation > before, { why: 'b refutes what may be' })
  await until(() => a.membership.get('b')?.incarnation === b.membership.local().incarnation, {
    why: 'and is believed',
  })
  t.match(a.membership.get('b'), { status: 'alive', address: 'b:7946' })
  t.match(await a.metrics.metrics(), /constellation_swim_implausible_updates_total 3/)
  t.equal(a.lines.filter(isImplausibleUpdate).length, 1, 'told once')
})

t.test('an exchange of everything known is held to the same', async (t) => {
  const net = new FakeNetwork()
  const a = await agent(t, net, 'a', { dataDir: tempDir(t) })
  const hostile = net.add('hostile')
  await hostile.start()
  await hostile.dial('a:7946')
  const member = { id: 'x', name: 'x', address: 'x:1', status: 'alive', meta: {} } as const
  const tell = async (incarnation: number) => {
    const bytes = encodeSync([{ member: { ...member, incarnation }, ageMs: 0 }])
    await hostile.request('a', 'swim-sync', bytes, { timeoutMs: 1000 })
  }
  await tell(2 ** 50)
  t.equal(a.membership.get('x'), undefined)
  await tell(7)
  await tell(2 ** 40)
  t.equal(a.membership.get('x')?.incarnation, 7)
})

t.test('a node that lost its file takes the word of the others for its incarnation, once', async (t) => {
  const net = new FakeNetwork()
  const dir = tempDir(t)
  const a = await agent(t, net, 'a', { dataDir: dir })
  const other = net.add('other')
  await other.start()
  await other.dial('a:7946')
  const accuse = (incarnation: number) => {
    const updates = [{ status: 'suspect', id: 'a', incarnation, from: 'other' } as const]
    other.send('a', 'swim', encodeMessage({ type: 'gossip', updates }))
  }
  accuse(2 ** 30)
  await until(() => a.membership.local().incarnation === 2 ** 30 + 1, { why: 'it refutes' })
  await a.membership.stop()
  await writeFile(join(dir, 'a', 'membership.json'), JSON.stringify({ format: 1, incarnation: 7, peers: [] }))
  await a.membership.start()
  accuse(2 ** 30)
  await until(() => a.lines.some(isImplausibleUpdate), { why: 'it says so' })
  t.equal(a.membership.local().incarnation, 8)
})

t.test('a data directory that cannot be written is a clear error', async (t) => {
  const dir = tempDir(t)
  await writeFile(join(dir, 'file'), '')
  const mesh = new FakeNetwork().add('a')
  const membership = new SwimMembership(
    { name: 'a', meta: {}, dataDir: join(dir, 'file', 'sub'), join: [] },
    { mesh, log: pino({ level: 'silent' }) },
  )
  await mesh.start()
  await t.rejects(membership.start(), { code: 'MBR_FILE_FAILED', message: /membership\.json/ })
})

t.test('joining is tried until somebody answers, with one line in the log', async (t) => {
  const net = new FakeNetwork()
  const dir = tempDir(t)
  const b = await agent(t, net, 'b', { dataDir: dir, join: ['a:7946'] })
  await until(() => b.lines.filter((l) => l.address === 'a:7946').length > 3, { why: 'many attempts' })
  t.equal(b.lines.filter((l) => l.level >= 40).length, 1, 'one warning')
  await agent(t, net, 'a', { dataDir: dir })
  await until(() => String(statuses(b)) === 'a:alive,b:alive', { why: 'joined' })
})

t.test('two nodes of one name: one error on each side names both', async (t) => {
  const net = new FakeNetwork()
  const dir = tempDir(t)
  const a = await agent(t, net, 'a', { dataDir: dir, name: 'same' })
  const b = await agent(t, net, 'b', { dataDir: dir, name: 'same', join: ['a:7946'] })
  const errors = (x: Agent) => x.lines.filter((l) => l.level === 50)
  await until(() => errors(a).length > 0 && errors(b).length > 0, { why: 'reported' })
  t.match(errors(a)[0]?.msg, /two nodes claim the name "same": a at a:7946 holds it, b at b:7946/)
  t.match(
    errors(b)[0]?.msg,
    /this node is not admitted by a: its name "same" belongs to a at a:7946\. Give this node \(b at b:7946\) another name/,
  )
  t.equal(b.membership.refusal?.message, errors(b)[0]?.msg)
  t.equal(a.membership.refusal, null)
  t.match(await b.metrics.metrics(), /constellation_swim_name_conflicts_total 1/)
  t.same(statuses(a), ['same:alive'])
  t.equal(errors(a).length, 1)
})

t.test('meta travels, and has a limit', async (t) => {
  const net = new FakeNetwork()
  const dir = tempDir(t)
  const a = await agent(t, net, 'a', { dataDir: dir })
  const b = await agent(t, net, 'b', { dataDir: dir, join: ['a:7946'] })
  await until(() => statuses(a).length === 2, { why: 'formed' })
  b.membership.setMeta({ zone: 'x' })
  await until(() => a.membership.get('b')?.meta.zone === 'x', { why: 'told' })
  t.throws(() => b.membership.setMeta({ k: 'x'.repeat(600) }), { code: 'MBR_META_TOO_LARGE' })
  t.throws(
    () =>
      new SwimMembership(
        { name: 'z', meta: { k: 'x'.repeat(600) }, dataDir: dir, join: [] },
        { mesh: net.add('z'), log: pino({ level: 'silent' }) },
      ),
    { code: 'MBR_META_TOO_LARGE' },
  )
})

t.test('a failed member can be made to leave, by name or id; a living one not', async (t) => {
  const net = new FakeNetwork()
  const dir = tempDir(t)
  const a = await agent(t, net, 'a', { dataDir: dir, name: 'one' })
  const b = await agent(t, net, 'b', { dataDir: dir, name: 'two', join: ['a:7946'] })
  const c = await agent(t, net, 'c', { dataDir: dir, name: 'three', join: ['a:7946'] })
  await until(() => [a, b, c].every((x) => statuses(x).length === 3), { why: 'formed' })
  t.throws(() => a.membership.forceLeave('nobody'), { code: 'MBR_UNKNOWN_MEMBER', message: /"nobody"/ })
  t.throws(() => a.membership.forceLeave('one'), { code: 'MBR_SELF', message: /constellation leave/ })
  t.throws(() => a.membership.forceLeave('two'), {
    code: 'MBR_MEMBER_LIVES',
    message: /two is alive, not failed/,
  })
  await c.membership.stop()
  await c.mesh.stop()
  await until(() => [a, b].every((x) => x.membership.get('c')?.status === 'failed'), { why: 'failed' })
  a.membership.forceLeave('three')
  await until(() => [a, b].every((x) => x.membership.get('c')?.status === 'left'), { why: 'left' })
  b.membership.forceLeave('c', { prune: true })
  await until(() => [a, b].every((x) => statuses(x).length === 2), { why: 'forgotten' })
  t.throws(() => a.membership.forceLeave('c'), { code: 'MBR_UNKNOWN_MEMBER' })
  t.ok(b.lines.some(({ level, member, prune }) => level === 40 && member === 'three' && prune === true))
})

t.test('round trips are estimated between any two members', async (t) => {
  const net = new FakeNetwork()
  const dir = tempDir(t)
  const a = await agent(t, net, 'a', { dataDir: dir })
  t.equal(a.membership.coordinate('a'), null, 'nothing is measured yet')
  const b = await agent(t, net, 'b', { dataDir: dir, join: ['a:7946'] })
  const c = await agent(t, net, 'c', { dataDir: dir, join: ['a:7946'] })
  const estimate = () => a.membership.rttMs('b', 'c')
  await until(() => estimate() !== null, {
    within: 20_000,
    why: () => ['b and c measured, a heard of it', estimate()],
  })
  t.ok(Number(estimate()) > 0 && Number(estimate()) < 1000, `${estimate()} ms`)
  t.equal(a.membership.rttMs('b', 'b'), 0)
  t.equal(a.membership.rttMs('b', 'nobody'), null)
  for (const x of [b, c]) {
    await until(() => x.membership.coordinate('a') !== null, { why: 'a answered, or was told of' })
    t.equal(x.membership.coordinate('a')?.vec.length, 8)
  }
  t.match(await a.metrics.metrics(), /constellation_swim_rtt_seconds_count [1-9]/)
  await b.membership.stop()
  t.equal(b.membership.rttMs('a', 'b'), null, 'stopped')
})

t.test('a partition heals by itself', async (t) => {
  const net = new FakeNetwork()
  const dir = tempDir(t)
  const a = await agent(t, net, 'a', { dataDir: dir })
  const b = await agent(t, net, 'b', { dataDir: dir, join: ['a:7946'] })
  await until(() => statuses(a).length === 2 && statuses(b).length === 2, { why: 'formed' })
  net.cut('a', 'b')
  await until(() => statuses(a).includes('b:failed') && statuses(b).includes('a:failed'), { why: 'apart' })
  net.heal()
  await until(() => statuses(a).includes('b:alive') && statuses(b).includes('a:alive'), { why: 'together' })
})

t.test('garbage is counted and harms nobody', async (t) => {
  const net = new FakeNetwork()
  const a = await agent(t, net, 'a', { dataDir: tempDir(t) })
  const evil = net.add('evil')
  await evil.start()
  await evil.dial('a:7946')
  evil.send('a', 'swim', Buffer.from('{"type":"ping","seq":-1,"updates":[]}'))
  evil.send('a', 'swim', Buffer.from([0xff, 0xfe]))
  await t.rejects(evil.request('a', 'swim-sync', Buffer.from('[]'), { timeoutMs: 100 }), {
    code: 'MSH_REMOTE',
  })
  let text = ''
  await until(
    () => {
      a.metrics.metrics().then((m) => {
        text = m
      })
      return /rejected_messages_total\{channel="swim"\} 2/.test(text)
    },
    { why: 'counted' },
  )
  t.match(text, /rejected_messages_total\{channel="swim-sync"\} 1/)
  t.same(statuses(a), ['a:alive'])
})

t.test('stop and start are idempotent', async (t) => {
  const a = await agent(t, new FakeNetwork(), 'a', { dataDir: tempDir(t) })
  await a.membership.start()
  await Promise.all([a.membership.stop(), a.membership.stop()])
  t.same(a.membership.members(), [])
  t.throws(() => a.membership.local(), { code: 'MBR_NOT_STARTED' })
  const path = join(a.dir, 'a', 'membership.json')
  const saved = JSON.parse(await readFile(path, 'utf8'))
  t.equal(saved.incarnation, 1, 'the incarnation survives the stop')
  await writeFile(path, JSON.stringify({ ...saved, incarnation: 41 }))
  await a.membership.start()
  t.equal(a.membership.local().incarnation, 42)
})

t.test('seeds: who was found at the addresses to join by, without the own one', async (t) => {
  const dir = tempDir(t)
  const net = new FakeNetwork()
  const join = ['a:7946', 'b:7946', 'nobody:7946', 'b:7946']
  const a = await agent(t, net, 'a', { dataDir: dir, join })
  const b = await agent(t, net, 'b', { dataDir: dir, join })
  await until(() => a.membership.seeds()[0]?.id === b.mesh.id, { why: 'a found b' })
  t.same(a.membership.seeds(), [
    { address: 'b:7946', id: b.mesh.id },
    { address: 'nobody:7946', id: null },
  ])
  await until(() => b.membership.seeds()[0]?.id === a.mesh.id, { why: 'b found a' })
  t.equal(b.membership.seeds().length, 2)
})

t.test('that nobody listens yet is a warning from the third time on', async (t) => {
  const a = await agent(t, new FakeNetwork(), 'a', { dataDir: tempDir(t), join: ['nobody:7946'] })
  const tries = () => a.lines.filter(({ address }) => address === 'nobody:7946')
  await until(() => tries().length >= 5, { why: 'it tried often' })
  t.same(
    tries()
      .slice(0, 4)
      .map(({ level }) => level),
    [20, 20, 40, 20],
  )
})
