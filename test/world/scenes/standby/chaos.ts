/* Rounds of random faults under confirmed writes. `TEST_ROUNDS` plays more of them. */

import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { shuffle } from '../../../../runtime/shuffle.ts'
import { safety } from '../../../safety.ts'
import type { Server } from '../../cluster.ts'
import { FAULTS, mend } from '../../operator.ts'
import { through, withConfirmingLedger } from './confirming.ts'
import type { Ledger } from './ledger.ts'

const ROUNDS = Number(process.env.TEST_ROUNDS ?? 3)
const STRIKES = Object.entries({
  ...FAULTS,
  'kill -9': ({ agent }: Server) => agent.process?.kill('SIGKILL'),
})

interface Round {
  readonly ledger: Ledger
  readonly holder: Server
  readonly standby: Server
  readonly third: Server
  /** Causes the next fault on a host, while a write is on its way to the standby or has just been answered. */
  strike(server: Server): Promise<void>
  /** Waits for a random time up to this many seconds. */
  pause(secondsMax: number): Promise<void>
}

type Plot = (round: Round) => Promise<unknown>

const MOVES: readonly Plot[] = [
  (round) => duringMove(round, round.holder),
  (round) => duringMove(round, round.standby),
]
const PLOTS: readonly Plot[] = [
  async ({ ledger, holder, standby, strike, pause }) => {
    await strike(standby)
    await pause(10)
    // The copy that the standby has after its fault must be fit for a takeover.
    await mend(ledger.servers)
    await pause(10)
    await strike(holder)
  },
  ({ holder, strike }) => strike(holder),
  (round) => duringTakeover(round, round.standby),
  (round) => duringTakeover(round, round.third),
  ...MOVES,
]

/** The standby is chosen 8.5 s after the last renewal of the lease, and starts the containers 3.5 s later. */
async function duringTakeover({ holder, strike, pause }: Round, victim: Server): Promise<void> {
  await strike(holder)
  await sleep(7000)
  await pause(8)
  await strike(victim)
}

async function duringMove({ third, standby, strike, pause }: Round, victim: Server): Promise<void> {
  await third.must(`projects move shop ${standby.name} --yes --detach`)
  await pause(2)
  await strike(victim)
}

/** Yields all items in a random order, again and again, so that a short run also meets most of them. */
function* deck<T>(items: readonly T[], random: () => number): Generator<T, never> {
  for (;;) yield* shuffle(items, random)
}

t.test('under random faults, no takeover loses a confirmed write', async (t) => {
  await withConfirmingLedger(async (ledger, world) => {
    const { servers } = ledger
    const [plots, strikes, entrances] = [
      deck(PLOTS, world.random),
      deck(STRIKES, world.random),
      deck(servers, world.random),
    ]
    const put = (path: string) => through(entrances.next().value)(path)
    const pause = (secondsMax: number) => sleep(world.random() * secondsMax * 1000)
    const strike = async (server: Server): Promise<void> => {
      const [what, inflict] = strikes.next().value
      await Promise.race([ledger.addRow(put).catch(() => {}), pause(0.3)])
      world.note(server.name, `suffers ${what}`)
      await inflict(server)
    }
    // A run without a takeover would say nothing about confirmed writes.
    let takeovers = 0
    for (let round = 0; round < ROUNDS || takeovers === 0; round++) {
      const [holder, standby] = await ledger.armed()
      const third = servers.find((each) => each !== holder && each !== standby) as Server
      const plot = plots.next().value
      await ledger.whileWriting(async () => {
        await plot({ ledger, holder, standby, third, strike, pause })
        await pause(30)
        await mend(servers)
      }, put)
      const [successor] = await ledger.armed()
      if (successor !== holder && !MOVES.includes(plot)) takeovers++
      if (!t.strictSame(await ledger.takeLost(), [], safety('no confirmed write is lost in a round'))) return
    }
  })
})
