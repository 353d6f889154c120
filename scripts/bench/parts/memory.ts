import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import type { Options, Part } from '../options.ts'
import { rssBytes } from '../process-cost.ts'
import { type Comparison, comparisons, quantile, table } from '../report/figures.ts'
import { fill } from '../stores/apis.ts'
import type { Cluster } from '../stores/cluster.ts'
import { compactEtcd, defragmentEtcd, etcd } from '../stores/programs.ts'
import { foundSides, puts, type Side, turn } from '../stores/sides.ts'

const MIB = 2 ** 20
const STEPS = 10

function resident(cluster: Cluster, field?: Parameters<typeof rssBytes>[1]): number {
  return Math.max(...cluster.seats.map((seat) => rssBytes(cluster.pid(seat), field))) / MIB
}

function disk({ folder, seats }: Cluster): number {
  const allocated = (root: string): number =>
    readdirSync(root, { recursive: true, encoding: 'utf8' }).reduce(
      (sum, file) => sum + 512 * (statSync(join(root, file), { throwIfNoEntry: false })?.blocks ?? 0),
      0,
    )
  return Math.max(...seats.map(({ name }) => allocated(join(folder, name)))) / MIB
}

/** Makes all writes. Answers the resident memory after each tenth of them. */
async function course({ cluster, api }: Side, { writes, keys }: Options): Promise<readonly number[]> {
  const after: number[] = []
  const mark = (step: number): number => Math.ceil((writes * step) / STEPS)
  for (let step = 0; step < STEPS; step++) {
    const { leader } = await cluster.roles()
    await fill(leader.port, api, mark(step), mark(step + 1), keys)
    if (cluster.program === etcd) await compactEtcd(leader)
    after.push(resident(cluster))
  }
  if (cluster.program === etcd) for (const seat of cluster.seats) await defragmentEtcd(seat)
  return after
}

/** Resident memory of an empty, a busy and a full store, and its disk. */
export const memory: Part = {
  needs: ['etcd', 'wrk'],
  uses: ['warmUp', 'keys', 'writes', 'idle'],
  async run(options) {
    if (options.writes < Math.max(options.keys, STEPS))
      throw new Error(`give at least ${STEPS} --writes, and no fewer than --keys`)
    await using stack = new AsyncDisposableStack()
    const [own, peer] = await foundSides(stack, options)
    const rows: Comparison[] = []
    const note = (what: string, read: (cluster: Cluster) => number) =>
      rows.push([what, read(own.cluster), read(peer.cluster)])
    const noteIdle = async (what: string): Promise<void> => {
      await delay(options.idle * 1000)
      note(what, resident)
      note(`${what}, without mapped files`, (cluster) => resident(cluster, 'RssAnon'))
    }
    await noteIdle('empty')
    for (const side of [own, peer])
      await turn(side, { calls: puts(), role: 'leader', clients: 64 }, options.warmUp)
    note(`peak while 64 clients write for ${options.warmUp} s`, (cluster) => resident(cluster, 'VmHWM'))
    const [ours, theirs] = [await course(own, options), await course(peer, options)]
    note('peak during all writes', (cluster) => resident(cluster, 'VmHWM'))
    await noteIdle('idle after all writes')
    note('disk after compaction', disk)
    const growth = (after: readonly number[]): number =>
      quantile(after.slice(7), 0.5) / quantile(after.slice(2, 5), 0.5)
    rows.push(['growth: median of tenths 8–10 ÷ that of 3–5', growth(ours), growth(theirs)])
    return [
      'Resident MiB of the largest node, in one run. The many writes are transactions of 64 sets. etcd is asked through its gateway, compacted\nafter each tenth of the writes and defragmented at the end; its disk includes the log files that it allocates ahead. Our store\ncompacts by itself.',
      comparisons('etcd', rows),
      table(
        ['after tenth', ...ours.map((_, i) => String(i + 1))],
        [
          ['constellation', ...ours],
          ['etcd', ...theirs],
        ],
      ),
    ]
  },
}
