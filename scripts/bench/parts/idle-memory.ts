import { setTimeout as delay } from 'node:timers/promises'
import type { Part } from '../options.ts'
import { rssBytes } from '../process-cost.ts'
import { table } from '../report/figures.ts'
import { Cluster } from '../stores/cluster.ts'
import { etcd, ours } from '../stores/programs.ts'

const LOOKS = 3

function largest(cluster: Cluster, field: Parameters<typeof rssBytes>[1]): number {
  return Math.max(...cluster.seats.map((seat) => rssBytes(cluster.pid(seat), field))) / 2 ** 20
}

/** Resident memory of empty nodes that nobody asks anything. All clusters run at once, since they hardly take CPU time. */
export const idleMemory: Part = {
  needs: ['etcd'],
  uses: ['idle'],
  async run({ executable, idle }) {
    await using stack = new AsyncDisposableStack()
    const rows: { name: string; cluster: Cluster; resident: number[] }[] = []
    for (const program of [etcd, ours(executable)]) {
      for (const nodes of [1, 3]) {
        const cluster = stack.use(new Cluster(program))
        await cluster.found(nodes)
        const name = `${program.name}, ${nodes === 1 ? 'alone' : 'largest of three'}`
        rows.push({ name, cluster, resident: [largest(cluster, 'VmRSS')] })
      }
    }
    const times = Array.from({ length: LOOKS }, (_, look) => `after ${(look + 1) * idle} s`)
    for (const _ of times) {
      await delay(idle * 1000)
      for (const { cluster, resident } of rows) resident.push(largest(cluster, 'VmRSS'))
    }
    return [
      'Resident MiB (`VmRSS`) of nodes with their defaults and without keys. The last column leaves out the pages of the executable and\nof libraries, which the kernel can drop.',
      table(
        ['', 'when ready', ...times, 'of that, private'],
        rows.map(({ name, cluster, resident }) => [name, ...resident, largest(cluster, 'RssAnon')]),
      ),
    ]
  },
}
