/*
 * The visitor's process, which runs in the visitor's network namespace: `visit.ts ADDRESS NAME REQUESTS`. It prints one `Visit` a
 * line, and ends with its input. A line of the input is `rest true`, `rest false`, `timeout MS`, or a host name that it then
 * asks for until that has a route.
 */
import { request } from 'node:http'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { EVERY_MS, nowMs, type Requests, TIMEOUT_MS, type Visit } from './visitor.ts'

const POST_EVERY_MS = 200
const ROUTE_EVERY_MS = 20
const ROUTE_MS_MAX = 60_000
const [address = '', site = '', json = ''] = process.argv.slice(2)
const requests: Requests = JSON.parse(json)
const counts = new Map<string, number>()
let timeoutMs = TIMEOUT_MS

function visit(method: Visit['method'], name: string): Promise<Visit> {
  const number = (counts.get(method + name) ?? 0) + 1
  counts.set(method + name, number)
  const numbered = (text: string) => text.replace('NUMBER', String(number))
  const path = numbered(requests.paths[method])
  const headers = { ...requests.headers, host: name }
  const at = nowMs()
  let connectedAt: number | null = null
  return new Promise((resolve) => {
    const end = (result: string) =>
      resolve({ method, name, number, at, connectedAt, endedAt: nowMs(), result })
    const signal = AbortSignal.timeout(timeoutMs)
    const fail = (error: NodeJS.ErrnoException) =>
      end(signal.aborted ? 'timeout' : (error.code ?? error.message))
    request({ host: address, method, path, headers, agent: false, signal }, (response) => {
      response.on('error', fail).on('end', () => end(String(response.statusCode)))
      response.resume()
    })
      .on('socket', (socket) => socket.once('connect', () => (connectedAt = nowMs())))
      .on('error', fail)
      .end(method === 'POST' ? numbered(requests.body) : undefined)
  })
}

function print(done: Visit): void {
  process.stdout.write(`${JSON.stringify(done)}\n`)
}

async function awaitRoute(name: string): Promise<void> {
  for (const end = nowMs() + ROUTE_MS_MAX; nowMs() < end; await sleep(ROUTE_EVERY_MS)) {
    const done = await visit('GET', name)
    if (done.result === '200') return print(done)
  }
}

let isResting = false
setInterval(() => isResting || void visit('GET', site).then(print), EVERY_MS)
setInterval(() => isResting || void visit('POST', site).then(print), POST_EVERY_MS)
createInterface({ input: process.stdin })
  .on('line', (line) => {
    if (line.startsWith('rest ')) isResting = line === 'rest true'
    else if (line.startsWith('timeout ')) timeoutMs = Number(line.split(' ')[1])
    else void awaitRoute(line)
  })
  .on('close', () => process.exit())
