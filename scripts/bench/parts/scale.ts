import { randomInt } from 'node:crypto'
import type { Options, Part } from '../options.ts'
import { alternate, medianOf, table } from '../report/figures.ts'
import { type Call, consulApi, fill, jsonCall, send } from '../stores/apis.ts'
import { Cluster } from '../stores/cluster.ts'
import { ours } from '../stores/programs.ts'
import { puts, turn, type Work } from '../stores/sides.ts'

const CLIENTS = 16
const SERVICES_OF_A_NODE = 10

/** Something that grows, and the writes that are measured at each size. */
interface Axis {
  readonly title: string
  readonly sizes: readonly number[]
  grow?(port: number, from: number, to: number): Promise<void>
  calls(size: number): Work['calls']
}

function registration(service: number, Port: number): Call {
  const Node = `host-${Math.floor(service / SERVICES_OF_A_NODE)}`
  return jsonCall('PUT', '/v1/catalog/register', {
    Node,
    Address: '127.0.0.1',
    Service: { Service: `s${service}`, Port },
  })
}

async function register(port: number, from: number, to: number): Promise<void> {
  let next = from
  const client = async (): Promise<void> => {
    while (next < to) await send(port, registration(next++, 80))
  }
  await Promise.all(Array.from({ length: CLIENTS }, client))
}

function axes(options: Options): readonly Axis[] {
  return [
    { title: 'bytes of a value', sizes: options.valueSizes, calls: (bytes) => puts({ count: 32, bytes }) },
    {
      title: 'keys',
      sizes: options.keyCounts,
      grow: (port, from, to) => fill(port, consulApi, from, to),
      calls: (keys) => puts({ count: Math.min(keys, 1000), apart: Math.floor(keys / 1000) || 1 }),
    },
    {
      title: 'services',
      sizes: options.serviceCounts,
      grow: register,
      calls: (services) => () =>
        Array.from({ length: 2000 }, (_, i) =>
          registration((i * 11) % Math.min(services, 1000), randomInt(1, 65_536)),
        ),
    },
  ]
}

async function climb(axis: Axis, options: Options): Promise<string> {
  await using cluster = new Cluster(ours(options.executable))
  await cluster.found()
  const side = { name: 'constellation', cluster, api: consulApi }
  const head = [axis.title, 'writes per second', 'p99 ms', 'CPU µs', 'failed']
  const rows: (string | number)[][] = []
  let reached = 0
  for (const size of axis.sizes) {
    try {
      await axis.grow?.((await cluster.roles()).leader.port, reached, size)
    } catch (error) {
      // A size that cannot be reached is a result, and the smaller ones still count.
      return `${table(head, rows)}\n\n**${size} ${axis.title} were not reached:** ${error}`
    }
    await cluster.rest()
    const work: Work = { calls: axis.calls(size), role: 'leader', clients: CLIENTS }
    if (reached === 0) await turn(side, work, options.warmUp)
    const [turns = []] = await alternate([side], options.rounds, () => turn(side, work, options.seconds))
    const [rate, p99] = [medianOf(turns, 'rate'), medianOf(turns, 'p99Ms')]
    const failed = turns.reduce((sum, each) => sum + each.failed, 0)
    rows.push([size.toLocaleString('en-US'), rate, p99, medianOf(turns, 'cpu'), failed])
    reached = size
  }
  return table(head, rows)
}

/** How the cost of a write grows with the value, the store and the catalog. */
export const scale: Part = {
  needs: ['wrk'],
  uses: ['rounds', 'seconds', 'warmUp', 'valueSizes', 'keyCounts', 'serviceCounts'],
  async run(options) {
    const blocks = [
      `Our store alone, with ${CLIENTS} clients at the leader. Services are external ones, registered through \`/v1/catalog/register\`,\n${SERVICES_OF_A_NODE} to a node, and a write changes the port of one.`,
    ]
    for (const axis of axes(options)) blocks.push(await climb(axis, options))
    return blocks
  },
}
