/*
 * The application of all scenes. Its image runs `app serve`, and checks it with `app check` every 2 s.
 *
 *   app serve                   answers HTTP on the port 80
 *   app exit CODE [MS] [TEXT]   prints TEXT, and ends after MS, as a job or a broken version does
 *   app idle                    runs, and opens no port
 *   app read PATH               prints a file
 *   app write PATH TEXT         writes a file durably
 *
 * Variables of `serve`:
 *
 *   MARK                 tells versions apart
 *   PORT                 another port
 *   START_MS, STOP_MS    how long it needs to open its port, and to end after SIGTERM
 *   CRASH_MS             it exits with 3 so long after each start
 *   STATUS, HEALTH       the statuses of its pages and of /health; default 200
 *   FAIL_EVERY, PAGE_MS  every so many of its pages is a 500, and how long it needs for a page
 *   UPSTREAM             a name that it looks up only at its start, as nginx does
 *
 * Requests:
 *
 *   GET /health                      what the health check asks
 *   GET, PUT, DELETE /files/PATH     its file /PATH. A folder is answered as a list of names. A change is on the disk before the answer
 *   GET /fetch/HOST:PORT/PATH        what that answers to the container
 *   POST /status/N, /health/N        changes that status until the next start
 *   POST /exit/CODE, /hang           it ends just after its answer, or answers nothing from then on
 *   any other                        a `Page` as JSON
 */

import { lookup } from 'node:dns/promises'
import { mkdir, open, readdir, readFile, rename, rm, stat } from 'node:fs/promises'
import { createServer, type IncomingMessage } from 'node:http'
import { dirname } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { httpRequest } from '../../../runtime/http-request.ts'
import type { Process, Program } from '../kernel/process.ts'
import type { Image } from './docker/image.ts'

/** What the application says about itself. */
export interface Page {
  readonly mark: string
  /** The simulated host on which its container runs. */
  readonly host: string
  /** The address that `UPSTREAM` had at its start. */
  readonly upstream?: string
}

type Answer = readonly [status: number, body: string | Buffer]

const SECOND_NS = 1e9
const CRASH_CODE = 3
const FOREVER = new Promise<never>(() => {})

const COMMANDS: Readonly<Record<string, Program>> = {
  serve: (_, process) => serve(process),
  idle: () => FOREVER,
  check: async (_, { env }) => ((await get(`127.0.0.1:${env.PORT ?? 80}/health`))[0] === 200 ? 0 : 1),
  async exit([code, ms = '0', text], { stdout }) {
    if (text !== undefined) stdout.write(`${text}\n`)
    await sleep(Number(ms))
    return Number(code)
  },
  async read([path = ''], { stdout, stderr }) {
    const [status, body] = await file('GET', path)
    ;(status === 200 ? stdout : stderr).write(body)
    return status === 200 ? 0 : 1
  },
  write: async ([path = '', text = '']) => ((await file('PUT', path, Buffer.from(text)))[0] === 200 ? 0 : 1),
}

/** The name under which the registry of a cluster with projects has `APPLICATION`. */
export const APP = 'app:1'

/** The image. Push a variant of it for a `VOLUME` or another `USER`. */
export const APPLICATION = {
  programs: {
    '/bin/app': ([command = '', ...args], process) => {
      process.handlers.on('SIGTERM', () =>
        setTimeout(() => exit(process, 0), Number(process.env.STOP_MS ?? 0)),
      )
      return (COMMANDS[command] ?? process.host.world.refuse(`app ${command}`))(args, process)
    },
  },
  config: {
    Cmd: ['app', 'serve'],
    ExposedPorts: { '80/tcp': {} },
    Healthcheck: { Test: ['CMD', 'app', 'check'], Interval: 2 * SECOND_NS, Timeout: SECOND_NS, Retries: 3 },
  },
} satisfies Image

async function serve(process: Process): Promise<number> {
  const { MARK = '', PORT = 80, START_MS = 0, CRASH_MS, STATUS = 200, HEALTH = 200, UPSTREAM } = process.env
  const { FAIL_EVERY, PAGE_MS } = process.env
  if (CRASH_MS !== undefined) setTimeout(() => exit(process, CRASH_CODE), Number(CRASH_MS))
  const upstream = UPSTREAM && (await lookup(UPSTREAM).catch(() => null))?.address
  const page: Page = { mark: MARK, host: process.host.name, ...(upstream && { upstream }) }
  const statuses = { status: Number(STATUS), health: Number(HEALTH) }
  let hangs = false
  let pages = 0
  const answer = async (request: IncomingMessage): Promise<Answer> => {
    const { method = '', url = '' } = request
    const [, route, rest = ''] = /^\/(\w*)\/?(.*)/.exec(url) ?? []
    if (hangs) return FOREVER
    if (route === 'files') return file(method, `/${decodeURIComponent(rest)}`, await buffer(request))
    if (route === 'fetch') return get(rest)
    if (method === 'POST' && (route === 'status' || route === 'health')) statuses[route] = Number(rest)
    else if (method === 'POST' && route === 'exit') setTimeout(() => exit(process, Number(rest)), 1)
    else if (method === 'POST' && route === 'hang') hangs = true
    else if (route === 'health') return [statuses.health, JSON.stringify(page)]
    else {
      if (PAGE_MS !== undefined) await sleep(Number(PAGE_MS))
      return [++pages % Number(FAIL_EVERY) === 0 ? 500 : statuses.status, JSON.stringify(page)]
    }
    return [200, '']
  }
  await sleep(Number(START_MS))
  createServer(async (request, response) => {
    const [status, body] = await answer(request).catch((error): Answer => [500, String(error)])
    response.writeHead(status).end(body)
  }).listen(Number(PORT))
  process.stdout.write(`serving ${MARK}\n`)
  return FOREVER
}

function exit(process: Process, code: number): void {
  process.end({ code, signal: null })
}

function get(address: string): Promise<Answer> {
  return httpRequest(`http://${address}`, { bytesMax: 1 << 26, connection: { agent: false } }).then(
    ({ status, text }) => [status, text],
    ({ code }) => [502, code],
  )
}

async function file(method: string, path: string, content?: Buffer): Promise<Answer> {
  try {
    if (method === 'GET')
      return [
        200,
        (await stat(path)).isDirectory() ? JSON.stringify(await readdir(path)) : await readFile(path),
      ]
    if (method === 'DELETE') await rm(path, { recursive: true })
    else {
      // A crash must leave the old content or the new, so that a scene can blame the product for anything else.
      const draft = `${path}.draft`
      await mkdir(dirname(path), { recursive: true })
      await using handle = await open(draft, 'w')
      await handle.writeFile(content ?? '')
      await handle.sync()
      await rename(draft, path)
    }
    await using folder = await open(dirname(path))
    await folder.sync()
    return [200, '']
  } catch (error) {
    const { code = '' } = error as NodeJS.ErrnoException
    return [code === 'ENOENT' ? 404 : 500, code]
  }
}
