import { Readable } from 'node:stream'
import type { FastifyReply, FastifyRequest } from 'fastify'
import { visible } from '../../../../runtime/visible-text.ts'
import { badRequest } from '../../base/errors.ts'
import { WakeUp } from '../../base/event-stream.ts'
import { firstParam, hasParam } from '../../base/query.ts'
import { clientSignal } from '../../base/replies.ts'
import { query } from '../../base/schemas.ts'
import type { HttpContext } from '../../collaborators.ts'
import type { RouteTable } from '../../route-table.ts'

/** Consul's names of the levels, and pino's numbers for them. */
const LEVELS: Readonly<Record<string, number>> = {
  trace: 10,
  debug: 20,
  info: 30,
  warn: 40,
  error: 50,
  err: 50,
}
/** How many lines are kept for a slow client. Further ones are dropped, and the client is told how many. */
const LINES_MAX = 512
/** How often a stream without new lines checks whether it should end. */
const IDLE_MS = 60_000

/** The log as it is written: /v1/agent/monitor (Consul agent API). */
export function addAgentMonitorRoutes(routes: RouteTable, context: HttpContext): void {
  routes.add({
    method: 'GET',
    url: '/v1/agent/monitor',
    permission: 'agent:read',
    resource: 'own-node',
    summary: 'The lines of the log as they are written, until the client disconnects.',
    query: query({
      loglevel: 'trace, debug, info (default), warn or error; no more than the agent itself logs',
      logjson: 'Lines as JSON',
      recent: 'Begin with this many past lines (not in Consul)',
      follow: 'false: end after the past lines (not in Consul)',
    }),
    responses: { 200: { description: 'Lines', media: 'text/plain' } },
    handler: (request, reply) => monitor(context, request, reply),
  })
}

function monitor(context: HttpContext, request: FastifyRequest, reply: FastifyReply): FastifyReply {
  const wanted = (firstParam(request.query, 'loglevel') || 'info').toLowerCase()
  const level = Object.hasOwn(LEVELS, wanted) ? LEVELS[wanted] : undefined
  if (level === undefined) throw badRequest(`Unknown log level: ${wanted}`)
  const client = clientSignal(reply)
  const isJson = hasParam(request.query, 'logjson') && firstParam(request.query, 'logjson') !== 'false'
  const recent = firstParam(request.query, 'recent') ?? '0'
  if (!/^\d{1,6}$/.test(recent)) throw badRequest('recent must be a number of lines, 0-999999')
  const follows = firstParam(request.query, 'follow') !== 'false'
  const past = context.logFeed?.recent.last(Number(recent), level) ?? []
  context.parking.enterStream(reply, client)
  const lines = new Monitor(level, isJson ? (line) => line : textLine)
  if (context.logFeed !== undefined) reply.raw.once('close', context.logFeed.follow(lines.take))
  const signal = follows ? AbortSignal.any([client, context.parking.closing]) : AbortSignal.abort()
  const first = {
    level: 30,
    time: new Date().toISOString(),
    part: 'monitor',
    msg: `following the log at level ${wanted}`,
  }
  const beginning = follows ? [...past, `${JSON.stringify(first)}\n`] : past
  return reply
    .header('content-type', 'text/plain; charset=utf-8')
    .header('cache-control', 'no-store')
    .header('connection', 'close')
    .send(Readable.from(lines.texts(beginning, signal), { objectMode: false }))
}

/** The lines of one client. */
class Monitor {
  readonly #level: number
  readonly #render: (line: string) => string
  readonly #wakeUp = new WakeUp()
  #waiting: string[] = []
  #dropped = 0

  constructor(level: number, render: (line: string) => string) {
    this.#level = level
    this.#render = render
  }

  readonly take = (line: string, level: number): void => {
    if (level < this.#level) return
    if (this.#waiting.length < LINES_MAX) this.#waiting.push(line)
    else this.#dropped++
    this.#wakeUp.wake()
  }

  async *texts(beginning: readonly string[], signal: AbortSignal): AsyncGenerator<string> {
    for (const line of beginning) yield this.#render(line)
    while (!signal.aborted) {
      const text = this.#next()
      if (text === '') await this.#wakeUp.wait(IDLE_MS, signal)
      else yield text
    }
  }

  #next(): string {
    const [lines, dropped] = [this.#waiting, this.#dropped]
    this.#waiting = []
    this.#dropped = 0
    if (dropped > 0) {
      const msg = `${dropped} lines were dropped: the client is too slow`
      lines.push(`${JSON.stringify({ level: 40, time: new Date().toISOString(), part: 'monitor', msg })}\n`)
    }
    return lines.map(this.#render).join('')
  }
}

/** A line of JSON as text: time, level, part, message, and the rest as `name=value`. */
export function textLine(line: string): string {
  let fields: Record<string, unknown>
  try {
    fields = JSON.parse(line) as Record<string, unknown>
  } catch {
    return line
  }
  const { level, time, part, msg, ...rest } = fields
  const [label = 'info'] = Object.entries(LEVELS).find(([, number]) => number >= Number(level)) ?? ['error']
  const others = Object.entries(rest).map(([key, value]) => ` ${key}=${textOf(value)}`)
  const from = part === undefined ? '' : `${String(part)}: `
  const text = `${String(time ?? '')} [${label.toUpperCase()}] ${from}${textOf(msg ?? '')}${others.join('')}`
  return `${visible(text.trimStart())}\n`
}

function textOf(value: unknown): string {
  return typeof value === 'string' ? value : (JSON.stringify(value) ?? '')
}
