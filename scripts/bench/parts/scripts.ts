import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { Measured } from '../membership.ts'
import type { Part } from '../options.ts'
import { type Comparison, comparisons, quantile } from '../report/figures.ts'

/** Runs a benchmark that needs a process of its own, for its network namespace or its heap. Answers what it printed. */
async function script(file: string, args: readonly string[] = []): Promise<string> {
  const command = [process.execPath, join(import.meta.dirname, '..', file), ...args]
  return (await promisify(execFile)('setpriv', ['--pdeathsig', 'TERM', '--', ...command])).stdout
}

/** Joins, deaths and the cost of an idle agent, beside serf. */
export const membership: Part = {
  needs: ['serf'],
  uses: ['nodes', 'idle', 'deaths'],
  async run({ nodes, idle, deaths, executable }) {
    if (nodes < 3) throw new Error('give at least 3 --nodes')
    const flags = [`--nodes=${nodes}`, `--idle=${idle}`, `--repeat=${deaths}`, `--executable=${executable}`]
    const [own, peer]: [Measured, Measured] = JSON.parse(await script('membership.ts', [...flags, '--json']))
    const row = (what: string, read: (measured: Measured) => number): Comparison => [
      what,
      read(own),
      read(peer),
    ]
    return [
      'One program runs after the other, once. Each agent has a network namespace on one bridge, which needs root, `ip` and `nft`. serf has\nits settings for local networks and is encrypted. It knows members and events; our agent also keeps the Raft log, leases and the\ncatalog. We notice a killed process by its broken connections, which a host that vanishes does not offer. Idle agents\nare watched from 20 s after all know all, while ours still collects the garbage of its start, and at rest from 90 s on.',
      comparisons('serf', [
        row('all start at once: ms until all know all', (each) => each.allKnowAll),
        row('CPU ms of an agent until then', (each) => each.startCpuSeconds * 1000),
        row('`kill -9`: ms until a node knows', (each) => quantile(each.failed, 0.5)),
        row('`kill -9`: ms until all know, worst time', (each) => Math.max(...each.failed)),
        row('leave: ms until all know, worst time', (each) => Math.max(...each.left)),
        row('idle agent: bytes per second, both directions', (each) => each.bytesPerSecond),
        row('idle agent: packets per second', (each) => each.packetsPerSecond),
        row('idle agent: % of a core', (each) => each.cpuShare * 100),
        row('idle agent: resident MiB', (each) => each.rssBytes / 2 ** 20),
        row('at rest: bytes per second, both directions', (each) => each.atRest.bytesPerSecond),
        row('at rest: % of a core', (each) => each.atRest.cpuShare * 100),
      ]),
    ]
  },
}

/** What each agent of a large cluster costs, and how soon all know of a change. */
export const size: Part = {
  needs: [],
  uses: ['nodes', 'idle'],
  async run({ nodes, idle, executable }) {
    if (nodes < 4) throw new Error('give at least 4 --nodes')
    return [
      'Agents start in waves of five, each in a network namespace on one bridge, which needs root, `ip` and `nft`. Bytes are of both\ndirections, with all headers. All agents share the cores, so the times are mostly the CPU time that all of them need for a change.',
      (await script('size.ts', [executable, String(nodes), String(idle)])).trimEnd(),
    ]
  },
}

/** Tunnels, forwarded ports and `any` addresses, beside `ssh -R` and HAProxy. */
export const tunnels: Part = {
  needs: ['ssh', 'haproxy'],
  uses: ['rounds'],
  run: async ({ executable, rounds }) => [await script('tunnels/main.ts', [executable, String(rounds)])],
}

/** What rendering the document for Traefik costs. */
export const traefik: Part = {
  needs: [],
  uses: [],
  run: async () => [
    'CPU time and allocation for the document that Traefik polls, rendered from the sources in one process.',
    `\`\`\`\n${await script('traefik.ts')}\`\`\``,
  ],
}
