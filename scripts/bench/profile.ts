// Prints where three agents spend their CPU time under load, and what an empty server costs. Needs wrk and perf.
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer as httpServer } from 'node:http'
import { type AddressInfo, type Server, createServer as tcpServer } from 'node:net'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { table } from './report/figures.ts'
import { consulApi, keyOf, TXN_OPERATIONS } from './stores/apis.ts'
import { Cluster } from './stores/cluster.ts'
import { wrk } from './stores/generators.ts'
import { ours } from './stores/programs.ts'
import { gets, puts } from './stores/sides.ts'

const HERTZ = 1000
const CODE_ALIGNMENT = 32
const SECONDS = 4
/** V8 optimises code by how often it ran, so a slow machine needs longer. */
const WARM_UP = { writes: 80_000, roundsMax: 12 }

/** A sample counts for the innermost function of its stack that one of these names. */
const PARTS: Readonly<Record<string, RegExp>> = {
  'kernel, for the main thread': /do_syscall|el0_svc/,
  "Node's sockets": /node:net|stream_base_commons/,
  "Node's HTTP server, fastify": /node:_http|llhttp|node_modules\/(fastify|find-my-way)/,
  '`agent/http`': /agent\/http/,
  'encoding of commands': /state\/codec/,
  'state machine': /consensus\/state\/(?!slab)/,
  'log store': /consensus\/storage/,
  'Raft, replica, forwarding': /consensus\/(?!state)/,
  'mesh: libp2p, encryption': /@libp2p|discovery\/mesh/,
  'compiler, garbage collector': /CollectGarbage|V8Worker/,
  "LevelDB's threads": /libuv-worker|leveldb/,
}
const REST = 'event loop, streams, promises'

function partOf(sample: string): string {
  for (const line of sample.split('\n')) {
    for (const [part, pattern] of Object.entries(PARTS)) if (pattern.test(line)) return part
  }
  return REST
}

/** V8 gives the place of dead code to other code and lists both, and perf may take either name. This keeps the later one. */
function forgetDeadCode(pid: number): void {
  const file = `/tmp/perf-${pid}.map`
  const taken = new Set<number>()
  const isAlive = (line: string): boolean => {
    const [start = 0, size = 0] = line.split(' ', 2).map((hex) => Number.parseInt(hex, 16))
    const blocks = Array.from(
      { length: Math.ceil(size / CODE_ALIGNMENT) },
      (_, i) => Math.floor(start / CODE_ALIGNMENT) + i,
    )
    const isFree = !blocks.some((block) => taken.has(block))
    for (const block of blocks) taken.add(block)
    return isFree
  }
  const lines = readFileSync(file, 'utf8').replaceAll('\0', '').trim().split('\n')
  writeFileSync(file, `${lines.reverse().filter(isAlive).reverse().join('\n')}\n`)
}

/** One column: the share of each part in percent, and µs for each answer. */
async function shares(file: string, pid: number, answered: number): Promise<string[]> {
  forgetDeadCode(pid)
  const args = ['script', '-i', file, '--pid', `${pid}`, '-F', 'comm,ip,sym', '--no-inline']
  const { stdout } = await promisify(execFile)('perf', args, { maxBuffer: 1 << 28 })
  const parts = stdout.trim().split('\n\n').map(partOf)
  const share = (name: string): string =>
    `${Math.round((100 * parts.filter((part) => part === name).length) / parts.length)} %`
  return [...[...Object.keys(PARTS), REST].map(share), ((parts.length * 1e6) / HERTZ / answered).toFixed(0)]
}

/** µs of CPU time that a server in this process takes for each answer. */
async function floor(server: Server, folder: string): Promise<string> {
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const load = {
    port: (server.address() as AddressInfo).port,
    calls: gets(true)(consulApi),
    clients: 64,
    seconds: 2,
    folder,
  }
  await wrk(load)
  const before = process.cpuUsage()
  const { answered } = await wrk(load)
  const { user, system } = process.cpuUsage(before)
  server.close()
  return ((user + system) / answered).toFixed(0)
}

const writes = puts()(consulApi)
const keys = Array.from({ length: TXN_OPERATIONS }, (_, i) => keyOf(i))
const works = [
  { title: 'write', calls: writes, clients: 64, roles: ['leader', 'follower'] },
  { title: 'write, 1 client', calls: writes, clients: 1, roles: ['leader'] },
  { title: 'read', calls: gets(false)(consulApi), clients: 64, roles: ['leader'] },
  { title: 'stale read', calls: gets(true)(consulApi), clients: 64, roles: ['leader'] },
  {
    title: 'txn',
    calls: Array.from({ length: 64 }, () => consulApi.txn(keys)),
    clients: 16,
    roles: ['leader'],
  },
] as const

// From source, because the executable has no file names. Code that is flushed would leave its name to other code.
const source = ours(join(import.meta.dirname, '../../agent/main.ts'))
const flags = [
  '--perf-basic-prof',
  '--no-flush-bytecode',
  '--max-semi-space-size=8',
  '--no-logfile-per-isolate',
  '--logfile=/dev/null',
]
await using cluster = new Cluster({
  ...source,
  command: (...args) => [process.execPath, ...flags, ...source.command(...args)],
})
await cluster.found()
const { folder } = cluster
const pids = cluster.seats.map((seat) => cluster.pid(seat))
process.on('exit', () => {
  for (const pid of pids) rmSync(`/tmp/perf-${pid}.map`, { force: true })
})

let warm = 0
const columns = new Map<string, string[]>()
for (const { title, calls, clients, roles } of works) {
  const seats = await cluster.roles()
  const load = { port: seats.leader.port, calls, clients, folder }
  for (let round = 0; round < WARM_UP.roundsMax; round++) {
    warm += (await wrk({ ...load, seconds: SECONDS })).answered
    if (warm >= WARM_UP.writes || columns.size > 0) break
  }
  const file = join(folder, 'perf.data')
  const perf = spawn(
    'perf',
    ['record', '-qgBN', '--no-bpf-event', `-F${HERTZ}`, '-o', file, '-p', pids.join()],
    { stdio: 'inherit' },
  )
  const [{ answered }] = await Promise.all([
    wrk({ ...load, seconds: SECONDS }).finally(() => perf.kill('SIGINT')),
    once(perf, 'exit'),
  ])
  for (const role of roles)
    columns.set(
      role === 'leader' ? title : `${title}, on a follower`,
      await shares(file, cluster.pid(seats[role]), answered),
    )
}
const rows = [...Object.keys(PARTS), REST, 'µs for each request'].map((name, i) => [
  name,
  ...[...columns.values()].map((column) => column[i] ?? ''),
])
process.stdout.write(`${table(['', ...columns.keys()], rows)}\n`)

const ANSWER = 'HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\ntrue'
const http = httpServer((_request, response) => response.end('true'))
const tcp = tcpServer((socket) => socket.on('error', () => {}).on('data', () => socket.write(ANSWER)))
process.stdout.write(
  `\nA fixed answer costs ${await floor(http, folder)} µs with node:http, and ${await floor(tcp, folder)} µs on a bare socket.\n`,
)
