/* The guard keeps the lease of a holder whose agent is dead or stands still, and still ends the project before another host may start it. */

import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { safety } from '../../../safety.ts'
import type { Server } from '../../cluster.ts'
import type { World } from '../../kernel/world.ts'
import { crown, FAULTS, mend } from '../../operator.ts'
import { type Ledger, withArmedLedger } from './ledger.ts'

/** Longer than a lease that only the agent has renewed. */
const GUARD_ALONE_MS = 15_000
/** The stop signal comes 8 s after the last renewal was sent, at the guard's next look. The application then ends at once. */
const STOP_MS_MAX = 8500
const SHARED = '/var/lib/constellation/guard/shared'
const IN_TIME = safety('it ends 8.5 s after its last renewal began')

/** Kills the agent of the holder for good, and returns a promise of the time at which the application ends. */
async function leaveToGuard(ledger: Ledger, holder: Server, { events }: World) {
  const { process } = ledger.instance('db', holder).container
  const ended = process.ended().then(() => events.nowMs)
  await FAULTS['an agent that stays dead'](holder)
  await sleep(GUARD_ALONE_MS)
  if (process.ending !== null) throw new Error('the guard has not kept the lease')
  return { ended }
}

/** Returns what the guard of a host says about its own renewals. It changes with each answer. */
function earnedOn({ host }: Server): string | undefined {
  const [name] = host.files.list(SHARED).find(([each]) => each.endsWith('.heartbeat')) ?? []
  return /"renewed":{.*?}/.exec(host.readFile(`${SHARED}/${name}`))?.[0]
}

t.test('an agent that is dead or stands still for 30 s costs no write and no takeover', async (t) => {
  await withArmedLedger(async (ledger) => {
    const [n1, n2] = ledger.servers
    const { process } = ledger.instance('db', n2).container
    const rounds = [
      ['a frozen agent', n1, 25_000],
      ['a frozen agent', n2, 30_000],
      ['an agent that stays dead', n2, 30_000],
      ['an agent that stays dead', n1, 38_000],
    ] as const
    for (const [fault, leader, awayMs] of rounds) {
      await crown(leader)
      await ledger.whileWriting(async () => {
        await FAULTS[fault](n2)
        await sleep(awayMs)
        await mend(ledger.servers)
        await sleep(GUARD_ALONE_MS)
      })
      const what = `${fault} for ${awayMs} ms, while ${leader.name} leads`
      if (!t.equal(process.ending, null, `it runs on after ${what}`)) return
      t.equal((await ledger.armed())[0], n2)
    }
    t.strictSame(await ledger.takeLost(), [])
  })
})

t.test('the standby takes over by itself from an agent that never returns', async (t) => {
  await withArmedLedger(async (ledger, world) => {
    const [, n2, n3] = ledger.servers
    const fromMs = world.events.nowMs
    await leaveToGuard(ledger, n2, world)
    await ledger.runsOn(n3)
    t.ok(world.events.nowMs - fromMs < 60_000, 'the guard keeps the lease for a limited time')
  })
})

for (const delayMs of [0, 1400])
  t.test(
    `a guard that is cut off ends the project in time, with answers that take ${delayMs} ms`,
    async (t) => {
      await withArmedLedger(async (ledger, world) => {
        const [n1, n2, n3] = ledger.servers
        const { network, events } = world
        await crown(n1)
        const { ended } = await leaveToGuard(ledger, n2, world)
        const usual = network.latencyMs.bind(network)
        network.latencyMs = (from, to) => usual(from, to) + (to === n2.host && from !== to ? delayMs : 0)
        n2.host.skewClock(-3_600_000)
        await sleep(10_000)
        const earned = earnedOn(n2)
        while (earnedOn(n2) === earned) await sleep(50)
        const cutAtMs = events.nowMs
        network.cut([n2.host])
        const afterMs = (await ended) - cutAtMs
        t.ok(afterMs > 0 && afterMs < STOP_MS_MAX - delayMs, IN_TIME, { afterMs })
        await ledger.runsOn(n3)
      })
    },
  )

t.test('a guard earns no time without a quorum', async (t) => {
  await withArmedLedger(async (ledger, world) => {
    const [n1, n2, n3] = ledger.servers
    const { ended } = await leaveToGuard(ledger, n2, world)
    const cutAtMs = world.events.nowMs
    // The guard still reaches both.
    world.network.cut([n1.host], [n3.host])
    t.ok((await ended) - cutAtMs < STOP_MS_MAX, IN_TIME)
  })
})

t.test('a guard earns no time for a host that a user has given up', async (t) => {
  await withArmedLedger(async (ledger, world) => {
    const [n1, n2, n3] = ledger.servers
    const { ended } = await leaveToGuard(ledger, n2, world)
    await n1.must('force-leave n2')
    const leftAtMs = world.events.nowMs
    t.ok((await ended) - leftAtMs < STOP_MS_MAX, IN_TIME)
    await ledger.runsOn(n3)
  })
})
