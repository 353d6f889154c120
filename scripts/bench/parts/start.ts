import type { Part } from '../options.ts'
import { alternate, comparisons, medianOf } from '../report/figures.ts'
import { Cluster } from '../stores/cluster.ts'
import { etcd, ours, type Program } from '../stores/programs.ts'

type Starts = Record<'first' | 'cpu' | 'again', number>

async function startTwice(program: Program): Promise<Starts> {
  await using cluster = new Cluster(program)
  const first = await cluster.found(1)
  const cpu = cluster.cpuSeconds() * 1000
  for (const seat of cluster.seats) await cluster.end(seat, 'SIGTERM')
  return { first, cpu, again: await cluster.start(cluster.seats) }
}

/** The time from the start of the executable until it is ready. */
export const start: Part = {
  needs: ['etcd'],
  uses: ['rounds'],
  async run({ executable, rounds }) {
    const [own = [], theirs = []] = await alternate([ours(executable), etcd], rounds, startTwice)
    const pair = (key: keyof Starts) => [medianOf(own, key), medianOf(theirs, key)] as const
    return [
      "One node, from the start of the process until `/readyz`, or etcd's `/health`, answers 200. etcd spends most of that time waiting\nfor a random election timeout.",
      comparisons('etcd', [
        ['with an empty folder, ms', ...pair('first')],
        ['CPU ms until then', ...pair('cpu')],
        ['again after SIGTERM, ms', ...pair('again')],
      ]),
    ]
  },
}
