import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { setImmediate as turn } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { hostAnswers, SilentHosts } from '../../../../agent/features/traefik/silent-hosts.ts'
import { NAT_META } from '../../../../discovery/membership/nat.ts'
import type { Member, MemberStatus } from '../../../../discovery/membership/types.ts'
import { Listeners } from '../../../../runtime/listeners.ts'
import { memoryLog } from '../../../discovery/health/fixtures.ts'
import { FakeTimers } from '../../../fake-timers.ts'

async function setUp(t: Test, isWanted = true) {
  const changes = new Listeners<[Member, Member | undefined]>()
  const dials: { signal: AbortSignal; end: (answers: boolean) => void }[] = []
  const clock = new FakeTimers()
  const hosts = new SilentHosts({
    membership: { onChange: (listener) => changes.add(listener) },
    isWanted: () => isWanted,
    dial: (_, signal) => new Promise((end) => dials.push({ signal, end })),
    clock,
    log: memoryLog().log,
  })
  await hosts.start()
  t.teardown(() => hosts.stop())
  const tell = (status: MemberStatus, name = 'n2', meta = {}) =>
    changes.notify({ id: name, name, address: '10.0.0.2:7946', status, incarnation: 1, meta }, undefined)
  const pass = async (ms: number) => {
    for (let at = 0; at < ms; at += 100) {
      clock.advance(100)
      await turn()
      await turn()
    }
  }
  return { clock, dials, tell, pass, silent: () => [...hosts.names()] }
}

t.test('a suspect behind NAT is not dialled, since a stranger may answer at its address', async (t) => {
  const { dials, tell, pass, silent } = await setUp(t)
  tell('suspect', 'n2', NAT_META)
  await pass(600)
  t.same([dials, silent()], [[], ['n2']])
})

for (const end of ['alive', 'failed', 'left'] as const) {
  t.test(`a suspect that answers none of three dials is silent until it is ${end}`, async (t) => {
    const { dials, tell, pass, silent } = await setUp(t)
    tell('suspect')
    tell('suspect')
    dials[0]?.end(false)
    await pass(500)
    t.same(silent(), [])
    await pass(100)
    t.same(silent(), ['n2'])
    t.same(
      dials.map(({ signal }) => signal.aborted),
      [true, true, true],
    )
    tell(end)
    t.same(silent(), [])
  })
}

t.test('one answer spares a suspect, also one that is read after a stall', async (t) => {
  const { clock, dials, tell, pass, silent } = await setUp(t)
  tell('suspect')
  await pass(200)
  setImmediate(() => dials[2]?.end(true))
  clock.advance(5_000)
  await pass(1_000)
  t.same(silent(), [])
})

t.test('a refutation ends the dials, and the next suspicion begins anew', async (t) => {
  const { dials, tell, pass, silent } = await setUp(t)
  tell('suspect')
  await pass(500)
  tell('alive')
  tell('suspect')
  await pass(500)
  t.same(silent(), [])
  await pass(100)
  t.same([silent(), dials.length], [['n2'], 6])
})

t.test('nobody is dialled without retries, and not all of a large cluster at once', async (t) => {
  for (const [isWanted, count] of [
    [false, 0],
    [true, 64],
  ] as const) {
    const { dials, tell } = await setUp(t, isWanted)
    for (let at = 0; at < 100; at++) tell('suspect', `n${at}`)
    t.equal(dials.length, count)
  }
})

t.test('a host answers by accepting or by refusing', async (t) => {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`
  t.equal(await hostAnswers(address, new AbortController().signal), true)
  t.equal(await hostAnswers(address, AbortSignal.abort()), false)
  await once(server.close(), 'close')
  t.equal(await hostAnswers(address, new AbortController().signal), true)
})
