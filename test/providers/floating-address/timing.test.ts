// @long: run by `npm run test:long`

import t from 'tap'
import { sleep } from './virtual-time.ts'
import { type Machine, play, type World } from './world.ts'

const SEEDS = Number(process.env.ADDRESS_SEEDS ?? 7)
const FOR_EVER = Number.POSITIVE_INFINITY

/** The milliseconds without a serving host in the 5 s after `fault`, over all seeds. */
async function silences(fault: (world: World) => unknown): Promise<{ median: number; most: number }> {
  const all: number[] = []
  for (let seed = 1; seed <= SEEDS; seed++)
    all.push(
      await play(seed, async (world) => {
        await fault(world)
        return world.silenceIn(5000)
      }),
    )
  all.sort((a, b) => a - b)
  return { median: all[SEEDS >> 1] ?? Number.NaN, most: Math.max(...all) }
}

function pullCable(machine: Machine): void {
  machine.hasCable = false
}

function freeze(machine: Machine, ms: number): void {
  machine.frozenUntil = Date.now() + ms
}

t.test('a prompt holder that vanishes is replaced within 2 s, even if its agent is frozen', async (t) => {
  const { median } = await silences(({ holder }) => {
    pullCable(holder)
    freeze(holder, FOR_EVER)
  })
  t.ok(median < 2000, `${median} ms`)
})

t.test('a round between two renewals does not put the watchdog off', async (t) => {
  const { median } = await silences(async ({ holder }) => {
    pullCable(holder)
    holder.wake()
    await sleep(20)
    freeze(holder, FOR_EVER)
  })
  t.ok(median < 2000, `${median} ms`)
})

t.test('the address outlasts an election, and a sudden stall of 1.2 s', async (t) => {
  t.equal((await silences(({ leader }) => pullCable(leader))).most, 0)
  t.equal((await silences(({ holder }) => freeze(holder, 1200))).most, 0)
})

t.test('after a late renewal the lock is long for half a minute', async (t) => {
  const after = (ms: number, fault: (holder: Machine) => void) =>
    silences(async ({ holder }) => {
      freeze(holder, 1100)
      await sleep(ms)
      fault(holder)
    })
  t.equal((await after(3000, (holder) => freeze(holder, 1350))).most, 0)
  const [soon, later] = [await after(3000, pullCable), await after(33_000, pullCable)]
  t.ok(soon.median > 2500 && soon.median < 3200, `${soon.median} ms`)
  t.ok(later.median < 2000, `${later.median} ms`)
})

t.test('without a watchdog the lock waits for the kernel', async (t) => {
  const { median } = await silences(async ({ holder }) => {
    holder.watchdog = 'missing'
    await sleep(1000)
    pullCable(holder)
    freeze(holder, FOR_EVER)
  })
  t.ok(median > 2500 && median < 3200, `${median} ms`)
})

t.test('if the watchdog freezes with the agent, an answer to ARP keeps the next host waiting', async (t) => {
  const { median } = await silences(({ holder }) => {
    holder.watchdog = 'frozen'
    freeze(holder, FOR_EVER)
  })
  t.ok(median > 1100 && median < 1700, `${median} ms`)
})

t.test('random stalls and cuts never make two holders, and the address comes to rest', async (t) => {
  const { most } = await silences(async ({ machines, random }) => {
    for (let round = 0; round < 8; round++) {
      const holder = random() < 0.7 ? machines.find(({ serves }) => serves) : undefined
      const machine = holder ?? (machines[Math.floor(3 * random())] as Machine)
      if (random() < 0.6) freeze(machine, 3000 * random())
      if (random() < 0.6) pullCable(machine)
      await sleep(3000 * random())
      machine.hasCable = true
      await sleep(2000 * random())
    }
    await sleep(12_000)
  })
  t.equal(most, 0)
})
