import { once } from 'node:events'
import { connect as connectHttp2 } from 'node:http2'
import { connect } from 'node:net'
import type { Duplex } from 'node:stream'
import { ask } from '../../../test/real/http.ts'
import { until } from '../../../test/until.ts'
import type { Part } from '../options.ts'
import { alternate, type Comparison, comparisons, medianOf } from '../report/figures.ts'
import {
  base64,
  consulApi,
  field,
  gatewayApi,
  grpcApi,
  grpcCall,
  jsonCall,
  newValue,
  send,
  wire,
} from '../stores/apis.ts'
import { foundSides, type Side } from '../stores/sides.ts'

const KEY = 'bench/watched'
/** Connections that are opened at once: fewer than the backlog of a listener. */
const AT_ONCE = 100

/** Opens a connection that watches the key. It ends with `stack`. */
async function watcher({ api }: Side, port: number, index: string, stack: DisposableStack): Promise<Duplex> {
  if (api === grpcApi) {
    const { path, body } = grpcCall('Watch/Watch', field(1, field(1, KEY)))
    const session = connectHttp2(`http://127.0.0.1:${port}`).on('error', () => {})
    stack.defer(() => session.destroy())
    const stream = session.request({ ':method': 'POST', ':path': path, 'content-type': 'application/grpc' })
    stream.on('error', () => {}).write(body)
    await once(session, 'connect')
    return stream
  }
  const socket = connect(port, '127.0.0.1').on('error', () => {})
  stack.defer(() => socket.destroy())
  const call =
    api === consulApi
      ? api.get(`${KEY}?index=${index}`, false)
      : jsonCall('POST', '/v3/watch', { create_request: { key: base64(KEY) } })
  socket.write(wire(port, call))
  await once(socket, 'connect')
  return socket
}

async function untilWaiting(port: number, count: number): Promise<void> {
  const gauge = /^(?:constellation_http_blocking_queries|etcd_debugging_mvcc_watcher_total)\S* (\d+)$/m
  await until(async () => Number(gauge.exec((await ask(port, '/metrics')).text)?.[1]) === count, {
    why: `${count} watchers wait`,
  })
}

async function wakeUp(side: Side, count: number): Promise<Record<'ms' | 'cpu', number>> {
  const { cluster, api } = side
  const { port } = (await cluster.roles()).leader
  const write = (value: string) => send(port, (api === grpcApi ? gatewayApi : api).put(KEY, value))
  await write(newValue())
  const index = api === consulApi ? String((await ask(port, `/v1/kv/${KEY}`)).headers['x-consul-index']) : ''
  const value = newValue()
  const wanted = api === grpcApi ? value : base64(value)
  const woken: number[] = []
  using stack = new DisposableStack()
  const open = async (): Promise<void> => {
    let text = ''
    const stream = await watcher(side, port, index, stack)
    stream.on('data', function look(chunk: Buffer) {
      text += chunk.toString('latin1')
      if (!text.includes(wanted)) return
      woken.push(performance.now())
      stream.off('data', look)
    })
  }
  for (let left = count; left > 0; left -= AT_ONCE)
    await Promise.all(Array.from({ length: Math.min(left, AT_ONCE) }, open))
  await untilWaiting(port, count)
  await cluster.rest()
  const [before, from] = [cluster.cpuSeconds(), performance.now()]
  await write(value)
  await until(() => woken.length === count, {
    why: () => `${side.name} woke ${woken.length} of ${count} watchers`,
  })
  const cpu = ((cluster.cpuSeconds() - before) * 1e6) / count
  stack.dispose()
  await untilWaiting(port, 0)
  await cluster.rest()
  return { ms: (woken.at(-1) ?? Number.NaN) - from, cpu }
}

/** The time from a write until the last of many watchers has the value. */
export const watch: Part = {
  needs: ['etcd'],
  uses: ['rounds', 'watchers'],
  async run(options) {
    await using stack = new AsyncDisposableStack()
    const sides = await foundSides(stack, options)
    const [own = [], gateway = [], gRPC = []] = await alternate(sides, options.rounds, (side) =>
      wakeUp(side, options.watchers),
    )
    const rows = Object.entries({ gateway, gRPC }).flatMap(([name, theirs]): Comparison[] => [
      [`ms to the last wake-up, ${name}`, medianOf(own, 'ms'), medianOf(theirs, 'ms')],
      [`CPU µs for a watcher, ${name}`, medianOf(own, 'cpu'), medianOf(theirs, 'cpu')],
    ])
    return [
      "Each watcher has its own connection to the leader, and all watch one key. The time runs from sending a write until the last one\nhas the value, and includes the work of the one process that reads them all. Our watchers are blocking queries, which have to ask\nagain afterwards; that is not counted. etcd's streams stay open.",
      comparisons('etcd', rows),
    ]
  },
}
