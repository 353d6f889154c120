/* TLS with a certificate that the client does not verify. Each end sends one byte in place of the handshake, and all else is plain. */

import { connect, type Socket } from 'node:net'
import type { ConnectionOptions } from 'node:tls'
import type { Process } from '../kernel/process.ts'

/** Every handshake of TLS begins with this byte. */
const HELLO = Buffer.of(0x16)

/** Does what `tls.connect` does. A client that verifies certificates fails the scene, unless the port is closed. */
export function connectUnverified({ host }: Process, args: readonly unknown[]): Socket {
  const options: ConnectionOptions = Object.assign({}, ...args.filter((each) => typeof each === 'object'))
  const [port = options.port, name = options.host] = typeof args[0] === 'object' ? [] : args
  const socket = connect(Number(port), typeof name === 'string' ? name : options.host)
  socket.once('connect', () => {
    if (options.rejectUnauthorized !== false) host.world.refuse('TLS that verifies certificates')
  })
  socket.write(HELLO)
  // The caller reads from the start, so the answer has to be taken before it enters the stream.
  socket.push = (bytes: Buffer | null): boolean => {
    Reflect.deleteProperty(socket, 'push')
    if (bytes === null) return socket.push(null)
    if (bytes[0] !== HELLO[0]) {
      socket.destroy(Object.assign(new Error('wrong version number'), { code: 'EPROTO' }))
      return false
    }
    socket.emit('secureConnect')
    return socket.push(bytes.subarray(1))
  }
  return socket
}

/** Waits for the first bytes of a client, and tells whether it speaks TLS. The next reader gets what follows the handshake. */
export function acceptIfTls(socket: Socket): Promise<boolean> {
  return new Promise((resolve) =>
    socket.once('readable', () => {
      const bytes: Buffer | null = socket.read()
      if (bytes === null) return void socket.destroy()
      const isTls = bytes[0] === HELLO[0]
      if (isTls) socket.write(HELLO)
      socket.unshift(bytes.subarray(isTls ? 1 : 0))
      resolve(isTls)
    }),
  )
}
