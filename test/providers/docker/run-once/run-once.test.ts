import type { Test } from 'tap'
import { DockerError } from '../../../../providers/docker/errors.ts'
import {
  DockerRunOnce,
  fencedGrace,
  type RunOnceLeases,
} from '../../../../providers/docker/run-once/run-once.ts'
import { memoryLog } from '../../../discovery/health/fixtures.ts'
import { FakeTimers } from '../../../fake-timers.ts'
import { CHECKED } from '../../../world/local-engine.ts'
import { t } from '../../../world/tap.ts'
import { JobHost, settle } from './job-host.ts'

const START = /^POST .*start$/
const STOP = /^POST .*stop$/
const INSPECTION = /^GET \/containers\/\w+\/json/
const ALWAYS = { HostConfig: { RestartPolicy: { Name: 'always' } } }

/** Leases that a test hands out. */
class Leases implements RunOnceLeases {
  known = true
  readonly own = new Set<string>()
  readonly claimed: string[] = []
  readonly released: string[] = []
  holderElsewhere: string | null = null
  isGuarded = true
  keep = true
  others = true
  #listener = () => {}

  claim(services: ReadonlySet<string>): void {
    const text = [...services].join()
    if (this.claimed.at(-1) !== text) this.claimed.push(text)
  }

  held(): readonly string[] {
    return [...this.own]
  }

  holder(service: string): string | null {
    return this.own.has(service) ? 'n1' : this.holderElsewhere
  }

  mayStart(): boolean {
    return this.isGuarded
  }

  mayKeep(): boolean {
    return this.keep
  }

  othersCan(): boolean {
    return this.others
  }

  release(service: string): void {
    this.own.delete(service)
    this.released.push(service)
  }

  onChange(listener: () => void): () => void {
    this.#listener = listener
    return () => {}
  }

  tell(): void {
    this.#listener()
  }
}

/** Holds up the matching calls to the engine. Returns the function that lets them go on. */
function hold({ docker }: JobHost, pattern: RegExp): () => void {
  const { promise, resolve } = Promise.withResolvers<void>()
  docker.before(pattern, () => promise)
  return resolve
}

/** Starts the code under test with a clock of its own, so that its times can be checked to the millisecond. */
async function runner(
  t: Test,
  prepare: (host: JobHost, leases: Leases) => unknown,
  { node = 'n1', own = '' } = {},
) {
  const host = await JobHost.start(node)
  const leases = new Leases()
  const timers = new FakeTimers()
  const events: string[] = []
  await prepare(host, leases)
  await settle()
  const ownContainer = own && host.docker.container(own).id.slice(0, 12)
  const made = new DockerRunOnce(
    { ownContainer },
    {
      source: host.source,
      engine: host.engine,
      leases,
      timers,
      log: memoryLog().log,
      metrics: { ranOnce: () => {} },
      onEvent: (event, { container: name, reason }) => events.push(`${event} ${name ?? 'all'}: ${reason}`),
    },
  )
  await made.start()
  await settle()
  t.teardown(() => made.detach())
  return {
    host,
    leases,
    timers,
    events,
    made,
    /** The lease comes or goes. */
    async lease(isOurs: boolean) {
      if (isOurs) leases.own.add('job')
      else leases.own.delete('job')
      leases.tell()
      await settle()
    },
    async pass(ms: number) {
      timers.advance(ms)
      await settle()
    },
  }
}

function standingBy(host: JobHost): Promise<void> {
  return host.create('a')
}

function holding(host: JobHost, leases: Leases, definition = {}): Promise<void> {
  leases.own.add('job')
  return host.run('a', definition)
}

t.test('nothing is started before the lease is held, and once when it is', async (t) => {
  const { host, leases, lease, events, pass, made } = await runner(t, standingBy)
  await pass(60_000)
  t.same(host.calls, [])
  t.same(leases.claimed, ['job'], 'but it says that it could')
  t.match(made.note('job'), /^stands by: nobody/)
  await lease(true)
  await pass(60_000)
  t.same(host.calls, ['start a'])
  t.same(events, ['run-once-started a: started, as this node holds the lease'])
  t.match(made.note('job'), /holds the lease$/)
})

t.test('a start that is not seen yet is not made again, and a stop neither', async (t) => {
  const { host, lease, pass } = await runner(t, standingBy)
  const see = hold(host, INSPECTION)
  await lease(true)
  await pass(4_000)
  t.same(host.calls, ['start a'])
  see()
  await pass(60_000)
  t.same(host.calls, ['start a'])
  hold(host, INSPECTION)
  await lease(false)
  await pass(60_000)
  t.same(host.calls, ['start a', 'stop a 10'])
})

t.test('what was started runs, however late that is seen', async (t) => {
  const { host, leases, lease, pass } = await runner(t, standingBy)
  const see = hold(host, INSPECTION)
  await lease(true)
  await pass(60_000)
  t.same([host.calls, leases.released], [['start a'], []])
  await lease(false)
  t.same(host.calls, ['start a', 'stop a 10'], 'and is stopped without the lease')
  await lease(true)
  t.same(host.running(), ['a'])
  see()
  await settle()
  await host.local.end('a')
  await pass(5_000)
  t.same(leases.released, ['job'], 'what is seen after the start counts')
})

t.test(
  'a container the engine started is stopped without the lease, and taken as it is with it',
  async (t) => {
    const { host, lease } = await runner(t, (host) => host.run('a', ALWAYS))
    t.same(host.calls, ['stop a 10'])
    await lease(true)
    t.same(host.calls, ['stop a 10', 'start a'])
    const other = await runner(t, holding, { node: 'n2' })
    t.same(other.host.calls, [])
  },
)

t.test('an agent that has just started waits until it knows, but not for long', async (t) => {
  const uninformed = (host: JobHost, leases: Leases) => {
    leases.known = false
    return host.run('a')
  }
  const { host, leases, pass } = await runner(t, uninformed)
  await pass(9_999)
  t.same(host.calls, [])
  await pass(1)
  t.same(host.calls, ['stop a 10'])
  const second = await runner(t, uninformed, { node: 'n2' })
  second.leases.known = true
  await second.lease(true)
  await second.pass(60_000)
  t.same(second.host.calls, [], 'the lease of the run before is its own')
  t.ok(leases.claimed.includes('job'))
})

t.test('when the lease cannot be confirmed the copy is stopped, with the time there is', async (t) => {
  const { host, lease, events } = await runner(t, holding)
  await lease(false)
  t.same(host.calls, ['stop a 10'])
  t.same(host.running(), [])
  t.match(events, [/^run-once-stopped a: stopped, as nobody is known/])
  t.same([fencedGrace(null), fencedGrace(1), fencedGrace(60), fencedGrace(-1)], [10, 1, 10, 10])
})

t.test('a stop that takes its own time is made short when the lease goes', async (t) => {
  const { host, leases, lease } = await runner(t, holding)
  hold(host, STOP)
  leases.keep = false
  await lease(true)
  t.same(host.calls, ['stop a own'])
  t.same(leases.released, [], 'it is kept until the copy has ended')
  await lease(false)
  t.same(host.calls, ['stop a own', 'stop a 10'])
})

t.test('a cordon: stopped, given back, and not started again', async (t) => {
  const { host, leases, lease, pass } = await runner(t, holding)
  leases.keep = false
  await lease(true)
  t.same(host.calls, ['stop a own'])
  t.same(leases.released, ['job'])
  await pass(60_000)
  t.equal(host.calls.length, 1)
})

t.test('a cordon that is lifted while the copy ends: it is started again at once', async (t) => {
  const { host, leases, lease } = await runner(t, holding)
  const end = hold(host, STOP)
  leases.keep = false
  await lease(true)
  leases.keep = true
  await lease(true)
  end()
  await settle()
  t.same(host.calls, ['stop a own', 'start a'])
  t.same(leases.released, [])
})

t.test('a copy that ended is left to other hosts, for longer each time', async (t) => {
  const { host, leases, lease, pass, events } = await runner(t, holding)
  await host.local.end('a', 1)
  await pass(4_999)
  t.same(leases.released, [], 'it may be made anew')
  await pass(1)
  t.same(leases.released, ['job'])
  t.same(events, ['run-once-failed all: it has ended'])
  t.equal(leases.claimed.at(-1), '', 'it does not want it back at once')
  await pass(9_999)
  t.equal(leases.claimed.at(-1), '')
  await pass(1)
  t.equal(leases.claimed.at(-1), 'job')
  await lease(true)
  t.same(host.calls, ['start a'])
  await host.local.end('a')
  await pass(5_000)
  await pass(19_999)
  t.equal(leases.claimed.at(-1), '')
  await pass(1)
  t.equal(leases.claimed.at(-1), 'job')
})

t.test('a container that is made anew or started again at once has not failed', async (t) => {
  const { host, leases, pass } = await runner(t, holding)
  await host.docker.ask('DELETE /containers/a?force=1')
  await settle()
  await pass(3_000)
  await host.run('b')
  await settle()
  await pass(60_000)
  t.same([host.calls, leases.released], [[], []])
})

t.test('a start that the engine refuses gives the lease back', async (t) => {
  const { host, leases, lease, events, pass } = await runner(t, standingBy)
  const mend = host.docker.fail(START, 'port is already allocated')
  await lease(true)
  t.same(leases.released, ['job'])
  t.match(events, [/^run-once-failed all: a could not be started: .*port is already allocated$/])
  mend()
  await pass(10_000)
  await lease(true)
  t.same(host.running(), ['a'])
})

t.test('a start that may be made yet is stopped before the lease is given back', async (t) => {
  for (const code of ['DKR_TIMEOUT', 'DKR_UNREACHABLE'] as const) {
    const { host, leases, lease, pass, events } = await runner(t, standingBy, { node: code })
    host.local.engine.start = () => Promise.reject(new DockerError(code, 'it does not answer'))
    const mend = host.docker.fail(STOP)
    await lease(true)
    t.same([host.calls, leases.released], [['start a', 'stop a own'], []])
    await host.docker.ask('POST /containers/a/start')
    await pass(999)
    t.same(leases.released, [], 'the engine has started it meanwhile')
    mend()
    await pass(1)
    t.same([host.running(), leases.released], [[], ['job']])
    t.equal(events.at(-1), 'run-once-failed all: a could not be started: it does not answer')
  }
})

t.test('a start that is cut short as the lease goes is undone', async (t) => {
  const { host, lease } = await runner(t, standingBy)
  hold(host, START)
  await lease(true)
  await lease(false)
  t.same(host.calls, ['start a', 'stop a 10'])
})

t.test('the stop when the lease goes does not wait for earlier ones that failed', async (t) => {
  const { host, leases, lease, pass } = await runner(t, holding)
  host.docker.fail(STOP)
  leases.keep = false
  await lease(true)
  for (const ms of [1_000, 2_000, 4_000, 8_000, 16_000]) await pass(ms)
  host.calls.length = 0
  await lease(false)
  t.same(host.calls, ['stop a 10'])
  await pass(1_000)
  t.same(host.calls, ['stop a 10', 'stop a 10'], 'and is made again soon')
})

t.test('a stop that fails is made again, ever more rarely, and told once', async (t) => {
  const { host, lease, events, pass } = await runner(t, holding)
  const mend = host.docker.fail(STOP, 'did not receive an exit event')
  await lease(false)
  const after: number[] = []
  for (const ms of [999, 1, 1_999, 1, 3_999, 1]) {
    await pass(ms)
    after.push(host.calls.length)
  }
  t.same(after, [1, 2, 2, 3, 3, 4])
  t.match(events, [/^run-once-failed a: it could not be stopped: .*did not receive an exit event$/])
  mend()
  await pass(30_000)
  t.same(host.running(), [])
})

t.test('of two containers on one host one runs', async (t) => {
  const { host, leases, lease } = await runner(t, (host) => host.create('b').then(() => host.create('a')))
  await lease(true)
  t.same(host.running(), ['a'])
  await host.docker.ask('POST /containers/b/start')
  await settle()
  t.same(host.running(), ['a'], 'the one that has the lease stays')
  t.same(leases.released, [])
})

t.test('an unhealthy copy moves, unless nobody else could run it', async (t) => {
  const { host, leases, pass } = await runner(t, async (host, leases) => {
    leases.others = false
    host.local.check.code = 1
    await holding(host, leases, CHECKED)
    await host.local.next('health_status: unhealthy')
  })
  await pass(60_000)
  t.same(host.calls, [])
  leases.others = true
  leases.tell()
  await settle()
  t.same(host.calls, ['stop a own'])
  t.same(leases.released, ['job'])
})

t.test('a copy the engine restarts again and again moves', async (t) => {
  const { host, pass } = await runner(t, (host, leases) => holding(host, leases, ALWAYS))
  for (let ends = 0; ends < 2; ends++) await host.local.end('a').then(() => pass(60_000))
  t.same(host.calls, [], 'what it does by itself is left to it')
  await host.local.end('a')
  await settle()
  t.same(host.calls, ['stop a own'])
})

t.test('what ran well for ten minutes had not failed before', async (t) => {
  const { host, leases, lease, pass } = await runner(t, holding)
  const fail = async () => {
    await host.local.end('a')
    await pass(5_000)
  }
  await fail()
  await pass(10_000)
  await lease(true)
  await pass(600_000)
  await fail()
  t.equal(leases.claimed.at(-1), '')
  await pass(10_000)
  t.equal(leases.claimed.at(-1), 'job', 'not twenty seconds')
})

t.test('while the engine is away nothing is given up', async (t) => {
  const { host, leases, pass } = await runner(t, holding)
  host.docker.fail(/^/)
  host.docker.crash()
  await settle()
  leases.keep = false
  leases.tell()
  await pass(600_000)
  t.same([host.calls, leases.released], [[], []])
})

t.test('an agent that ends stops its copy and gives the lease back', async (t) => {
  const { host, leases, made } = await runner(t, holding)
  await Promise.all([made.stop(), made.stop()])
  t.same(host.calls, ['stop a own'])
  t.same(leases.released, ['job'])
  t.equal(leases.claimed.at(-1), '')
})

t.test('an agent that ends does not wait for ever, and keeps the lease of what may still run', async (t) => {
  const { host, leases, made, timers } = await runner(t, holding)
  hold(host, STOP)
  const stopped = made.stop()
  await settle()
  timers.advance(5_999)
  await settle()
  t.same(host.calls, ['stop a own'])
  timers.advance(1)
  await settle()
  t.same(host.calls, ['stop a own', 'stop a 10'], 'it has ended before the lease is free')
  timers.advance(1_000)
  await stopped
  t.same(leases.released, [])
})

t.test('a lease of a run before is given back if its container is gone', async (t) => {
  const { leases, pass } = await runner(t, (_, leases) => leases.own.add('job'))
  await pass(0)
  t.same(leases.released, ['job'])
})

t.test('the container the agent itself runs in is never touched', async (t) => {
  const { host, pass } = await runner(t, (host) => host.run('a'), { own: 'a' })
  await pass(60_000)
  t.same(host.calls, [])
})

t.test('a stop that outlasts its request is not signalled again, unless the lease goes', async (t) => {
  const { host, leases, lease, pass } = await runner(t, (host, leases) =>
    holding(host, leases, { HostConfig: { Init: false } }),
  )
  host.local.engine.stop = async () => {
    await host.docker.ask('POST /containers/a/kill?signal=TERM')
    throw new DockerError('DKR_TIMEOUT', 'it does not answer')
  }
  leases.keep = false
  await lease(true)
  await pass(60_000)
  t.same([host.calls, leases.released], [['stop a own'], []])
  await lease(false)
  t.same(host.calls, ['stop a own', 'stop a 10'])
})
