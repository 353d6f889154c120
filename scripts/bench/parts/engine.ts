import { statSync } from 'node:fs'
import { join } from 'node:path'
import type { Part } from '../options.ts'
import { alternate, medianOf, table } from '../report/figures.ts'
import { consulApi, fill } from '../stores/apis.ts'
import { Cluster } from '../stores/cluster.ts'
import { wrk } from '../stores/generators.ts'
import { etcd, ours, type Program } from '../stores/programs.ts'
import { gets, puts, turn, type Work } from '../stores/sides.ts'

const RETENTION = '--auto-compaction-retention=10s'
const SIZES = 10

const METHOD = `Three agents on our own Raft beside three agents on three etcd servers, all asked through Consul's API on a follower.
The check of etcd's version is off. etcd compacts by itself (\`${RETENTION}\`), and nothing defragments it.`

function onEtcd(agent: Program, { seats }: Cluster): Program {
  const settings = [
    'CONSTELLATION_CLUSTER_ENGINE=etcd',
    'CONSTELLATION_ETCD_ALLOW_OLD_VERSION=true',
    `CONSTELLATION_ETCD_ENDPOINTS=${seats.map(({ port }) => `http://127.0.0.1:${port}`)}`,
  ]
  return { ...agent, command: (...args) => ['env', ...settings, ...agent.command(...args)] }
}

async function sizes(agents: Cluster, servers: Cluster, writes: number): Promise<string> {
  const { port } = (await agents.roles()).follower
  const load = { port, calls: puts()(consulApi), clients: 64, seconds: 5, folder: agents.folder }
  const rows: number[][] = []
  for (let done = 0, failed = 0; done < writes; ) {
    const outcome = await wrk(load)
    if (outcome.answered === 0) throw new Error(`no write succeeds after ${done}`)
    done += outcome.answered
    failed += outcome.failed
    if (done < ((rows.length + 1) * writes) / SIZES) continue
    const files = servers.seats.map(({ name }) => statSync(join(servers.folder, name, 'member/snap/db')).size)
    rows.push([done, failed, Math.max(...files) / 2 ** 20])
  }
  return table(['further commands', 'failed', "etcd's largest store, MiB"], rows)
}

/** The same agents on both engines, and what etcd stores for them. */
export const engine: Part = {
  needs: ['etcd', 'wrk'],
  uses: ['rounds', 'seconds', 'warmUp', 'writes'],
  async run({ executable, rounds, seconds, warmUp, writes }) {
    await using servers = new Cluster({
      ...etcd,
      command: (...args) => [...etcd.command(...args), RETENTION],
    })
    await servers.found()
    await using own = new Cluster(ours(executable))
    await using agents = new Cluster(onEtcd(ours(executable), servers))
    await Promise.all([own.found(), agents.found()])
    const turns = (work: Work, count: number, length: number) =>
      alternate([own, agents], count, (cluster) => turn({ name: '', cluster, api: consulApi }, work, length))
    // A read of a missing key would count as failed.
    for (const { seats } of [own, agents]) await fill(seats[0]?.port ?? 0, consulApi, 0, 1000)
    await turns({ calls: puts(), role: 'follower', clients: 64 }, 1, warmUp)
    const rows: (string | number)[][] = []
    for (const [title, calls] of Object.entries({ writes: puts(), 'linearizable reads': gets(false) })) {
      for (const clients of [1, 64]) {
        const sides = await turns({ calls, role: 'follower', clients }, rounds, seconds)
        const figures = (['rate', 'p50Ms', 'failed'] as const).flatMap((key) =>
          sides.map((side) => medianOf(side, key)),
        )
        rows.push([title, clients, ...figures])
      }
    }
    const head = ['per second', 'p50 ms', 'failed'].flatMap((what) => [`${what}, Raft`, `${what}, on etcd`])
    return [METHOD, table(['', 'clients', ...head], rows), await sizes(agents, servers, writes)]
  },
}
