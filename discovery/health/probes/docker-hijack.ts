import type { Socket } from 'node:net'

/**
 * Lets the connection to a process deliver all output although the process has left input unread, as `head` does. The next write
 * then fails, and a unix socket ends with a reset after its last byte. Node would drop the unread output at either error.
 *
 * A wrapping stream cannot do this: a socket destroys itself before it emits the error of a write, even with `autoDestroy: false`,
 * and the output that is still in the kernel is lost. So this function replaces methods of the socket.
 */
export function keepingOutput(socket: Socket): Socket {
  const { _write, _writev, destroy } = socket
  // A reset of TCP may have cost output, so it stays an error.
  if (socket.remoteAddress !== undefined) return socket
  socket.allowHalfOpen = true
  socket._write = (chunk, encoding, done) => _write.call(socket, chunk, encoding, () => done())
  socket._writev = (chunks, done) => _writev?.call(socket, chunks, () => done())
  socket.destroy = (error?: NodeJS.ErrnoException): Socket => {
    if (error?.code !== 'ECONNRESET') return destroy.call(socket, error)
    socket.push(null)
    return socket
  }
  return socket
}
