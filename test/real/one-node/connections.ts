import { connect, type Socket } from 'node:net'
import type { Test } from 'tap'
import { until } from '../../until.ts'
import type { AgentProcess } from '../agent-process.ts'
import type { Cluster } from '../cluster.ts'

const OPEN_FILES = 160
/** Large enough that the store begins a new file every few writes. */
const VALUE = 'v'.repeat(500_000)
const KEYS = 15

/** A connection that sends one request, or nothing, and stays open. */
class Client {
  answer = ''
  closed = false
  readonly #socket: Socket

  constructor(port: number, path: string | null) {
    this.#socket = connect(port, '127.0.0.1')
    this.#socket.on('data', (chunk: Buffer) => {
      this.answer += chunk.toString('latin1')
    })
    this.#socket.on('error', () => {})
    this.#socket.on('close', () => {
      this.closed = true
    })
    if (path !== null) this.#socket.write(`GET ${path} HTTP/1.1\r\nHost: localhost\r\n\r\n`)
  }

  /** The status of its answer; null while it has none. */
  get status(): number | null {
    return this.answer === '' ? null : Number(this.answer.slice(9, 12))
  }

  end(): void {
    this.#socket.destroy()
  }
}

/**
 * An agent that may open few files gets more connections than that, silent, idle and busy ones, while it follows the log of
 * `leader`. It lives on, serves new clients, and refuses some only when all are busy.
 */
export async function moreConnectionsThanFiles(
  t: Test,
  cluster: Cluster,
  leader: AgentProcess,
): Promise<void> {
  const few = await cluster.add('few', {
    launcher: ['sh', '-c', `ulimit -n ${OPEN_FILES} && exec "$@"`, 'sh'],
  })
  await cluster.start([few])
  const clients: Client[] = []
  t.teardown(() => {
    for (const client of clients) client.end()
  })
  const open = (count: number, path: string | null): readonly Client[] => {
    const opened = Array.from({ length: count }, () => new Client(few.ports.http, path))
    clients.push(...opened)
    return opened
  }
  const failures = async () =>
    /^constellation_swim_failures_total\S* (\d+)$/m.exec((await leader.ask('/metrics')).text)?.[1]
  const failuresBefore = await failures()

  for (let i = 0; i < KEYS; i++) {
    if (i % 5 === 0) open(OPEN_FILES, i === 0 ? null : '/v1/status/leader')
    t.ok(await leader.put(`files/${i}`, VALUE))
    await until(async () => (await few.get(`files/${i}`, '&stale')) === VALUE, {
      why: () => `a new client is served and reads what was written: ${few.logText().slice(-500)}`,
    })
  }

  // A connection makes room only when it has been idle for a second, which the last ones may not have been.
  for (const client of clients) client.end()
  await until(() => clients.every(({ closed }) => closed), { why: 'the idle connections are closed' })
  const index = (await few.ask('/v1/kv/files/0')).headers['x-consul-index']
  const query = `/v1/kv/files/0?index=${index}&wait=5m`
  const waiting: Client[] = []
  // In one burst, later connections may replace those whose request has not been read yet.
  while (waiting.length < OPEN_FILES / 4) {
    waiting.push(...open(1, query))
    await few.ask('/healthz')
  }
  await few.ask('/healthz')
  waiting.push(...open(OPEN_FILES, query))
  await until(() => waiting.some(({ status }) => status === 503), { why: 'some are refused' })
  t.ok(await leader.put('files/0', 'changed'))
  await until(() => waiting.every(({ status, closed }) => closed || status !== null), {
    why: 'those that waited are answered',
  })
  const served = waiting.filter(({ status }) => status === 200).length
  t.ok(served >= OPEN_FILES / 4, `${served} waited`)
  await until(async () => (await few.get('files/0')) === 'changed', { why: 'new clients are served' })

  t.equal(await failures(), failuresBefore, 'the other node never missed it')
  t.match(
    few.log().find(({ connectionsMax }) => connectionsMax !== undefined),
    { level: 40, msg: /LimitNOFILE.*ulimit -n/ },
  )
  await cluster.forget(few)
}
