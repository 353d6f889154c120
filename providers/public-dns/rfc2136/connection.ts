import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { DnsWireError } from '../../../discovery/dns/reader.ts'
import { messagesOf, withLength } from '../../../discovery/dns/transport.ts'
import { formatHostPort } from '../../../discovery/host-port.ts'
import { DnsWriterError } from '../errors.ts'
import type { FencingContext } from '../writer.ts'
import { Denial } from '../writing/check-steps.ts'
import { assertHolds } from '../writing/fencing.ts'
import { isWithin } from '../writing/records.ts'
import type { TsigKey } from './key-file.ts'
import { SignedExchange } from './tsig.ts'
import {
  type Answer,
  decodeAnswer,
  encodeQuery,
  encodeUpdate,
  type RecordType,
  type UpdateSections,
  type WireRecord,
} from './wire.ts'

export const TRANSFER_BYTES_MAX = 16 * 1024 * 1024

interface ConnectionOptions {
  readonly zone: string
  readonly apex: string
  readonly server: { readonly host: string; readonly port: number }
  readonly timeoutMs: number
  /** Without a key, requests are not signed and answers prove nothing. */
  readonly key: TsigKey | null
}

/** Sends one request at a time over TCP, and connects when it has to. Every request throws DnsWriterError. */
export class DnsConnection {
  /** The domain in which the cluster keeps its names. */
  readonly zone: string
  /** The zone of the server that holds this domain. Updates and transfers name it. */
  apex: string
  readonly #options: ConnectionOptions
  readonly #signal: AbortSignal
  #open: { readonly socket: Socket; readonly messages: AsyncGenerator<Buffer, void> } | null = null

  constructor(options: ConnectionOptions, signal: AbortSignal) {
    this.zone = options.zone
    this.apex = options.apex
    this.#options = options
    this.#signal = signal
  }

  /** What the server's policy calls the key. */
  get keyName(): string {
    return this.#options.key?.name ?? ''
  }

  close(): void {
    this.#open?.socket.destroy()
    this.#open = null
  }

  /** Asks for the records of a name and type. */
  async query(name: string, type: RecordType): Promise<Answer> {
    const answer = await this.#exchange(encodeQuery(name, type), null, () => true)
    if (answer.rcode === 'NOERROR' || answer.rcode === 'NXDOMAIN') return answer
    if (answer.rcode === 'NOTAUTH') {
      throw new Denial(
        'credentials',
        "the server refuses the signature (NOTAUTH): compare the key file and this host's clock with the server's",
      )
    }
    throw new Denial(
      'zone',
      `the server answers ${answer.rcode} for ${name}: check that it serves the zone ${this.zone} to this host and key`,
    )
  }

  /** The records that the server answers for a name and type, without those behind an alias. */
  async lookUp(name: string, type: RecordType): Promise<readonly WireRecord[]> {
    return (await this.query(name, type)).records.filter(
      (record) => record.name === name && record.type === type,
    )
  }

  /** Sends an update and answers its RCODE. Only an update that changes nothing goes without a fencing context. */
  async update(update: UpdateSections, fencing: FencingContext | null): Promise<string> {
    return (await this.#exchange(encodeUpdate(this.apex, update), fencing, () => true).catch(asRefusal)).rcode
  }

  /** All records of the domain (RFC 5936); null if the server refuses the transfer. */
  async transfer(): Promise<readonly WireRecord[] | null> {
    const records: WireRecord[] = []
    let bytes = 0
    const { rcode } = await this.#exchange(encodeQuery(this.apex, 'AXFR'), null, (answer) => {
      bytes += answer.bytes.length
      if (bytes > TRANSFER_BYTES_MAX) {
        throw new Denial(
          'read',
          'the zone is larger than 16 MiB: deny the key the transfer, so that the agent asks for its own names only',
        )
      }
      records.push(...answer.records)
      return answer.rcode !== 'NOERROR' || (records.length > 1 && records.at(-1)?.type === 'SOA')
    }).catch(asRefusal)
    if (rcode !== 'NOERROR' && records.length === 0) return null
    const last = records.pop()
    if (rcode === 'NOERROR' && last?.name === this.apex && last.value === records[0]?.value)
      return records.filter(({ name }) => isWithin(name, this.zone))
    throw this.#unavailable('the transfer does not end as it began')
  }

  async #exchange(
    message: Buffer,
    fencing: FencingContext | null,
    isLast: (answer: Answer) => boolean,
  ): Promise<Answer> {
    const { key, timeoutMs } = this.#options
    const end = (why: string): void => void this.#open?.socket.destroy(new Error(why))
    const cancel = (): void => end('the request was cancelled')
    const timer = setTimeout(end, timeoutMs, `it took over ${timeoutMs} ms`)
    this.#signal.addEventListener('abort', cancel)
    try {
      this.#signal.throwIfAborted()
      this.#open ??= dial(this.#options.server)
      const { socket, messages } = this.#open
      if (socket.connecting) await once(socket, 'connect')
      if (fencing !== null) assertHolds(fencing)
      const signed = key === null ? null : new SignedExchange(message, key, Date.now())
      const request = signed?.request ?? message
      socket.write(withLength(request))
      for (;;) {
        const next = await messages.next()
        if (next.done) throw new Error('it closed the connection')
        const answer = decodeAnswer(next.value)
        if (answer.rcode === 'SERVFAIL') throw new Error('SERVFAIL, see its log')
        // Servers do not sign every refusal. A forged one does no more harm than a cut connection.
        const isRefusal = ['REFUSED', 'NOTAUTH', 'NOTIMP', 'FORMERR'].includes(answer.rcode)
        const isBelieved =
          signed === null || (isRefusal && answer.signature === null) || signed.verify(answer)
        if (!isLast(answer)) continue
        if (!isBelieved) throw new DnsWireError('its end is not signed')
        // Some servers hang up after a refusal.
        if (isRefusal) this.close()
        return answer
      }
    } catch (error) {
      this.close()
      if (error instanceof DnsWriterError) throw error
      const { message: why, code } = error as NodeJS.ErrnoException
      throw this.#unavailable(why || String(code))
    } finally {
      clearTimeout(timer)
      this.#signal.removeEventListener('abort', cancel)
    }
  }

  #unavailable(why: string): DnsWriterError {
    const server = formatHostPort(this.#options.server)
    return new DnsWriterError(
      'DNS_UNAVAILABLE',
      `no usable answer from ${server} (${why}): check that the DNS server runs and takes TCP there`,
    )
  }
}

/** Knot also answers BADKEY when a good key lacks a right. So only a query, which needs no right, reports a bad key. */
function asRefusal(error: unknown): Pick<Answer, 'rcode'> {
  if (error instanceof Denial && error.step === 'credentials') return { rcode: 'NOTAUTH' }
  throw error
}

function dial({ host, port }: ConnectionOptions['server']): {
  socket: Socket
  messages: AsyncGenerator<Buffer, void>
} {
  const socket = connect({ host, port, noDelay: true })
  // The next read reports an error that comes between two requests.
  socket.on('error', () => {})
  return { socket, messages: messagesOf(socket) }
}
