import { EventEmitter } from 'node:events'
import type { Socket } from 'node:net'
import tls from 'node:tls'
import type { Process } from '../kernel/process.ts'
import { replace } from './replace.ts'
import { connectUnverified } from './unverified-tls.ts'

interface Options {
  readonly socket?: Socket
  readonly pskCallback?: () => Buffer | { readonly psk: Buffer }
}

/** Each end sends its key and compares that of the other, which takes the place of the handshake. */
function compareKeys(
  { host }: Process,
  socket: Socket,
  { pskCallback }: Options,
  done: (error: Error | null) => void,
): void {
  const given = (pskCallback ?? host.world.refuse('TLS with certificates'))()
  const key = 'psk' in given ? given.psk : given
  const look = (): void => {
    const other: Buffer | null = socket.read(key.length)
    if (other === null) return
    socket.off('readable', look)
    done(other.equals(key) ? null : new Error('binder does not verify'))
  }
  socket.on('readable', look).write(key)
}

/** Replaces TLS with a pre-shared key, which the sockets of the mesh use, by a plain connection between holders of the key. */
export function replaceTls(): void {
  replace(tls, {
    createSecureContext: () => ({}),
    connect(process, ...args: [Options, (() => void)?]) {
      const [options, connected] = args
      const { socket } = options
      if (socket === undefined) return connectUnverified(process, args)
      compareKeys(process, socket, options, (error) =>
        error === null ? connected?.() : socket.destroy(error),
      )
      return socket
    },
    createServer(process, options: Options, accepted?: (socket: Socket) => void) {
      if (options.pskCallback === undefined) process.host.world.refuse('TLS with certificates')
      const server = new EventEmitter()
      return server.on('connection', (socket: Socket) =>
        compareKeys(process, socket, options, (error) =>
          error === null ? accepted?.(socket) : server.emit('tlsClientError', error),
        ),
      )
    },
  })
}
