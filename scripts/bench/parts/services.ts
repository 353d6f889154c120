import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { setTimeout as delay } from 'node:timers/promises'
import { change, loadServices, SERVICES_OF_A_HOST, SERVICES_OF_AN_AGENT } from '../catalog/load.ts'
import { longestStall, Reader } from '../catalog/readers.ts'
import type { Options, Part } from '../options.ts'
import { cpuSeconds, rssBytes } from '../process-cost.ts'
import { figure, table } from '../report/figures.ts'
import { Cluster } from '../stores/cluster.ts'
import { ours, type Seat } from '../stores/programs.ts'

const SETTINGS = [
  'CONSTELLATION_PROVIDERS_TRAEFIK_DOMAIN=example.com',
  'CONSTELLATION_PROVIDERS_TRAEFIK_RETRIES=true',
]
const WARM_UP = { changes: 24, everyMs: 250 }

type Figures = Map<string, string | number>

async function measure(services: number, servicePort: number, options: Options): Promise<Figures> {
  const program = ours(options.executable)
  await using cluster = new Cluster({
    ...program,
    command: (...given) => ['env', ...SETTINGS, ...program.command(...given)],
  })
  await cluster.found()
  const { seats } = cluster
  const { port } = seats[0] as Seat
  const pid = cluster.pid(seats[0] as Seat)
  await loadServices(seats, services, servicePort)
  await cluster.rest()

  const stalls: Figures = new Map()
  const watch = async (what: string, action: () => Promise<unknown>): Promise<void> => {
    const { waitMs, cpuMs } = await longestStall(port, pid, action)
    stalls.set(`longest stall in ms: ${what}`, `${figure(waitMs)} (${figure(cpuMs)})`)
  }
  const run = async (command: string): Promise<void> => {
    const args = [command, '--http-addr', `127.0.0.1:${port}`]
    const [code] = await once(spawn(options.executable, args, { stdio: 'ignore', env: {} }), 'exit')
    // 1 says that it has found something.
    if (code !== 0 && code !== 1) throw new Error(`${command} ended with ${code}`)
  }
  let made = 0
  const makeChanges = async (count: number, everyMs: number): Promise<void> => {
    for (let i = 0; i < count; i++) await Promise.all([change(seats, made++, servicePort), delay(everyMs)])
  }
  const cpuMsOf = async (action: () => Promise<unknown>): Promise<number> => {
    const before = cpuSeconds(pid)
    await action()
    return (cpuSeconds(pid) - before) * 1000
  }
  using traefik = new Reader(port)
  using page = new Reader(port)
  using scraper = new Reader(port)
  await watch('the first `status`', () => run('status'))
  await watch('`doctor`', () => run('doctor'))
  await watch('the first poll', () => traefik.pollRoutes())
  await watch('the UI is opened', () => page.followOverview())
  await watch('`/metrics`', () => scraper.read('/metrics'))
  await watch('four changes a second', () => makeChanges(WARM_UP.changes, WARM_UP.everyMs))
  // Changes and rest take turns, so that what the agent does anyway falls on both alike.
  let [busyMs, idleMs] = [0, 0]
  for (let round = 0; round < options.rounds; round++) {
    busyMs += await cpuMsOf(() => makeChanges(options.seconds, 1000))
    idleMs += await cpuMsOf(() => delay(options.seconds * 1000))
  }
  traefik.check()
  page.check()
  const seconds = options.rounds * options.seconds
  return new Map([
    ['CPU ms for a change', (busyMs - idleMs) / seconds],
    ['CPU ms for a second without a change', idleMs / seconds],
    ...stalls,
    ['document, MB', traefik.bytes / 1e6],
    ['memory, MB', rssBytes(pid) / 1e6],
  ])
}

/** What a change costs an agent with a large catalog, and how long the agent stalls. */
export const services: Part = {
  needs: [],
  uses: ['rounds', 'seconds', 'catalogSizes'],
  async run(options) {
    // `status` and `doctor` visit the servers of routes.
    await using server = createServer((_, answer) => answer.end()).listen(0, '127.0.0.1')
    await once(server, 'listening')
    const columns: Figures[] = []
    for (const size of options.catalogSizes)
      columns.push(await measure(size, (server.address() as AddressInfo).port, options))
    const rows = [...(columns[0]?.keys() ?? [])].map((name) => [
      name,
      ...columns.map((each) => each.get(name) ?? ''),
    ])
    return [
      `Three agents with up to ${SERVICES_OF_AN_AGENT} services each; the other services are external, ${SERVICES_OF_A_HOST} to a node. Each has a check and a route, and all
routes use one middleware. \`providers.traefik\` has a domain and retries. The figures are those of the first agent. It has the stream of the
web UI open, and a poller with \`?wait=4s\` fetches each new document. Once a second a check of its own changes, or a service of another agent
comes or goes. The cost of a change is without that of a quiet second.`,
      "A stall is the longest wait for `/healthz`, asked every 5 ms. In brackets is the most CPU time that the agent's main thread used in one wait.",
      table(['services', ...options.catalogSizes.map((size) => size.toLocaleString('en-US'))], rows),
    ]
  },
}
