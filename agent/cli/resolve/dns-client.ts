import { randomInt } from 'node:crypto'
import packet, { type DecodedPacket, type OptAnswer, type RecordType } from 'dns-packet'
import { overTcp, overUdp } from '../../../discovery/dns/transport.ts'
import { formatHostPort, type HostPort } from '../../../discovery/host-port.ts'
import { CliError } from '../errors.ts'

/** A question, and how to ask it. */
interface DnsRequest {
  readonly server: HostPort
  readonly name: string
  readonly type: RecordType
  readonly tcp: boolean
  readonly timeoutMs: number
}

/** An answer, and how it arrived. */
export interface DnsReply {
  readonly message: DecodedPacket
  readonly transport: 'udp' | 'tcp'
  readonly bytes: number
  readonly ms: number
}

/** Largest answer over UDP (DNS flag day 2020). */
const UDP_BYTES = 1232
/** Most times a question is sent over UDP. */
const ATTEMPTS = 2

/**
 * Asks one server one question. Uses UDP unless `tcp` is set, then TCP if the answer was truncated.
 * @throws CliError `CLI_FAILED` if no readable answer came, `CLI_USAGE` if the name is not valid in DNS
 */
export async function askDns(request: DnsRequest): Promise<DnsReply> {
  const bytes = encode(request)
  const started = performance.now()
  const reply = async (transport: 'udp' | 'tcp', received: Promise<Buffer>): Promise<DnsReply> => {
    const response = await received
    const ms = performance.now() - started
    return { message: decode(response, request), transport, bytes: response.length, ms }
  }
  try {
    if (request.tcp) return await reply('tcp', askOverTcp(request, bytes))
    const first = await reply('udp', askOverUdp(request, bytes))
    return first.message.flag_tc ? await reply('tcp', askOverTcp(request, bytes)) : first
  } catch (error) {
    if (error instanceof CliError) throw error
    throw explain(error as NodeJS.ErrnoException, request)
  }
}

function encode({ name, type }: DnsRequest): Buffer {
  const opt: OptAnswer = {
    name: '.',
    type: 'OPT',
    udpPayloadSize: UDP_BYTES,
    extendedRcode: 0,
    ednsVersion: 0,
    flags: 0,
    flag_do: false,
    options: [],
  }
  const labels = name.split('.')
  if (name.length > 253 || labels.some((label) => label === '' || Buffer.byteLength(label) > 63)) {
    throw new CliError(
      'CLI_USAGE',
      `${JSON.stringify(name)} is no name: labels of 1 to 63 characters with dots between them, 253 in all`,
    )
  }
  return packet.encode({
    id: randomInt(0x10000),
    flags: packet.RECURSION_DESIRED,
    questions: [{ name, type }],
    additionals: [opt],
  })
}

function decode(response: Buffer, { server }: DnsRequest): DecodedPacket {
  try {
    return packet.decode(response)
  } catch (error) {
    throw new CliError('CLI_FAILED', `what answers at ${formatHostPort(server)} does not speak DNS`, {
      cause: error,
    })
  }
}

function askOverUdp({ server, timeoutMs }: DnsRequest, bytes: Buffer): Promise<Buffer> {
  return overUdp(server, bytes, {
    signal: AbortSignal.timeout(timeoutMs),
    isResponse: (message) => message.length >= 12 && message.readUInt16BE(0) === bytes.readUInt16BE(0),
    resendMs: timeoutMs / ATTEMPTS,
  })
}

async function askOverTcp({ server, timeoutMs }: DnsRequest, bytes: Buffer): Promise<Buffer> {
  const response = await overTcp(server, bytes, AbortSignal.timeout(timeoutMs))
  if (response === null) throw new Error('the connection was closed')
  return response
}

function explain(error: NodeJS.ErrnoException, { server, timeoutMs }: DnsRequest): CliError {
  const at = formatHostPort(server)
  const name = error.cause instanceof Error ? error.cause.name : error.name
  const options = { cause: error }
  if (error.code === 'ECONNREFUSED') {
    return new CliError(
      'CLI_FAILED',
      `nothing answers DNS at ${at}; start an agent, or name one with --server`,
      options,
    )
  }
  if (name === 'TimeoutError') {
    return new CliError('CLI_FAILED', `no answer from ${at} within ${timeoutMs / 1000} s`, options)
  }
  return new CliError('CLI_FAILED', `asking ${at} failed: ${error.message}`, options)
}
