// Runs in the network namespace of a host, and hands the sockets that it makes there to its parent.
import { createSocket } from 'node:dgram'
import { connect, createServer } from 'node:net'

/** What the parent asks for. The answer is null with the socket, or the code of an error. */
export interface Order {
  readonly kind: 'listen' | 'connect' | 'udp'
  readonly host: string
  readonly port: number
}

const fail = (error: NodeJS.ErrnoException): void => void process.send?.(error.code)

process.on('disconnect', () => process.exit())
process.on('message', ({ kind, host, port }: Order) => {
  if (kind === 'listen') {
    const server = createServer().on('error', fail)
    server.listen({ host, port, backlog: 2048 }, () => process.send?.(null, server, () => server.close()))
  } else if (kind === 'udp') {
    const socket = createSocket('udp4').on('error', fail)
    socket.bind(port, host, () => process.send?.(null, socket, () => socket.close()))
  } else {
    // Paused, or this process would read the first bytes.
    const socket = connect({ host, port }, () => process.send?.(null, socket))
    socket.pause().on('error', fail)
  }
})
