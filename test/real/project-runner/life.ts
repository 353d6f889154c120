import { existsSync, readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { safety } from '../../safety.ts'
import { until } from '../../until.ts'
import type { RealEngine } from '../docker/engine.ts'
import type { Bench } from './bench.ts'
import { file, ROUTED, server } from './files.ts'

/** Shipped files, secrets and variables. */
export async function files(t: Test, bench: Bench): Promise<void> {
  const compose = file(
    {
      web: server(1, {
        user: '1234',
        env_file: '.env',
        volumes: ['./conf:/conf:ro', { type: 'tmpfs', target: '/conf/cache' }],
        secrets: ['password', 'token'],
        configs: ['inline'],
      }),
      other: server(1),
    },
    {
      secrets: { password: { external: true }, token: { environment: 'TOKEN' } },
      configs: { inline: { content: 'costs $$5' } },
    },
  )
  const shipped = (text: string) => ({ 'conf/deep/a.txt': text, '.env': "TOKEN='to$ken$$ü'\n" })
  bench.secrets.set('r1', Buffer.from('first')).set('r2', Buffer.from('second'))
  const read = () =>
    bench.shell(
      'web',
      'for f in /conf/deep/a.txt /run/secrets/* /inline; do busybox cat $f; echo; done; echo "$TOKEN"',
    )
  t.has(await bench.run(await bench.add(compose, shipped('one'), { password: 'r1' })), { state: 'ready' })
  t.equal(await read(), 'one\nfirst\nto$ken$$ü\ncosts $5\nto$ken$$ü', 'any user reads them')
  const mounts = (await bench.of('web')).mounts
  t.same(new Set(mounts.map(({ isWritable }) => isWritable)), new Set([false]))
  for (const root of Object.values(bench.roots))
    t.equal(statSync(join(root, 'files')).mode & 0o077, 0, 'no user of the host does')

  await bench.run(await bench.add(compose, shipped('two'), { password: 'r2' }))
  t.match(await read(), /^two\nsecond\n/)
  t.same(
    await bench.running(),
    ['other 1', 'web 2'],
    'only the service whose inputs have changed is replaced',
  )
  t.equal(readdirSync(join(bench.roots.durable, 'files/files')).length, 1, 'the old files are gone')

  await bench.stop()
  t.match(await read(), /^two\nsecond\n/, 'secrets outlast the agent')
  await bench.start()
  const broken = await bench.add(file({ web: server(1, { cpu_period: '$TOKEN' }) }), shipped(''))
  const { state, text, prepared } = await bench.run(2, { prepare: [broken] })
  t.same([state, prepared], ['failed', [2]])
  t.match(text, /^Compose refuses version 3: .*cpu_period/)
  t.notMatch(text, /ken/, safety('a report quotes no secret'))
  t.same(await bench.running(), ['other 1', 'web 2'])

  await bench.change({ assignments: [] })
  await until(() => !existsSync(join(bench.roots.durable, 'files')))
  t.same([await bench.containers(), bench.report, readdirSync(bench.roots.volatile)], [[], null, []])
}

/** Another project has lent its data, and takes them away. */
export async function lentData(t: Test, bench: Bench): Promise<void> {
  const compose = file({ db: server(1, { volumes: ['./data:/data'] }), web: server(1) })
  const { places } = await bench.run(await bench.add(compose))
  const shared = [
    { key: 'path:/x', node: 'n1', other: 'lent-data', otherKey: 'folder:data', lent: { acceptedAt: null } },
  ]
  const lender = { ...bench.project, name: 'lender', assignments: [], homes: [], shared }
  await bench.change({ homes: [{ node: 'n1', places }] }, [lender])
  await bench.reported(({ text }) => text.includes('projects move lender n1'))
  t.same(await bench.running(), [], safety('nothing runs on once lent data have left'))
  await bench.change({})
  await until(async () => (await bench.running()).length === 2, { within: 60_000 })
}

/** A host that is only to prepare a version, while plain Compose runs the project there. */
export async function preparing(t: Test, bench: Bench): Promise<void> {
  const compose = file({ web: server(1, { restart: 'always' }) })
  await bench.plainUp(compose)
  await bench.run(null, { prepare: [await bench.add(compose)] })
  t.same([bench.steps, await bench.running()], [[], ['web plain']], 'it leaves the containers alone')
}

/** A copy under a lease. */
export async function guarded(t: Test, bench: Bench, engine: RealEngine): Promise<void> {
  const pair = (mark: number) => file({ web: server(mark, ROUTED), worker: server(1) })
  const isGuarded = true
  await bench.assign(await bench.add(pair(1)), { isGuarded })
  await bench.reported(({ text }) => text === 'n2 holds the lease')
  t.same(
    [await bench.running(), [...bench.claims]],
    [[], ['guarded']],
    safety('nothing runs without the lease'),
  )
  await bench.change({ current: 1 })
  await bench.assign(1, { isGuarded })
  await bench.reported(({ text }) => text === 'n2 holds the lease')
  const ids = async () => (await bench.containers()).map(({ id }) => id)
  const created = await ids()
  t.same(
    [created.length, await bench.running()],
    [2, []],
    'a successor creates its containers while it waits',
  )
  bench.lease('may-run')
  await bench.reported(({ state }) => state === 'ready')
  t.same(await ids(), created, 'those containers run')
  t.has((await bench.of('web')).labels, { 'test.guarded': 'guarded' })

  bench.lease('unknown')
  await bench.stop()
  await bench.start({ hasQuorum: false })
  t.same(
    [await bench.running(), [...bench.claims]],
    [['web 1', 'worker 1'], ['guarded']],
    'a restart stops nothing',
  )
  bench.lease('may-run')

  // The lease goes at the worst moment: the engine is about to get the order to start.
  bench.onStep = (step) => step === 'start web 2' && bench.lease('must-stop')
  await bench.assign(await bench.add(pair(2)), { isGuarded })
  await until(() => bench.steps.includes('release'))
  bench.onStep = () => {}
  const order = bench.steps.filter((step) => /web|release/.test(step)).slice(0, 4)
  t.same(
    order,
    ['stop web 1', 'start web 2', 'stop web 2', 'release'],
    safety('all has ended before the release'),
  )
  t.same(await bench.running(), [], safety('and nothing starts after it'))

  bench.lease('may-run')
  t.has(await bench.reported(({ state }) => state !== 'working'), { state: 'ready', running: 2 })
  await bench.run(null, { isGuarded })
  t.same([bench.steps.at(-1), bench.claims.size, await bench.containers()], ['release', 0, []])

  bench.lease('must-stop')
  const disk = { driver: 'local', driver_opts: { type: 'tmpfs', device: 'tmpfs' } }
  const sharing = file(
    { web: server(1, { volumes: ['disk:/disk'] }) },
    { volumes: { disk }, 'x-constellation': { shared: ['disk'] } },
  )
  await bench.assign(await bench.add(sharing), { isGuarded })
  await bench.reported(({ text }) => text === 'n2 holds the lease')
  t.same(await ids(), [], safety('no container mounts shared data without the lease'))
  t.ok((await engine.ask('GET /networks')).some(({ Name }) => Name === 'guarded_default'))
  bench.lease('may-run')
  t.has(await bench.reported(({ state }) => state !== 'working'), { state: 'ready', running: 3 })
}
