import type { Test } from 'tap'
import { safety } from '../../safety.ts'
import type { RealEngine } from '../docker/engine.ts'
import type { Bench } from './bench.ts'
import { file, script, server } from './files.ts'

/** A standby takes over, and hands the project back. */
export async function standby(t: Test, bench: Bench, engine: RealEngine): Promise<void> {
  const networks = async () =>
    (await engine.ask('GET /networks')).filter(({ Name }) => Name === 'standby_default').map(({ Id }) => Id)
  const ids = async () => (await bench.containers()).map(({ id }) => id)
  const web = server(1, {
    depends_on: { cache: { condition: 'service_started' }, db: { condition: 'service_healthy' } },
  })
  const current = await bench.add(file({ cache: server(1), db: server(1), web }))
  const orders = { isGuarded: true, prepare: [current] }
  await bench.change({ current, standby: { epochs: [{ number: 1, base: null }] } })
  await bench.run(null, orders)
  const prepared = await networks()
  t.same([prepared.length, await ids()], [1, []], 'a standby has the network, and no container')

  await bench.change({ move: { kind: 'takeover', from: 'n2', to: 'n1', step: 'starting' } })
  await bench.assign(current, orders)
  await bench.reported(({ text }) => text === 'n2 holds the lease')
  const created = await ids()
  t.equal(created.length, 3, 'the containers are created before the lease arrives')
  t.same(await bench.running(), [], safety('nothing runs without the lease'))

  bench.openPool = () => Promise.reject(new Error('n2 has newer data'))
  bench.lease('may-run')
  t.has(await bench.reported(({ state }) => state !== 'working'), { state: 'no-data' })
  t.same(await bench.running(), [], safety('the data are checked again under the lease'))

  bench.openPool = async () => ({})
  await bench.reported(({ state }) => state === 'ready')
  t.same(await ids(), created, 'those containers run')
  t.same(
    bench.steps.filter((step) => step.startsWith('start')),
    ['start db 1', 'start cache 1', 'start web 1'],
  )

  let duringCopy: readonly string[] = []
  bench.openPool = async ({ replaceWriters }) => {
    await replaceWriters?.(['cache'], async () => {
      duringCopy = await bench.running()
    })
    return {}
  }
  t.has(await bench.run(current, orders), { state: 'ready' })
  t.same(
    duringCopy,
    ['db 1', 'web 1'],
    safety('data are copied into the pool while their writers are stopped'),
  )
  t.same(await bench.running(), ['cache 1', 'db 1', 'web 1'])
  bench.openPool = async () => ({})

  await bench.run(null, orders)
  t.equal(bench.steps[0], 'stop web 1', 'the holder does not wait for Traefik')
  t.same([await networks(), await ids()], [prepared, []])
  await bench.run(null)
  t.same(await networks(), [], 'the network goes with the project')
}

/** What a standby must not create or remove ahead of a takeover. */
export async function unprepared(t: Test, bench: Bench, engine: RealEngine): Promise<void> {
  const standBy = async (services: object, more: object = {}) => {
    const current = await bench.add(file(services, more))
    await bench.change({ current, standby: { epochs: [{ number: 1, base: null }] } })
    await bench.run(null, { prepare: [current] })
    return current
  }
  const networks = async () =>
    (await engine.ask('GET /networks')).filter(({ Name }) => Name.startsWith('unprepared_'))
  const web = script('exec sleep 600')
  await standBy(
    { web: { ...web, networks: ['default', 'back'] } },
    { networks: { back: { ipam: { config: [{ subnet: '172.29.0.0/16' }] } } } },
  )
  t.same(await networks(), [], 'no network can take the fixed subnet of another')

  const sharing = { ...web, volumes: ['static:/www'] }
  const shared = await standBy(
    { app: sharing, proxy: { ...sharing, depends_on: ['app'] }, web },
    { volumes: { static: {} } },
  )
  await bench.change({ move: { kind: 'takeover', from: 'n2', to: 'n1', step: 'starting' } })
  await bench.assign(shared, { isGuarded: true })
  await bench.reported(({ text }) => text === 'n2 holds the lease')
  t.same(
    (await bench.containers()).map(({ service }) => service),
    ['web'],
    'a shared volume is filled in order',
  )

  await standBy({ web })
  await bench.loseRecord()
  t.same(await networks(), [], 'a restore that removes the project removes its networks')

  await standBy({ web })
  await bench.plainUp(file({ web }))
  await standBy({ web }, { networks: { default: { internal: true } } })
  t.same(await bench.running(), ['web plain'], 'containers of plain Compose are left alone')
}

/** A conversion on an engine without `start_interval`, with checks that Docker itself would first run after an hour. */
export async function converted(t: Test, bench: Bench, engine: RealEngine): Promise<void> {
  const networks = async () =>
    (await engine.ask('GET /networks')).filter(({ Name }) => Name === 'converted_default').map(({ Id }) => Id)
  const before = await bench.add(file({ web: server(1) }))
  await bench.run(before)
  const existing = await networks()
  const move = { kind: 'adoption', from: 'n1', to: 'n1' }
  await bench.change({ current: before, standby: { epochs: [] }, move: { ...move, step: 'stopping' } })
  await bench.run(null, { prepare: [before] })
  t.equal(bench.steps[0], 'stop web 1', 'the host does not wait for Traefik')
  t.same(await networks(), existing, 'the network stays')

  const checked = (test: string) => ({ healthcheck: { test, interval: '1h' } })
  const db = server(2, checked('echo >>/tmp/checks; test "$$MARK" = 2 -a -f /tmp/ready'))
  const web = server(2, { ...checked('true'), depends_on: { db: { condition: 'service_healthy' } } })
  const current = await bench.add(file({ db, web }))
  await bench.change({
    current,
    standby: { epochs: [{ number: 1, base: 'copied' }] },
    move: { ...move, step: 'starting' },
  })
  await bench.assign(current)
  await bench.reported(({ awaited }) => awaited?.includes('db') === true)
  await bench.shell('db', 'until test -f /tmp/checks; do sleep 1; done')
  t.same(await bench.running(), ['db 2'], 'a failing check starts no dependent')
  await bench.shell('db', 'echo >/tmp/ready')
  t.has(await bench.reported(({ state }) => state !== 'working'), { state: 'ready' })
  t.same(await bench.running(), ['db 2', 'web 2'])
}
