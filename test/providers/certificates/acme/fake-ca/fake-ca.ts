import { once } from 'node:events'
import { createServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { text as textOf } from 'node:stream/consumers'
import { AcmeClient } from '../../../../../providers/certificates/acme/client.ts'
import { type Clock, systemClock, type Timers } from '../../../../../runtime/clock.ts'
import { type HttpRequest, HttpRequestError, type HttpResponse } from '../../../../../runtime/http-request.ts'
import { fieldsOf, parseJson } from '../../../../../runtime/json.ts'
import { abortable } from '../../../../../runtime/wait.ts'
import { makeCa } from '../../test-ca.ts'
import { type Behaviour, LETS_ENCRYPT } from './options.ts'
import type { FakeOrder, Issued } from './orders.ts'
import { Refusal } from './refusal.ts'
import { STEPS, type Step } from './resources.ts'
import { type FakeAccount, Server } from './server.ts'
// The client loads this when it first needs it. Reading files takes real time, in which a virtual clock would run ahead.
import '../../../../../providers/certificates/acme/asn1.ts'

/** A request, also one that did not arrive. */
export interface Asked {
  readonly step: Step
  readonly url: string
  /** Milliseconds since the epoch. */
  readonly at: number
  readonly payload: Readonly<Record<string, unknown>>
  /** What the client got; null until then, and if it got nothing. */
  status: number | null
  /** The type of the problem in that answer. */
  problem: string | null
  retryAfterS: number | null
}

/** Stands between client and CA. `serve` lets the CA act and answer. To lose the answer, throw an HttpRequestError. */
export type Fault = (serve: () => HttpResponse, asked: Asked) => HttpResponse | Promise<HttpResponse>

/** The connection is refused. */
export const down: Fault = () => {
  throw new HttpRequestError('ECONNREFUSED', 'connect ECONNREFUSED')
}

export const lostRequest: Fault = () => {
  throw new HttpRequestError('ECONNRESET', 'the connection was closed')
}

export const lostAnswer: Fault = (serve, asked) => {
  serve()
  return lostRequest(serve, asked)
}

/** The CA acts, and a proxy in front of it gives up. */
export const badGateway: Fault = (serve) => {
  serve()
  return { status: 502, headers: {}, text: '<h1>Bad Gateway</h1>' }
}

/** The CA does not act, and answers with a problem. */
export function refusal(status: number, type: string, retryAfterS?: number): Fault {
  const headers = retryAfterS === undefined ? {} : { 'retry-after': String(retryAfterS) }
  return () => ({ status, headers, text: JSON.stringify(new Refusal(status, type, 'not now').problem) })
}

/** The CA acts, and these fields replace those of its answer. */
export function withFields(fields: object): Fault {
  return (serve) => {
    const response = serve()
    return { ...response, text: JSON.stringify({ ...fieldsOf(parseJson(response.text)), ...fields }) }
  }
}

/** A CA that checks all that a client sends and issues real certificates. By default it behaves like Let's Encrypt. */
export class FakeCa {
  readonly behaviour: Behaviour
  readonly requests: Asked[] = []
  /** Meets every request for which `failNext` has none. */
  fault: Fault | null = null
  readonly #clock: Clock & Timers
  readonly #server: Server
  readonly #next: { readonly step: Step; readonly fault: Fault }[] = []

  constructor({
    clock = systemClock,
    origin,
    ...behaviour
  }: Partial<Behaviour> & { clock?: Clock & Timers; origin?: string } = {}) {
    this.behaviour = { ...LETS_ENCRYPT, ...behaviour }
    this.#clock = clock
    this.#server = new Server(this.behaviour, clock)
    if (origin !== undefined) this.#server.resources.origin = origin
  }

  get directoryUrl(): string {
    return this.#server.resources.url('directory')
  }

  /** PEM: what a visitor must trust. */
  get root(): string {
    return this.#server.orders.issuer.root
  }

  /** Set the `status` of one to forget or deactivate it. */
  get accounts(): readonly FakeAccount[] {
    return this.#server.accounts
  }

  /** Set the `expiresAt` of one to let it expire. */
  get orders(): readonly FakeOrder[] {
    return this.#server.orders.all
  }

  get issued(): readonly Issued[] {
    return this.#server.orders.issued
  }

  /** What no correct client does. A test expects none. */
  get violations(): readonly string[] {
    return this.#server.violations
  }

  /** The requests of one kind. */
  asked(step: Step): readonly Asked[] {
    return this.requests.filter((each) => each.step === step)
  }

  /** Lets the next requests of this kind meet a fault. */
  failNext(step: Step, fault: Fault, times = 1): void {
    for (let i = 0; i < times; i++) this.#next.push({ step, fault })
  }

  /** As after a restart of the CA. */
  forgetNonces(): void {
    this.#server.nonces.clear()
  }

  /** A new client that reaches this CA without a socket. */
  client(): AcmeClient {
    return new AcmeClient({ directoryUrl: this.directoryUrl }, { clock: this.#clock, send: this.send })
  }

  /** Stands in for `httpRequest`. A fault that takes longer than the request may, by the CA's clock, makes it time out. */
  readonly send = async (url: string, request: HttpRequest): Promise<HttpResponse> => {
    const step = STEPS.find((each) => `${url}/`.startsWith(`${this.#server.resources.url(each)}/`))
    if (step === undefined) throw new HttpRequestError('ENOTFOUND', 'the fake has no such URL')
    const { signal = new AbortController().signal, timeoutMs = 15_000, body = '' } = request
    signal.throwIfAborted()
    const payload = fieldsOf(
      parseJson(Buffer.from(String(fieldsOf(parseJson(body)).payload ?? ''), 'base64url').toString()),
    )
    const asked: Asked = {
      step,
      url,
      at: this.#clock.wall(),
      payload,
      status: null,
      problem: null,
      retryAfterS: null,
    }
    this.requests.push(asked)
    const index = this.#next.findIndex((each) => each.step === step)
    const fault = index < 0 ? this.fault : this.#next.splice(index, 1)[0]?.fault
    const serve = () => this.#server.serve(step, url, request)
    const late = Promise.withResolvers<never>()
    const timer = this.#clock.after(timeoutMs, () =>
      late.reject(new HttpRequestError('HTTP_TIMEOUT', `it took over ${timeoutMs} ms`)),
    )
    try {
      const response = await abortable(
        Promise.race([fault ? fault(serve, asked) : serve(), late.promise]),
        signal,
      )
      const { type } = fieldsOf(response.status < 400 ? null : parseJson(response.text))
      asked.status = response.status
      asked.problem = typeof type === 'string' ? type.replace(/.*:/, '') : null
      asked.retryAfterS = Number(response.headers['retry-after']) || null
      return response
    } finally {
      timer.cancel()
    }
  }

  /** Serves HTTPS on loopback, which changes `directoryUrl`. A client must trust `serverRoot`. */
  async listen(): Promise<{ readonly serverRoot: string; close(): void }> {
    const authority = makeCa('Fake Server')
    const { chain: cert, key } = authority.issue(['127.0.0.1'])
    const server = createServer({ cert, key }, async (request, response) => {
      try {
        const headers = { 'content-type': request.headers['content-type'] ?? '' }
        const sent = { method: request.method, headers, body: await textOf(request), bytesMax: 0 }
        const answer = await this.send(this.#server.resources.origin + request.url, sent)
        response.writeHead(answer.status, answer.headers).end(answer.text)
      } catch {
        response.destroy()
      }
    })
    await once(server.listen(0, '127.0.0.1'), 'listening')
    this.#server.resources.origin = `https://127.0.0.1:${(server.address() as AddressInfo).port}`
    return { serverRoot: authority.root, close: () => server.close().closeAllConnections() }
  }
}
