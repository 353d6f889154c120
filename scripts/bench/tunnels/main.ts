// Prints the section on tunnels. Arguments: the executable and the number of rounds. `npm run bench -- tunnels` calls it.
import type { Socket } from 'node:net'
import { setTimeout as delay } from 'node:timers/promises'
import { BUSYBOX } from '../../../test/real/docker/image.ts'
import { enterOwnNamespace, isInOwnNamespace, unavailable } from '../../../test/real/docker/own-namespace.ts'
import { leadFromFront, watchConsensus } from '../../../test/real/tunnels/consensus-watch.ts'
import { Scene } from '../../../test/real/tunnels/scene.ts'
import { cpuSeconds, rssBytes } from '../process-cost.ts'
import { alternate, quantile } from '../report/figures.ts'
import { connectionTimes, download, echoTimes, openEcho } from './load.ts'
import { PUBLISHED, ServerProject } from './project.ts'
import { type Beside, IDLE_CONNECTIONS, report, type Turn } from './report.ts'
import { any, direct, forwarded, haproxy, ssh, tunnel, type Way } from './ways.ts'

const TURN_MS = 1200
/** Longer than the session of a lease lasts without a renewal. */
const BESIDE_MS = 8000

/** Half of the turn is a download, and a quarter each is echoes and new connections. */
async function turn(way: Way, ms: number): Promise<Turn> {
  const echoes = await echoTimes(way.echo, ms / 4)
  const connections = await connectionTimes(way.echo, ms / 4)
  const cpu = (): number => way.pids.reduce((sum, pid) => sum + cpuSeconds(pid), 0)
  const [from, cpuBefore] = [performance.now(), cpu()]
  const bytes = await download(way.download, 1, ms / 2)
  const [seconds, used] = [(performance.now() - from) / 1000, cpu() - cpuBefore]
  // What is still under way would delay the next side.
  ;(await openEcho(way.echo)).destroy()
  return {
    rate: bytes / 1e6 / seconds,
    perCpu: bytes / 1e6 / used,
    p50Ms: quantile(echoes, 0.5),
    p99Ms: quantile(echoes, 0.99),
    connectMs: quantile(connections, 0.5),
  }
}

/** Opens the idle connections, and answers by how many MB each process of the way grew. */
async function idleCost(way: Way, sockets: Socket[]): Promise<number[]> {
  const before = way.pids.map((pid) => rssBytes(pid))
  for (let i = 0; i < IDLE_CONNECTIONS; i += 20)
    sockets.push(...(await Promise.all(Array.from({ length: 20 }, () => openEcho(way.echo)))))
  return way.pids.map((pid, i) => (rssBytes(pid) - (before[i] ?? 0)) / 1e6)
}

/** Each way is measured in processes that have carried no load, because memory that a load freed would be used again. */
async function idleCosts(ways: readonly Way[]): Promise<Map<Way, number[]>> {
  const sockets: Socket[] = []
  const costs = new Map<Way, number[]>()
  // All stay open to the end for the same reason: two ways share an agent.
  for (const way of ways) costs.set(way, await idleCost(way, sockets))
  if (sockets.some(({ destroyed }) => destroyed)) throw new Error('an idle connection was cut')
  for (const socket of sockets) socket.destroy()
  return costs
}

async function beside(scene: Scene, way: Way, streams: number): Promise<Beside> {
  let bytes = 0
  let echoesMs: number[] = []
  const ms = streams === 0 ? BESIDE_MS / 4 : BESIDE_MS
  const seen = await watchConsensus(scene, async () => {
    const transfer = streams === 0 ? delay(ms, 0) : download(way.download, streams, ms)
    ;[bytes, echoesMs] = await Promise.all([transfer, echoTimes(way.echo, ms, 20)])
  })
  return { ...seen, streams, rate: bytes / 1000 / ms, echoesMs }
}

async function measure(program: string, rounds: number): Promise<readonly string[]> {
  const settings = { home: { node: { priority: 1 } } }
  await using scene = await Scene.create({ program, settings })
  await using project = new ServerProject(scene)
  await scene.heal()
  await leadFromFront(scene)
  const ways = {
    direct: await direct(scene),
    tunnel: await tunnel(scene),
    ssh: await ssh(scene),
    any: await any(scene),
    haproxy: await haproxy(scene),
  }
  const idle = await idleCosts(Object.values(ways))
  await project.deploy(program)
  const container = await tunnel(scene, 'tunnel to a container', PUBLISHED)
  const port = await forwarded(scene)
  const list = [...Object.values(ways), container, port]
  for (const way of [ways.tunnel, ways.any, port]) await turn(way, 2 * TURN_MS)
  const turns = await alternate(list, rounds, (way) => turn(way, TURN_MS))
  const besides = []
  for (const streams of [0, 1, 200]) besides.push(await beside(scene, ways.tunnel, streams))
  const of = (way: Way) => ({
    name: way.name,
    turns: turns[list.indexOf(way)] ?? [],
    idleMb: idle.get(way) ?? [],
  })
  return report(
    {
      direct: of(ways.direct),
      tunnel: of(ways.tunnel),
      ssh: of(ways.ssh),
      any: of(ways.any),
      haproxy: of(ways.haproxy),
      container: of(container),
      forwarded: of(port),
    },
    besides,
  )
}

const reason = unavailable(['nft', 'ss', 'nsenter', 'setpriv', 'dockerd', 'iptables-nft-restore', BUSYBOX])
if (reason !== null) throw new Error(`the benchmark of tunnels ${reason}`)
if (isInOwnNamespace()) {
  const [program = '', rounds] = process.argv.slice(2)
  process.stdout.write((await measure(program, Number(rounds))).join('\n\n'))
} else {
  process.exitCode = await enterOwnNamespace()
}
