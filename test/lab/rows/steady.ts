/* Bad conditions in which nothing has failed, so nothing may change. */
import { availableParallelism } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import { Burn } from '../../real/thirty/burn.ts'
import type { Lab } from '../lab.ts'
import { nowMs } from '../machines/visitor.ts'
import { cost, type Figures, type Row, type Target } from '../row.ts'

const WATCH_MS = 45_000
const SAMPLE_MS = 250
const LOSS_PERCENT = 5
const LOOPS_PER_CORE = 2

const NO_FLAP: Target = { text: 'nothing flaps', isMet: ({ flaps }) => flaps === 0 }

export const STEADY: readonly Row[] = [
  {
    name: 'loss',
    what: `${LOSS_PERCENT} % packet loss between the hosts, for ${WATCH_MS / 1000} s`,
    target: NO_FLAP,
    isOnce: true,
    async play(lab) {
      await lab.network.losePackets(LOSS_PERCENT)
      const figures = await flaps(lab)
      if ((await lab.network.packetsLost()) === 0) throw new Error('the switch has dropped no packet')
      return figures
    },
  },
  {
    name: 'busy',
    what: `${LOOPS_PER_CORE} busy loops on each core, for ${WATCH_MS / 1000} s`,
    target: NO_FLAP,
    isOnce: true,
    meanwhile: () => new Burn(LOOPS_PER_CORE * availableParallelism(), true),
    play: flaps,
  },
]

/** Counts each kind of change, and all of them together as `flaps`. */
async function flaps(lab: Lab): Promise<Figures> {
  const { contender } = lab
  const from = nowMs()
  const before = await contender.counters(lab)
  const changes: Record<string, number> = {}
  let routeChanges = 0
  const { failed = 0, 'failed POSTs': posts = 0 } = await cost(lab, () =>
    Promise.all(
      lab.hosts.map(async (host) => {
        for (let last: string | undefined; nowMs() < from + WATCH_MS; await sleep(SAMPLE_MS)) {
          const version = await contender.routesVersion?.(host)
          if (last !== undefined && version !== last) routeChanges++
          last = version
        }
      }),
    ),
  )
  changes['changes of the routes'] = routeChanges
  changes['changes of the address'] = lab.address.changesSince(from).length
  for (const [name, count] of Object.entries(await contender.counters(lab)))
    changes[name] = count - (before[name] ?? 0)
  const flaps = Object.values(changes).reduce((sum, count) => sum + count, 0)
  return { flaps, ...changes, failed, 'failed POSTs': posts }
}
