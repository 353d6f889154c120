import { join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { requireStillHolder } from '../../../../providers/projects/data/standby/opening.ts'
import { isRestorableElsewhere, StartGate } from '../../../../providers/projects/runner/start-gate.ts'
import { memoryLog } from '../../../discovery/health/fixtures.ts'
import { FakeTimers } from '../../../fake-timers.ts'

const SHOP = {
  name: 'shop',
  homes: [{ node: 'n1' }],
  standby: { pool: 'p', node: 'n2', epochs: [{ number: 1 }] },
}

/** Returns the function that starts the agent of one of two hosts, which has run these records in its first boot. */
async function hostWith(t: Test, records = [SHOP]) {
  const file = join(t.testdir(), 'boot')
  const start = (bootId: string, bootWaitMs = 120_000) => {
    const timers = new FakeTimers()
    const world = { pair: { standing: 'waiting' }, isOtherOn: false, runs: false }
    const gate = new StartGate(
      { file, bootId, bootWaitMs: () => bootWaitMs },
      {
        client: { status: () => world },
        timers,
        log: memoryLog().log,
        isOtherHostOn: async () => world.isOtherOn,
        onOpen: () => Object.assign(world, { runs: true }),
      },
    )
    gate.start()
    const runsAfter = async (seconds: number): Promise<boolean> => {
      timers.advance(seconds * 1000)
      await nextTurn()
      return world.runs
    }
    return { gate, world, runsAfter }
  }
  await start('first').gate.confirmed(records)
  return start
}

t.test('a host that boots alone waits, also if its agent restarts meanwhile', async (t) => {
  const start = await hostWith(t)
  t.notOk(await start('second').runsAfter(119))
  const { runsAfter } = start('second')
  t.same([await runsAfter(119), await runsAfter(1)], [false, true])
})

t.test('a leader or a user ends an endless wait, for the rest of the boot', async (t) => {
  const start = await hostWith(t)
  for (const by of ['leader', 'user']) {
    const { gate, world, runsAfter } = start(by, Infinity)
    t.notOk(await runsAfter(1e9))
    await (by === 'user' ? gate.open() : gate.confirmed([SHOP]))
    t.same([world.runs, await start(by, Infinity).runsAfter(5)], [true, true], by)
  }
})

t.test('a second call ends only when the first has stored the boot', async (t) => {
  const start = await hostWith(t)
  const { gate } = start('second')
  void gate.open()
  await gate.open()
  t.notOk(start('second').gate.isFirstStart)
})

t.test('the wait lasts while the other host is on, as when it has revoked this one', async (t) => {
  const { world, runsAfter } = (await hostWith(t))('second')
  world.isOtherOn = true
  t.notOk(await runsAfter(600))
  world.isOtherOn = false
  t.same([await runsAfter(119), await runsAfter(1)], [false, true])
})

t.test('a host that was shut out for a whole wait does not start when the other host reboots', async (t) => {
  const { gate, world, runsAfter } = (await hostWith(t))('second')
  world.isOtherOn = true
  t.same([await runsAfter(120), await runsAfter(120)], [false, false])
  world.isOtherOn = false
  t.notOk(await runsAfter(600))
  t.ok(gate.isWaiting, 'a user can still end the wait')
})

t.test('a host of a larger cluster does not wait', async (t) => {
  const { world, runsAfter } = (await hostWith(t))('second')
  world.pair = undefined
  t.ok(await runsAfter(5))
})

t.test('a host that boots alone waits if the other could have restored its data', async (t) => {
  const wiki = { name: 'wiki', wanted: 'running', homes: [{ node: 'n1' }] }
  const waits = async (address: string, record = wiki): Promise<boolean> => {
    const start = await hostWith(t, [])
    const policies = new Map([['wiki', { targets: [{ address }] }]])
    await start('first').gate.confirmed([], isRestorableElsewhere('n1', [record], policies))
    return !(await start('second').runsAfter(5))
  }
  for (const address of ['n2:/backups', 's3:https://s3.example.com/b']) t.ok(await waits(address), address)
  for (const address of ['n1:/backups', '/backups']) t.notOk(await waits(address), address)
  t.notOk(await waits('n2:/backups', { ...wiki, homes: [{ node: 'n2' }] }), 'the data are not here')
})

t.test('a host does not wait if nothing could be taken over', async (t) => {
  t.ok(await (await hostWith(t, []))('second').runsAfter(5))
})

t.test(
  'a host that has heard of a takeover waits for the new records, whatever its projects are',
  async (t) => {
    const { gate, world, runsAfter } = (await hostWith(t, []))('second')
    world.pair = { standing: 'returning' }
    gate.statusChanged()
    t.notOk(await runsAfter(60))
  },
)

t.test('the records are outdated from the news of a takeover until the runner has new ones', async (t) => {
  const { gate, world } = (await hostWith(t))('first')
  const seen = ['current', 'returning', 'current'].map((standing) => {
    world.pair = { standing }
    gate.statusChanged()
    return gate.isOutdated
  })
  await gate.confirmed([SHOP])
  t.same([...seen, gate.isOutdated], [false, true, true, false])
})

t.test('a start on the saved record ends if a takeover has become known meanwhile', async (t) => {
  const values = new Map([['shop', SHOP]])
  const witnesses = { store: { projects: { values } }, epochOn: async () => null, isJoining: () => false }
  await t.resolves(requireStillHolder({ project: SHOP }, witnesses))
  values.set('shop', {
    ...SHOP,
    homes: [{ node: 'n2' }],
    standby: { ...SHOP.standby, epochs: [{ number: 101 }] },
  })
  await t.rejects(requireStillHolder({ project: SHOP }, witnesses), /continues on n2/)
})
