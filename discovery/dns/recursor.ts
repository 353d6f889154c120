import { randomInt } from 'node:crypto'
import type { Logger } from 'pino'
import { QR, RD, TC, UDP_BYTES } from './message.ts'
import { HEADER_BYTES, readName } from './reader.ts'
import { TYPES } from './records.ts'
import { overTcp, overUdp } from './transport.ts'

/** The address of a recursor. */
export interface RecursorAddress {
  readonly host: string
  readonly port: number
}

interface RecursorOptions {
  /** Tried in this order. */
  readonly servers: readonly RecursorAddress[]
  /** Timeout for each server, in milliseconds. Default 2,000. */
  readonly timeoutMs?: number
  /** Most concurrent questions. Further ones fail at once. Default 256. */
  readonly inFlightMax?: number
}

/** A question for a recursor: name, type and class in wire format, and the flags that go with them. */
export interface RecursorQuestion {
  readonly question: Buffer
  readonly checkingDisabled: boolean
  readonly dnssecOk: boolean
}

const RCODE_SERVFAIL = 2
const RCODE_REFUSED = 5

/**
 * Asks other servers, one after the other, starting with the one that answered last. It uses UDP with a new port and a random id
 * for each question, and TCP if the answer was truncated. Responses from other addresses or about other questions are ignored.
 * Equal questions at the same time share one answer. So two servers that ask each other do not loop.
 */
export class Recursor {
  readonly servers: readonly RecursorAddress[]
  readonly #timeoutMs: number
  readonly #inFlightMax: number
  readonly #log: Logger
  readonly #underWay = new Map<string, Promise<Buffer | null>>()
  readonly #stopped = new AbortController()
  #first = 0

  constructor(options: RecursorOptions, collaborators: { readonly log: Logger }) {
    this.servers = options.servers
    this.#timeoutMs = options.timeoutMs ?? 2_000
    this.#inFlightMax = options.inFlightMax ?? 256
    this.#log = collaborators.log
  }

  /** Number of open questions. */
  get inFlight(): number {
    return this.#underWay.size
  }

  /** Returns the whole response of the first server that has an answer, null if none has. Ignore its id. Never rejects. */
  ask(asked: RecursorQuestion): Promise<Buffer | null> {
    const key = `${asked.question.toString('latin1').toLowerCase()} ${asked.checkingDisabled} ${asked.dnssecOk}`
    const underWay = this.#underWay.get(key)
    if (underWay !== undefined) return underWay
    if (this.#underWay.size >= this.#inFlightMax || this.#stopped.signal.aborted) return Promise.resolve(null)
    const answer = this.#ask(asked).finally(() => this.#underWay.delete(key))
    this.#underWay.set(key, answer)
    return answer
  }

  /** Gives up all open questions. */
  stop(): void {
    this.#stopped.abort()
  }

  async #ask(asked: RecursorQuestion): Promise<Buffer | null> {
    let refused: Buffer | null = null
    const first = this.#first
    for (let i = 0; i < this.servers.length && !this.#stopped.signal.aborted; i++) {
      const at = (first + i) % this.servers.length
      const server = this.servers[at]
      if (server === undefined) break
      try {
        const response = await this.#askServer(server, asked)
        const rcode = response.readUInt16BE(2) & 0xf
        if (rcode === RCODE_SERVFAIL || rcode === RCODE_REFUSED) {
          refused = response
          continue
        }
        this.#first = at
        return response
      } catch (error) {
        this.#log.debug({ err: error, recursor: server }, 'a recursor did not answer')
      }
    }
    return refused
  }

  async #askServer(server: RecursorAddress, asked: RecursorQuestion): Promise<Buffer> {
    const signal = AbortSignal.any([AbortSignal.timeout(this.#timeoutMs), this.#stopped.signal])
    const request = encodeRequest(asked)
    const first = await overUdp(server, request, {
      signal,
      isResponse: (message) => isResponseTo(request, message),
    })
    if ((first.readUInt16BE(2) & TC) === 0) return first
    const again = encodeRequest(asked)
    const response = await overTcp(server, again, signal)
    if (response === null) throw new Error('closed before the answer came')
    if (!isResponseTo(again, response)) throw new Error('answered something else')
    return response
  }
}

/** Whether this is the response to that request: it has the same id and the same question. */
export function isResponseTo(request: Buffer, response: Buffer): boolean {
  if (response.length < HEADER_BYTES || response.readUInt16BE(0) !== request.readUInt16BE(0)) return false
  const flags = response.readUInt16BE(2)
  if ((flags & QR) === 0 || ((flags >> 11) & 0xf) !== 0 || response.readUInt16BE(4) !== 1) return false
  try {
    const asked = readName(request, HEADER_BYTES, false)
    const repeated = readName(response, HEADER_BYTES, false)
    const type = (message: Buffer, at: number) => message.toString('latin1', at, at + 4)
    return (
      asked.text.toLowerCase() === repeated.text.toLowerCase() &&
      type(request, asked.end) === type(response, repeated.end)
    )
  } catch {
    return false
  }
}

function encodeRequest({ question, checkingDisabled, dnssecOk }: RecursorQuestion): Buffer {
  const header = Buffer.alloc(HEADER_BYTES)
  header.writeUInt16BE(randomInt(0x10000), 0)
  header.writeUInt16BE(RD | (checkingDisabled ? 0x10 : 0), 2)
  header.writeUInt16BE(1, 4)
  header.writeUInt16BE(1, 10)
  const opt = Buffer.alloc(11)
  opt.writeUInt16BE(TYPES.OPT, 1)
  opt.writeUInt16BE(UDP_BYTES, 3)
  opt.writeUInt16BE(dnssecOk ? 0x8000 : 0, 7)
  return Buffer.concat([header, question, opt])
}
