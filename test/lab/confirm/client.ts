import { type ChildProcess, spawn } from 'node:child_process'
import { Agent, type ClientRequest, type IncomingMessage, type RequestOptions, request } from 'node:http'
import type { Socket } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import type { Lab } from '../lab.ts'

/** Longer than a holder needs to record the loss of its standby. */
const ANSWER_MS_MAX = 20_000

/** The address of a Traefik, and the host name of a route. */
export interface Entrance {
  readonly address: string
  readonly site: string
}

/** Sends requests from the visitor's network on connections that it keeps. It starts no process for them, so a fault can follow an answer at once. */
export class VisitorClient {
  readonly #dialer: ChildProcess
  readonly #agent = new Agent({ keepAlive: true })

  constructor({ enterVisitor: [program = '', ...words] }: Lab) {
    const waiting = new Map<number, (error: Error | null, socket: Socket) => void>()
    let lastId = 0
    this.#dialer = spawn(program, [...words, process.execPath, join(import.meta.dirname, 'dial.ts')], {
      stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
    })
    this.#dialer.on('message', ({ id, error }: { id: number; error?: string }, socket: Socket) => {
      waiting.get(id)?.(socket ? null : new Error(error), socket)
      waiting.delete(id)
    })
    this.#agent.createConnection = ({ host }, done) => {
      if (done) waiting.set(++lastId, done)
      this.#dialer.send({ id: lastId, address: host }, () => {})
      return undefined
    }
  }

  /** Begins a request, which the caller ends. */
  open({ address, site }: Entrance, options: RequestOptions = {}): ClientRequest {
    const signal = AbortSignal.timeout(ANSWER_MS_MAX)
    const headers = { ...options.headers, host: site }
    return request({ signal, ...options, host: address, headers, agent: this.#agent })
  }

  /** Returns the body of the answer. @throws Error unless the whole answer of a success arrives */
  async ask(entrance: Entrance, options: RequestOptions = {}, body?: Buffer | string): Promise<string> {
    return text(await successOf(this.open(entrance, options).end(body)))
  }

  /** Closes all connections, since those to a host that has lost its power would fail their next request. */
  disconnect(): void {
    this.#agent.destroy()
  }

  [Symbol.dispose](): void {
    this.disconnect()
    this.#dialer.kill()
  }
}

/** Waits for the head of the answer. @throws Error unless its status is that of a success */
export async function successOf(sent: ClientRequest): Promise<IncomingMessage> {
  const response = await new Promise<IncomingMessage>((resolve, reject) =>
    sent.on('response', resolve).on('error', reject),
  )
  if (String(response.statusCode).startsWith('2')) return response
  throw new Error(`${sent.host} answers ${sent.method} with ${response.statusCode}: ${await text(response)}`)
}
