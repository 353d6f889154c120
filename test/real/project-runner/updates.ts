import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { abortable } from '../../../runtime/wait.ts'
import { safety } from '../../safety.ts'
import { until } from '../../until.ts'
import type { Bench } from './bench.ts'
import { file, ROUTED, script, server } from './files.ts'

const web = (mark: unknown, more: object = {}): string => file({ web: server(mark, { ...ROUTED, ...more }) })

/** A routed service is replaced without a gap, and a bad version leaves it alone. */
export async function rolling(t: Test, bench: Bench): Promise<void> {
  t.has(await bench.run(await bench.add(web(1))), { state: 'ready', running: 1, prepared: [1] })
  t.has(await bench.run(await bench.add(web(2))), { state: 'ready', running: 2, downMs: null })
  t.same(bench.steps, ['start web 2 (none)', 'applied web 1 (none), web 2', 'stop web 1'])

  const { id, startedAt } = await bench.of('web')
  const bad = await bench.add(web(3, script('echo no such table; exit 7')))
  t.has(await bench.run(bad), {
    state: 'failed',
    text: '"web" has ended with exit code 7',
    code: 'failure',
    service: 'web',
    running: 2,
  })
  t.match(readFileSync(join(bench.roots.durable, 'rolling/failed.log'), 'utf8'), /"version":3.*no such table/)
  const sick = await bench.add(web(4, { healthcheck: { test: 'exit 1', interval: '200ms', retries: 1 } }))
  t.has(await bench.run(sick), { state: 'failed', text: '"web" is unhealthy', service: 'web', running: 2 })
  t.has(await bench.run(2), { state: 'ready', running: 2 })
  t.has(await bench.containers(), [{ id, startedAt, isUp: true }], 'the old container was never touched')

  await bench.run(null)
  t.same(bench.steps, ['applied web 2 (none)', 'stop web 2'], 'a removal drains first')
  t.same([await bench.containers(), bench.shares.size], [[], 0])
}

/** A version that cannot be prepared any more holds up neither its successor nor the verdict on that. */
export async function outdated(t: Test, bench: Bench): Promise<void> {
  for (const mark of [1, 2, 3]) await bench.add(web(mark))
  bench.bundles.delete('b1')
  t.has(await bench.run(2, { prepare: [1, 2] }), { state: 'ready', running: 2 }, 'its files are gone')
  bench.pull = async (version) => {
    if (version === 2) throw new Error('no host has the image')
  }
  t.has(await bench.run(3, { prepare: [2, 3] }), { state: 'ready', running: 3 }, 'its image is gone')
  bench.pull = (version, signal) =>
    version === 3 ? abortable(new Promise(() => {}), signal) : Promise.reject(new Error('no such image'))
  const prepare = [3, await bench.add(web(4))]
  t.has(
    await bench.run(3, { prepare }),
    { state: 'failed', text: 'no such image', running: 3 },
    'it waits for ever',
  )
  t.same(await bench.running(), ['web 3'])
}

async function roll(bench: Bench, compose: string): Promise<void> {
  const to = await bench.add(compose)
  const strategy = { kind: 'rolling' } as const
  await bench.change({ rollout: { from: to - 1, to, strategy, step: 'updating', sinceMs: 0, reason: null } })
  await bench.assign(to)
}

/** One crash of a new container counts for as long as other hosts update, although the container has been healthy. */
export async function lateCrash(t: Test, bench: Bench): Promise<void> {
  const fragile = (mark: number) => ({
    ...script(`: ${mark}; until rm /crash 2>/dev/null; do sleep 0.1; done; sleep 0.5; exit 3`),
    restart: 'always',
  })
  const version = (mark: number) => file({ web: { ...fragile(mark), ...ROUTED }, worker: fragile(0) })
  const crash = async (service: string) => {
    const { startedAt } = await bench.of(service)
    await bench.shell(service, ': > /crash')
    await until(async () => (await bench.of(service)).startedAt !== startedAt, { within: 60_000 })
    return bench.report
  }
  await bench.run(await bench.add(version(1)))
  await roll(bench, version(2))
  await bench.reported(({ state }) => state === 'ready')
  await crash('worker')
  await t.resolves(
    bench.reported(({ state }) => state === 'ready'),
    'the worker is not new',
  )
  t.has(await crash('web'), { state: 'sick', service: 'web', text: '"web" has ended with exit code 3' })
  await bench.change({ rollout: null, current: 2 })
  await t.resolves(
    bench.reported(({ state }) => state === 'ready'),
    'after the rollout, one crash is no sickness',
  )
}

/** The next host may begin while this one still watches its container, unless the update interrupts the copy. */
export async function overlapping(t: Test, bench: Bench): Promise<void> {
  const ready = () => bench.reported(({ state }) => state === 'ready')
  await bench.run(await bench.add(web(1)))
  await roll(bench, web(2, { healthcheck: undefined }))
  t.notOk((await bench.reported(({ isStartedBeside }) => isStartedBeside === true)).isProven)
  t.same(bench.steps, ['start web 2 (none)'], 'the new container has no requests yet')
  t.has(await ready(), { isStartedBeside: true, isProven: true })
  await roll(
    bench,
    file({ web: server(3, ROUTED) }, { networks: { default: { labels: { changed: 'yes' } } } }),
  )
  t.notOk((await ready()).isStartedBeside, 'a changed network stops the old container first')
}

/** Canary and keep-old. */
export async function beside(t: Test, bench: Bench): Promise<void> {
  const withWorker = (mark: number) => file({ web: server(mark, ROUTED), worker: server(mark) })
  await bench.run(await bench.add(withWorker(1)))
  await bench.run(1, { beside: { version: await bench.add(withWorker(2)), percent: 10 } })
  t.same(bench.steps, ['start web 2 (none)', 'applied web 2 (10%)'])
  t.same(await bench.running(), ['web 1', 'web 2', 'worker 1'], 'only what is routed runs beside')

  await bench.run(2, { beside: { version: 1, percent: 0 } })
  const ofWeb = () => bench.steps.filter((step) => step.includes('web'))
  t.same(ofWeb(), ['applied web 2', 'applied web 1 (none)'], 'the switch starts and stops nothing')
  t.same(await bench.running(), ['web 1', 'web 2', 'worker 2'])

  await bench.run(1)
  t.same(ofWeb(), ['applied web 1, web 2 (none)', 'stop web 2'], 'a rollback reuses the old one')
}

/** A fixed port, a fixed name and a volume. */
export async function stopFirst(t: Test, bench: Bench): Promise<void> {
  const fixed = { ports: ['18080:8000'], container_name: 'the-db', volumes: ['store:/store'] }
  const db = (mark: number, more: object = {}, name = 'db') =>
    file({ [name]: server(mark, { ...fixed, ...more }) }, { volumes: { store: {} } })
  t.has(await bench.run(await bench.add(db(1))), {
    places: { 'volume:store': { volume: 'stop-first_store' } },
  })
  await bench.shell('db', 'echo precious >/store/row')
  const { downMs } = await bench.run(await bench.add(db(2)))
  t.same(
    bench.steps,
    ['stop db 1', 'start db 2', 'applied db 2'],
    safety('two containers never have one volume'),
  )
  t.ok(downMs !== null && downMs > 0, 'it says for how long')

  const { id } = await bench.of('db')
  bench.isServedElsewhere = true
  t.has(await bench.run(await bench.add(db(3, script('exit 1')))), { state: 'failed', running: 2 })
  t.same(bench.steps.slice(0, 2), ['applied db 2 (none)', 'stop db 2'], 'it drains if another copy can serve')
  await until(() => bench.of('db'))
  t.has(await bench.containers(), [{ id, name: 'the-db' }], 'the old container is back')
  t.equal(bench.shares.size, 0)

  bench.isServedElsewhere = false
  await bench.run(await bench.add(db(4, { ports: [], container_name: undefined }, 'store')))
  t.same(bench.steps.slice(0, 2), ['stop db 2', 'start store 4'], safety('nor if the service is renamed'))
  t.equal(await bench.shell('store', 'busybox cat /store/row'), 'precious', safety('the data stay'))
}

/** Jobs, replicas, shared namespaces, links, a removed service and a changed network. */
export async function dependencies(t: Test, bench: Bench): Promise<void> {
  const services = (mark: number) => ({
    db: server(1),
    migrate: { ...script('exit 0'), depends_on: { db: { condition: 'service_healthy' } } },
    web: server(mark, {
      links: ['db:database'],
      depends_on: { migrate: { condition: 'service_completed_successfully' } },
      deploy: { replicas: 2 },
    }),
    vpn: server(mark),
    side: server(1, { ...script('exec httpd -f -p 9000 -h /www'), network_mode: 'service:vpn' }),
  })
  const starts = (...names: string[]) =>
    bench.steps.flatMap((step) =>
      names.some((name) => step.startsWith(`start ${name}`)) ? step.split(' ')[1] : [],
    )
  t.has(await bench.run(await bench.add(file({ ...services(1), old: server(1) }))), { state: 'ready' })
  t.same(starts('db', 'migrate', 'web'), ['db', 'migrate', 'web', 'web'])
  t.equal(await bench.shell('web', 'busybox wget -qO- database:8000'), 'ok')

  t.has(await bench.run(await bench.add(file(services(2)))), { state: 'ready' })
  t.same(starts('db', 'migrate', 'web'), ['migrate', 'web', 'web'], 'a job runs for each version')
  t.same(await bench.running(), ['db 1', 'side 2', 'vpn 2', 'web 2', 'web 2'])
  t.equal(await bench.shell('web', 'busybox wget -qO- vpn:9000'), 'ok')
  await bench.run(2)
  t.same(starts(''), [], 'and only once')

  const networks = { default: { ipam: { config: [{ subnet: '172.29.7.0/24' }] } } }
  t.has(await bench.run(await bench.add(file({ db: server(1) }, { networks }))), { state: 'ready' })
  t.match((await bench.of('db')).networks, [{ ipv4: /^172\.29\.7\./ }])
}

/** The agent ends before each step of an update. */
export async function interrupted(t: Test, bench: Bench): Promise<void> {
  const both = (mark: number) =>
    file({ web: server(mark, ROUTED), db: server(mark, { ports: ['18081:8000'] }) })
  await bench.run(await bench.add(both(1)))
  const seen = new Set<string>()
  let restart = Promise.resolve()
  bench.onStep = (step) => {
    if (seen.has(step)) return
    seen.add(step)
    restart = restart.then(() => bench.stop()).then(() => bench.start())
  }
  t.has(await bench.run(await bench.add(both(2))), { state: 'ready', running: 2 })
  bench.onStep = () => {}
  await restart
  t.ok(seen.size >= 6, `it was interrupted ${seen.size} times`)
  t.same(await bench.running(), ['db 2', 'web 2'])
  t.same([(await bench.containers()).length, bench.shares.size], [2, 0], 'nothing is left over')
  t.ok(bench.steps.slice(0, bench.steps.indexOf('stop web 1')).includes('applied web 1 (none), web 2'))
}
