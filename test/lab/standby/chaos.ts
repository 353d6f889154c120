/* Rounds of random faults. Each round begins with armed projects, and ends with whole hosts and a check of all data. */
import { randomInt } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { shuffle } from '../../../runtime/shuffle.ts'
import type { Host } from '../../real/hosts/host.ts'
import { seededRandom } from '../../seeded-random.ts'
import { nowMs } from '../machines/visitor.ts'
import type { ProjectSite } from '../projects/site.ts'
import type { Scene } from '../scenes.ts'
import { type ArmedPair, seconds } from './application.ts'
import { DATABASES } from './compose.ts'
import { Gitea, lossMsOf } from './gitea.ts'

/** A round may disturb the copies before it strikes the holder, so this counts from its first fault. */
const LOSS_MS_MAX = 10_000
const DURING_MOVE = 'during a move'
/** Returns the command that sends a signal to the agent alone. */
const signal = (name: string): string => `systemctl kill --kill-whom=main -s ${name} constellation`

const FAULTS: readonly (readonly [string, (host: Host) => Promise<unknown>])[] = [
  ['killed agent', (host) => host.must(signal('KILL'))],
  ['agent that stays dead', (host) => host.must(`${signal('KILL')}; systemctl stop constellation`)],
  ['frozen agent', (host) => host.must(signal('STOP'))],
  ['pulled cable', (host) => host.pullCable()],
  ['power cut', (host) => host.cutPower()],
  ['power cut', (host) => host.cutPower()],
]

interface ChaosRound extends ArmedPair {
  readonly gitea: Gitea
  readonly third: Host
  /** Causes the next fault on a host. `moment` is for the output. */
  strike(host: Host, moment?: string): Promise<void>
  /** Waits for a random time up to this many seconds. */
  pause(secondsMax: number): Promise<void>
}

const PLOTS: readonly ((round: ChaosRound) => Promise<unknown>)[] = [
  ({ strike, holder }) => strike(holder),
  async (round) => round.strike(round.holder, await copying(round)),
  async (round) => {
    await round.strike(round.standby, await copying(round))
    await round.pause(10)
    // The copy that the standby has after its fault must be fit for a takeover.
    await round.gitea.site.mend()
    await round.pause(10)
    await round.strike(round.holder)
  },
  async (round) => {
    await round.strike(round.holder)
    await round.strike(round.standby, await takingOver(round))
  },
  async (round) => {
    await round.strike(round.holder)
    await round.strike(round.third, await takingOver(round))
  },
  (round) => duringMove(round, round.holder),
  (round) => duringMove(round, round.standby),
]

/** Writes enough for a copy to take a moment, and waits until the standby receives a stream. */
async function copying({ gitea, standby }: ChaosRound): Promise<string> {
  await gitea.exec('server', 'dd if=/dev/urandom of=/data/ballast bs=1M count=30')
  await standby.must(`timeout 60 sh -c 'until pgrep -f "btrfs .*receiv[e]"; do sleep 0.05; done'`)
  return 'during a copy'
}

/** Waits until the standby has become the holder, and awaits its lease or starts the containers. Some faults cause none. */
async function takingOver({ gitea, standby, epoch, pause }: ChaosRound): Promise<string> {
  for (const endMs = nowMs() + 30_000; nowMs() < endMs; await sleep(200)) {
    const shown = await gitea.shown(standby).catch(() => null)
    if (shown && shown.epoch > epoch) return pause(10).then(() => 'during a takeover')
  }
  return ''
}

async function duringMove({ gitea, third, standby, pause, strike }: ChaosRound, victim: Host): Promise<void> {
  await gitea.site.command(`projects move ${gitea.name} ${standby.name} --yes --detach`, third)
  await pause(6)
  await strike(victim, DURING_MOVE)
}

/** Yields all items in a random order, again and again, so that a short run also meets most of them. */
function* deck<T>(items: readonly T[], random: () => number): Generator<T, never> {
  for (;;) yield* shuffle(items, random)
}

export const CHAOS: Scene<ProjectSite> = {
  what: 'random faults never cause two writers, nor empty or torn data',
  play: playChaos,
}

async function playChaos(site: ProjectSite): Promise<void> {
  const { minutes, seed = randomInt(1, 1e6), databases = DATABASES, tell } = site.options
  tell(`--seed ${seed}`)
  using stack = new DisposableStack()
  const all = databases.map((database) => stack.use(new Gitea(site, database)))
  for (const gitea of all) await gitea.start()
  const random = seededRandom(seed)
  const [plots, faults, targets] = [deck(PLOTS, random), deck(FAULTS, random), deck(all, random)]
  const pause = (secondsMax: number) => sleep(random() * secondsMax * 1000)
  const armed = () => Promise.all(all.map((gitea) => gitea.armed()))
  const total = { rounds: 0, faults: 0, takeovers: 0, lost: 0, lossMs: 0 }

  const endMs = nowMs() + minutes * 60_000
  for (; nowMs() < endMs; total.rounds++) {
    let firstAtMs = 0
    const play = async (): Promise<void> => {
      const before = await armed()
      let moved: Gitea | undefined
      const gitea = targets.next().value
      const pair = await gitea.armed()
      const third = site.lab.others(pair.holder).find((host) => host !== pair.standby) as Host
      const strike = async (host: Host, moment = ''): Promise<void> => {
        const [name, cause] = faults.next().value
        const role = host === pair.holder ? 'holder' : host === third ? 'third host' : 'standby'
        tell(`${name} on ${host.name}, the ${role} of ${gitea.name} ${moment}`.trim())
        firstAtMs ||= nowMs()
        total.faults++
        if (moment === DURING_MOVE) moved = gitea
        await cause(host)
      }
      await pause(5)
      await plots.next().value({ ...pair, gitea, third, strike, pause })
      await pause(40)
      await site.mend()
      // A planned move begins an epoch too, so a project that was moved is not counted.
      for (const [index, { epoch }] of (await armed()).entries())
        if (all[index] !== moved && epoch > before[index].epoch) total.takeovers++
    }
    await all.reduce<() => Promise<unknown>>(
      (act, { writer }) =>
        () =>
          writer.during(act),
      play,
    )()
    for (const gitea of all) {
      const lost = await gitea.verify()
      const lossMs = lossMsOf(lost, firstAtMs)
      const shown = await gitea.shown()
      tell(
        `  ${gitea.name} is sound on ${shown?.holder} in epoch ${shown?.epoch}; ${lost.length} writes lost, from ${seconds(lossMs)} before the fault`,
      )
      total.lost += lost.length
      total.lossMs = Math.max(total.lossMs, lossMs)
    }
  }
  const kept = all.flatMap(({ writer }) => writer.writes).length
  tell(
    `${total.faults} faults in ${total.rounds} rounds, with at least ${total.takeovers} automatic takeovers; ${kept} writes kept, ${total.lost} lost, from at most ${seconds(total.lossMs)} before a fault`,
  )
  if (total.lossMs > LOSS_MS_MAX) throw new Error(`the writes of ${seconds(total.lossMs)} are lost`)
}
