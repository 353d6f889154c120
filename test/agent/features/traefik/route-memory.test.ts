import { setTimeout as delay } from 'node:timers/promises'
import { planMemory, RouteMemory } from '../../../../agent/features/traefik/route-memory.ts'
import { type Remembered, readRemembered } from '../../../../providers/traefik/view/remembered.ts'
import { systemClock } from '../../../../runtime/clock.ts'
import { memoryLog } from '../../../discovery/health/fixtures.ts'
import { until } from '../../../until.ts'
import { t } from '../../../world/tap.ts'
import { FakeConsensus } from '../../http/fake-consensus.ts'

const textOf = (rule: string) =>
  JSON.stringify({ sets: [{ labels: { 'traefik.http.routers.web.rule': rule }, nodes: ['n1'] }] })

function known(name: string, leaving = false): [string, Remembered] {
  const text = textOf(name)
  const service = readRemembered(name, text)
  if (service === null) throw new Error(text)
  return [name, { ...service, text, leaving }]
}

t.test('what there is to write', (t) => {
  const remembered = new Map([
    known('same'),
    known('changed'),
    known('back', true),
    known('gone'),
    known('going', true),
    known('hidden'),
  ])
  const wanted = new Map([
    ['same', textOf('same')],
    ['changed', textOf('other')],
    ['back', textOf('back')],
    ['new', textOf('new')],
  ])
  const isPresent = (name: string) => wanted.has(name) || name === 'hidden'
  t.same(planMemory(remembered, wanted, isPresent, 600_000), [
    { type: 'set', service: 'changed', text: textOf('other') },
    { type: 'set', service: 'back', text: textOf('back') },
    { type: 'set', service: 'new', text: textOf('new') },
    { type: 'set', service: 'gone', text: textOf('gone'), ttlMs: 600_000 },
    { type: 'forget', service: 'hidden' },
  ])
  t.same(
    planMemory(remembered, wanted, isPresent, 0).map(({ type }) => type),
    Array(6).fill('forget'),
  )
  t.end()
})

const NO_LEASES = { list: () => [], onChange: () => () => {} }

t.test('the one node that writes remembers services, and lets them go when their time is over', async (t) => {
  const client = new FakeConsensus()
  let wanted: ReadonlyMap<string, string> | null = new Map([['a/ü', textOf('x')]])
  let mayWrite = false
  const make = () =>
    new RouteMemory(
      { graceMs: 600_000, everyMs: 3_600_000 },
      {
        client,
        wanted: () => wanted,
        isPresent: (name) => wanted?.has(name) === true,
        leases: NO_LEASES,
        clock: systemClock,
        log: memoryLog().log,
      },
    )
  const memory = make()
  await memory.start()
  t.teardown(() => memory.stop())
  const rounds = async (count = 2) => {
    for (let i = 0; i < count; i += 1)
      await memory.round({ holds: () => mayWrite }, new AbortController().signal)
  }
  const writes = () => client.proposals.length

  await rounds()
  t.equal(writes(), 0, 'not this node')
  mayWrite = true
  wanted = new Map([['a/ü', textOf('other')]])
  await rounds(1)
  wanted = new Map([['a/ü', textOf('x')]])
  await rounds(1)
  t.equal(writes(), 0, 'once is not settled')
  await rounds(1)
  t.match(client.proposals, [
    { command: { type: 'kv.set', key: /constellation\/traefik\/service\/a%2F%C3%BC/ } },
  ])
  await until(() => memory.remembered.size === 1)
  t.match(memory.remembered.get('a/ü'), { name: 'a/ü', leaving: false, text: textOf('x') })
  const { version } = memory
  await rounds(5)
  t.equal(writes(), 1, 'nothing new is written again')
  t.equal(memory.version, version)

  wanted = null
  await rounds()
  t.equal(writes(), 1, 'while the catalog is not to be trusted nothing has gone')
  wanted = new Map()
  await rounds()
  t.match(client.proposals[1], { command: { type: 'kv.set', ttlMs: 600_000 } })
  await until(() => memory.remembered.get('a/ü')?.leaving === true)
  t.equal(memory.remembered.get('a/ü')?.leaving, true)
  await rounds(4)
  t.equal(writes(), 2)

  const other = make()
  await other.start()
  t.same([...other.remembered.keys()], ['a/ü'], 'a node that was started since has it too')
  await other.stop()
  memory.configure({ graceMs: 0 })
  await rounds()
  await until(() => memory.remembered.size === 0)
  t.equal(memory.remembered.size, 0)
})

t.test('a value nobody here wrote is skipped', async (t) => {
  const client = new FakeConsensus()
  for (const [name, value] of [
    ['%', textOf('x')],
    ['a', 'nonsense'],
    ['b', '{"sets":[{"labels":{"x":1},"nodes":[]}]}'],
    ['c', '{"sets":[{"labels":{"x":"1"},"nodes":[2]}]}'],
    ['d', textOf('x')],
  ]) {
    await client.propose({
      type: 'kv.set',
      key: `constellation/traefik/service/${name}`,
      value: Buffer.from(value ?? ''),
      flags: 0n,
    })
  }
  const memory = new RouteMemory(
    { graceMs: 1000 },
    {
      client,
      wanted: () => null,
      isPresent: () => false,
      leases: NO_LEASES,
      clock: systemClock,
      log: memoryLog().log,
    },
  )
  await memory.start()
  t.same([...memory.remembered.keys()], ['d'])
  await memory.stop()
})

t.test('the rounds run only while this node holds the lease', async (t) => {
  const client = new FakeConsensus()
  const lease = { name: 'lb_leader', holder: 'n1', session: 's', fencingToken: 1, heldBySelf: false }
  const listeners = new Set<() => void>()
  const onChange = (listener: () => void) => {
    listeners.add(listener)
    return () => void listeners.delete(listener)
  }
  let roundsWithout = 0
  const wanted = () => {
    if (!lease.heldBySelf) roundsWithout++
    return new Map([['a', textOf('x')]])
  }
  const memory = new RouteMemory(
    { graceMs: 1000, everyMs: 1 },
    {
      client,
      wanted,
      isPresent: () => true,
      leases: { list: () => [lease], onChange },
      clock: systemClock,
      log: memoryLog().log,
    },
  )
  await memory.start()
  t.teardown(() => memory.stop())
  for (const isHeld of [true, false]) {
    lease.heldBySelf = isHeld
    for (const listener of listeners) listener()
    await until(() => memory.remembered.has('a'))
  }
  // Timers fire in order, so a round that was still armed has run by then.
  await delay(5)
  t.equal(roundsWithout, 0)
})

t.test('the grace period ends on time although leaders change and the writer restarts', async (t) => {
  // This store never expires a key, like a cluster whose leader changes more often than the TTL.
  const client = new FakeConsensus()
  const key = 'constellation/traefik/service/web'
  await client.propose({ type: 'kv.set', key, value: Buffer.from(textOf('x')), flags: 0n, ttlMs: 600_000 })
  const wanted = new Map<string, string>()
  let nowMs = 0
  const minutesLeft: number[] = []
  for (const minutes of [4, 4, 2]) {
    const memory = new RouteMemory(
      { graceMs: 600_000 },
      {
        client,
        wanted: async () => wanted,
        isPresent: () => false,
        leases: NO_LEASES,
        clock: { now: () => nowMs },
        log: memoryLog().log,
      },
    )
    await memory.start()
    for (let i = 0; i < 2 * minutes; i++) {
      nowMs += 30_000
      const { version } = memory
      const writes = client.proposals.length
      await memory.round({ holds: () => true }, new AbortController().signal)
      if (client.proposals.length > writes) await until(() => memory.version > version)
    }
    await memory.stop()
    minutesLeft.push(((await client.read('stale')).view.kvGet(key)?.ttl?.ms ?? 0) / 60_000)
  }
  t.same(minutesLeft, [6, 2, 0])
  t.equal(client.proposals.length, 11, 'it writes once a minute')
})
