import { setTimeout as delay } from 'node:timers/promises'
import { median } from '../../../test/median.ts'
import type { Part } from '../options.ts'
import { exactCpuSeconds } from '../process-cost.ts'
import { table } from '../report/figures.ts'
import { Cluster } from '../stores/cluster.ts'
import { consul, ours } from '../stores/programs.ts'

/** By then an agent has freed the garbage of its start. */
const REST_MS = 60_000

/** Returns the mean share of a core, in percent, that the nodes of a cluster take in the next seconds. */
async function percentOf(cluster: Cluster, seconds: number): Promise<number> {
  const used = (): number => cluster.seats.reduce((sum, seat) => sum + exactCpuSeconds(cluster.pid(seat)), 0)
  const before = used()
  await delay(seconds * 1000)
  return (100 * (used() - before)) / seconds / cluster.seats.length
}

/** CPU time of empty nodes that nobody asks anything. All clusters run at once, so they meet the same machine. */
export const idleCpu: Part = {
  needs: ['consul'],
  uses: ['idle', 'rounds'],
  async run({ executable, idle, rounds }) {
    await using stack = new AsyncDisposableStack()
    const clusters = [ours(executable), consul(5), consul(1)].map((program) =>
      stack.use(new Cluster(program)),
    )
    for (const cluster of clusters) await cluster.found()
    await delay(REST_MS)
    const all: number[][] = []
    while (all.length < rounds) all.push(await Promise.all(clusters.map((each) => percentOf(each, idle))))
    const medians = clusters.map((_, at) => median(all.map((round) => round[at] ?? Number.NaN)))
    const [own = Number.NaN] = medians
    return [
      "The mean of three voters without Docker. Consul's `raft_multiplier` is 5 by default, and its manual advises 1 for production.",
      table(
        ['', '% of a core', 'our ratio'],
        medians.map((percent, at) => [clusters[at]?.program.name ?? '', percent, own / percent]),
      ),
    ]
  },
}
