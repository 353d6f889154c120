import { lookup } from 'node:dns/promises'
import { createServer } from 'node:net'
import type { FastifyInstance } from 'fastify'
import { formatHostPort, type HostPort } from '../../discovery/host-port.ts'

/** A listener could not be opened. The message names the address and the setting. */
export class ListenError extends Error {
  readonly code = 'CST_LISTEN'

  constructor(what: string, setting: string, cause: NodeJS.ErrnoException) {
    const why = cause.code === 'EADDRINUSE' ? 'the port is in use' : cause.message
    super(`cannot listen on ${what}: ${why}; choose another with ${setting}`, { cause })
    this.name = 'ListenError'
  }
}

/** Opens the HTTP interface. Answers its address, with the actual port in place of 0. @throws ListenError */
export async function listenHttp(
  http: FastifyInstance,
  listen: HostPort,
  localhost: () => Promise<readonly string[]> = localAddresses,
): Promise<string> {
  const [host = listen.host, ...others] = listen.host === 'localhost' ? await localhost() : []
  try {
    await http.listen({ host, port: listen.port })
  } catch (error) {
    throw new ListenError(formatHostPort(listen), '--http or http.listen', error as NodeJS.ErrnoException)
  }
  const [address] = http.addresses()
  const port = typeof address === 'object' ? address.port : listen.port
  await Promise.all(others.map((other) => listenToo(http, { host: other, port })))
  return formatHostPort({ host: listen.host, port })
}

/** The addresses that `localhost` stands for: often one of IPv4 and one of IPv6. */
async function localAddresses(): Promise<readonly string[]> {
  const found = await lookup('localhost', { all: true }).catch(() => [])
  return [...new Set(found.map(({ address }) => address))]
}

/**
 * Takes connections on a further address, if possible. Fastify would make a second server for it, which knows nothing of the
 * connections of the first, so their number would not be bounded.
 */
function listenToo(http: FastifyInstance, listen: HostPort): Promise<void> {
  const server = createServer({ allowHalfOpen: true, noDelay: true }, (socket) =>
    http.server.emit('connection', socket),
  )
  http.server.once('close', () => server.close())
  return new Promise((resolve) => {
    server.once('listening', resolve).on('error', () => resolve())
    server.listen(listen)
  })
}
