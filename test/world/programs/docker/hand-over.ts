/* Hands the plain calls of docker-modem to the daemon without a socket and HTTP, which would cost more than the calls themselves (ADR 91). */

import { constants } from 'node:fs'
import { Readable } from 'node:stream'
import Modem from 'docker-modem'
import type { Listener } from '../../kernel/network.ts'
import type { Process } from '../../kernel/process.ts'
import { replace } from '../../node/replace.ts'
import type { Api } from './api.ts'

/** The routes that read or write a stream, or answer in headers, and the paths that Node's HTTP refuses. */
const NEEDS_HTTP =
  /^[^?]*\/(_ping|events|logs|attach|wait|archive|get|images\/(create|load)|exec\/\w+\/start)(\?|$)|[^!-~]/

interface Daemon {
  readonly process: Process
  readonly call: Api['call']
}

interface Request {
  readonly method: string
  readonly path: string
  readonly socketPath?: string
  readonly signal?: AbortSignal
}

type Done = (error: Error | null, response?: Readable) => void

const DAEMONS = new WeakMap<Listener, Daemon>()
const overHttp = Reflect.get(Modem.prototype, 'buildRequest')

/** Lets a daemon answer the plain calls that would have reached this listener. */
export function takeCallsWithoutHttp(listener: Listener, process: Process, call: Api['call']): void {
  DAEMONS.set(listener, { process, call })
}

/** The daemon that a connection would reach now. If there is none, a real attempt makes the right error. */
function daemonFor({ files, ending }: Process, { socketPath = '', signal }: Request): Daemon | undefined {
  if (ending !== null || signal?.aborted) return undefined
  try {
    files.access(socketPath, constants.W_OK)
    return DAEMONS.get(files.find(socketPath, 'connect').listener as Listener)
  } catch {
    return undefined
  }
}

/** As over a socket, a daemon that hangs still carries out a call that its client has given up. */
function handOver(client: Process, daemon: Daemon, request: Request, sent: string, done: Done): void {
  const { method, path, signal } = request
  const { host, atEnd } = daemon.process
  const latencyMs = host.world.network.latencyMs(client.host, host)
  const end: Done = (error, response) => {
    signal?.removeEventListener('abort', abort)
    if (atEnd.delete(reset)) client.after(latencyMs, () => done(error, response))
  }
  const reset = (): void => end(Object.assign(new Error('socket hang up'), { code: 'ECONNRESET' }))
  const abort = (): void => {
    const error = new Error('The operation was aborted', { cause: signal?.reason })
    end(Object.assign(error, { name: 'AbortError', code: 'ABORT_ERR' }))
  }
  atEnd.add(reset)
  signal?.addEventListener('abort', abort)
  daemon.process.after(latencyMs, () =>
    daemon.call(method, path, sent).then(
      ([statusCode, text]) => {
        const response = Object.assign(new Readable({ read() {} }), { statusCode, headers: {} })
        for (const chunk of [text, null]) response.push(chunk)
        end(null, response)
      },
      (error) => host.world.fail(error),
    ),
  )
}

replace(Modem.prototype, {
  buildRequest(
    this: Modem,
    client,
    request: Request,
    dial: Modem.DialOptions,
    data: unknown = '',
    done: Done,
  ) {
    // Only the product's client wants each answer unread, whatever its status.
    const isPlain = dial.isStream && typeof data === 'string' && !NEEDS_HTTP.test(request.path)
    const daemon = isPlain ? daemonFor(client, request) : undefined
    if (daemon === undefined) overHttp.call(this, request, dial, data || undefined, done)
    else handOver(client, daemon, request, data as string, done)
  },
})
