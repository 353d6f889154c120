import { writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import t from 'tap'
import { DockerEngine } from '../../../providers/docker/engine/docker-engine.ts'
import { DockerMetrics } from '../../../providers/docker/metrics.ts'
import type { ContainerFate } from '../../../providers/docker/source.ts'
import { DockerWatcher } from '../../../providers/docker/watcher.ts'
import { GuardContainers } from '../../../providers/guard/containers.ts'
import { DeadlineFolder } from '../../../providers/guard/deadlines.ts'
import { GUARD_LABELS } from '../../../providers/guard/definition.ts'
import { DEADLINES_FILE, LEASE_LABEL } from '../../../providers/guard/files.ts'
import { Guard } from '../../../providers/guard/guard.ts'
import { ownProgram } from '../../../providers/helpers/program.ts'
import { systemClock } from '../../../runtime/clock.ts'
import { Listeners } from '../../../runtime/listeners.ts'
import { memoryLog } from '../../discovery/health/fixtures.ts'
import { safety } from '../../safety.ts'
import { until } from '../../until.ts'
import { RealEngine } from './engine.ts'

const ROOT = resolve(import.meta.dirname, '../../..')
const LEASE = 'project/shop'
const SHOP = { labels: { [LEASE_LABEL]: LEASE }, restartPolicy: 'no' }
/** As the first process of a container, it ignores the stop signal. */
const DEAF = { ...SHOP, command: ['/bin/sleep', '999'] }
const POLITE = { ...SHOP, command: ['/bin/sh', '-c', 'trap "exit 7" TERM; sleep 999 & wait'] }
const WITHIN = { within: 40_000 }

interface Inspected {
  readonly State: { readonly ExitCode: number; readonly FinishedAt: string }
  readonly HostConfig: unknown
}

t.test('the guard on a real Docker engine', { timeout: 240_000 }, async (t) => {
  const real = new RealEngine('docker')
  const stops: (() => Promise<void>)[] = []
  t.teardown(async () => {
    for (const stop of stops.toReversed()) await stop()
    await real.close()
  })
  await real.start()
  await real.load()
  const folder = join(real.folder, 'agent/guard/shared')
  const socket = { kind: 'unix', path: real.socket } as const
  const engine = new DockerEngine({ address: socket })
  const { log } = memoryLog()
  const listeners = new Listeners()
  const counts = { connected: () => true, containers: () => 0, instances: () => 0, problems: () => 0 }
  const metrics = new DockerMetrics(undefined, counts)
  const onChange = () => listeners.notify()
  const watcher = new DockerWatcher(
    {},
    { engine, timers: systemClock, random: Math.random, log, metrics, onChange },
  )
  await watcher.start()
  stops.push(() => watcher.stop())
  const source = {
    fates: () =>
      [...watcher.containers.values()].map((container) => ({ translation: { container } }) as ContainerFate),
    get standing() {
      return watcher.standing
    },
    onChange: (listener: () => void) => listeners.add(listener),
  }
  const guards = async (): Promise<string[]> => {
    const query = new URLSearchParams({ filters: JSON.stringify({ label: [GUARD_LABELS.node] }) })
    return ((await real.ask(`GET /containers/json?${query}`)) as { Id: string }[]).map(({ Id }) => Id)
  }
  const inspect = async (name: string) => (await real.ask(`GET /containers/${name}/json`)) as Inspected
  const runs = async (name: string) => (await real.stateOf(name)).Running
  const ends = (name: string) => until(async () => !(await runs(name)), { ...WITHIN, why: `${name} ends` })

  /** One run of an agent whose executable has this revision. */
  const agent = async (revision: string): Promise<Guard> => {
    const program = () => ({ ...ownProgram(ROOT, 'providers/guard'), revision })
    const options = { node: 'n1', folder, socket, withRunOnce: true, ownContainer: '', program }
    const containers = new GuardContainers(options, { engine, source })
    const deadlines = new DeadlineFolder(folder, systemClock)
    const made = new Guard({ deadlines, containers, source, timers: systemClock, log })
    await made.start()
    stops.push(() => made.stop())
    made.need('test', true)
    await until(() => made.isAtWork, { ...WITHIN, why: () => ['the guard is at work', made.problem] })
    return made
  }
  let guard = await agent('1')
  const allow = async (stopInMs: number, killInMs: number, lease = LEASE, containers: string[] = []) => {
    guard.deadlines.set(lease, () => ({ stopInMs, killInMs }), containers)
    await guard.write()
  }
  const [first = ''] = await guards()
  t.match((await inspect(first)).HostConfig, { NetworkMode: 'host', CapDrop: ['ALL'], ReadonlyRootfs: true })

  await t.test(
    'at the deadline it stops, then kills, also what is paused; other containers run on',
    async (t) => {
      await allow(600_000, 600_000)
      await Promise.all([
        real.run('polite', POLITE),
        real.run('deaf', DEAF),
        real.run('paused', DEAF),
        real.run('other'),
      ])
      await real.ask('POST /containers/paused/pause')
      const killAt = Date.now() + 3000
      await allow(1000, 3000)
      for (const name of ['polite', 'deaf', 'paused']) await ends(name)
      t.equal((await inspect('polite')).State.ExitCode, 7)
      const lateMs = Date.parse((await inspect('deaf')).State.FinishedAt) - killAt
      t.ok(lateMs > -1000, 'it had its grace')
      t.comment(`killed ${lateMs} ms after the deadline`)
      t.ok(await runs('other'))
      await real.ask('POST /containers/deaf/start')
      await ends('deaf')
    },
  )

  await t.test('a guard that is removed is replaced', async (t) => {
    await allow(600_000, 600_000)
    await real.ask('POST /containers/deaf/start')
    await real.ask(`DELETE /containers/${first}?force=true`)
    await until(async () => (await guards())[0], { ...WITHIN, why: 'there is a new guard' })
    t.ok(await runs('deaf'), 'the copy ran on')
  })

  await t.test('an upgrade replaces an armed guard without a gap, and the new guard fences', async (t) => {
    const [old = ''] = await guards()
    const copy = await real.stateOf('deaf')
    const events: string[] = []
    const stream = await engine.events(({ container, action }) => {
      if (['start', 'die'].includes(action)) events.push(`${container === old ? 'old' : 'new'} ${action}`)
    }, new AbortController().signal)
    t.teardown(() => stream.close())
    await guard.stop()
    guard = await agent('2')
    await until(() => events.includes('old die'), { ...WITHIN, why: 'the old guard is gone' })
    t.same(
      events.filter((event) => event !== 'old start'),
      ['new start', 'old die'],
      safety('there always was a guard'),
    )
    t.same(await real.stateOf('deaf'), copy, 'the copy was neither stopped nor restarted')

    await guard.stop()
    await allow(500, 1000)
    await ends('deaf')
    t.equal(
      (await inspect('deaf')).State.ExitCode,
      137,
      safety('the new guard kills the copy without an agent'),
    )
    guard = await agent('2')
    await allow(600_000, 600_000)
    await real.ask('POST /containers/deaf/start')
  })

  await t.test(
    'without its agent it outlasts a restart of the engine, and ends a copy that would be restarted',
    async (t) => {
      await allow(600_000, 600_000, 'run-once/single', ['/single'])
      await real.run('single', { labels: { 'constellation.run-once': 'true' }, restartPolicy: 'always' })
      await guard.stop()
      await real.end()
      await real.start()
      await allow(0, 0, 'run-once/single', ['/single'])
      await ends('single')
      t.ok(await runs('deaf'), 'the other lease still holds')
      writeFileSync(join(folder, DEADLINES_FILE), 'damaged')
      await ends('deaf')
      t.equal(await runs('single'), false, 'the engine has not restarted the copy')
      t.equal(await runs('other'), true, 'a container without a lease runs on')
    },
  )

  await t.test('an agent that ends with nothing to guard leaves no guard', async (t) => {
    guard = await agent('2')
    await guard.stop()
    t.same(await guards(), [], 'no guard is left')
  })
})
