import dgram from 'node:dgram'
import net, { isIPv6 } from 'node:net'
import type { HostPort } from '../host-port.ts'

interface UdpOptions {
  readonly signal: AbortSignal
  /** Other datagrams are ignored. */
  readonly isResponse: (message: Buffer) => boolean
  /** Sends the request again at this interval. Default: it is sent once. */
  readonly resendMs?: number
}

/**
 * Sends a request on a new connected socket and resolves with its response. The system chooses a random port, accepts only
 * datagrams from the server, and reports a port without a listener at once.
 * @throws the reason of `signal`, or the error of the socket
 */
export async function overUdp(server: HostPort, request: Buffer, options: UdpOptions): Promise<Buffer> {
  const { signal, isResponse, resendMs } = options
  signal.throwIfAborted()
  const { promise, resolve, reject } = Promise.withResolvers<Buffer>()
  const onAbort = () => reject(signal.reason)
  const socket = dgram.createSocket(isIPv6(server.host) ? 'udp6' : 'udp4')
  let resend: NodeJS.Timeout | undefined
  signal.addEventListener('abort', onAbort)
  socket.on('error', reject).on('message', (message) => {
    if (isResponse(message)) resolve(message)
  })
  // No callback for `connect`: it would get the error, and no `error` event would follow.
  socket.once('connect', () => {
    socket.send(request)
    if (resendMs !== undefined) resend = setInterval(() => socket.send(request), resendMs)
  })
  try {
    socket.connect(server.port, server.host)
    return await promise
  } finally {
    clearInterval(resend)
    signal.removeEventListener('abort', onAbort)
    socket.removeAllListeners('connect').close()
  }
}

/**
 * Sends a request on a new connection and resolves with the first message that comes back; null if the server closes before.
 * @throws an AbortError whose cause is the reason of `signal`, or the error of the socket
 */
export async function overTcp(
  { host, port }: HostPort,
  request: Buffer,
  signal: AbortSignal,
): Promise<Buffer | null> {
  const socket = net.connect({ host, port, signal })
  socket.write(withLength(request))
  for await (const message of messagesOf(socket)) return message
  return null
}

/** A message as it travels over TCP: after two bytes of length. */
export function withLength(message: Buffer): Buffer {
  const length = Buffer.alloc(2)
  length.writeUInt16BE(message.length)
  return Buffer.concat([length, message])
}

/** Cuts a TCP stream into DNS messages, each of which follows its length. */
export async function* messagesOf(stream: AsyncIterable<Buffer>): AsyncGenerator<Buffer, void> {
  let rest: Buffer = Buffer.alloc(0)
  for await (const chunk of stream) {
    rest = Buffer.concat([rest, chunk])
    while (rest.length >= 2 && rest.length >= 2 + rest.readUInt16BE(0)) {
      const end = 2 + rest.readUInt16BE(0)
      yield rest.subarray(2, end)
      rest = rest.subarray(end)
    }
  }
}
