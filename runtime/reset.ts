import { Socket } from 'node:net'
import type { Duplex } from 'node:stream'

/** Aborts a connection so that its peer sees an error: a TCP socket sends an RST, and any other stream is destroyed. */
export function resetStream(stream: Duplex): void {
  if (stream.destroyed) return
  // libuv refuses to reset a socket while it sends the FIN, and Node then never closes it. All data has left by then.
  const isShuttingDown = stream.writableEnded && stream.writableLength === 0 && !stream.writableFinished
  if (stream instanceof Socket && !stream.connecting && !isShuttingDown) stream.resetAndDestroy()
  else stream.destroy()
}

/** Aborts a TCP connection like {@link resetStream}, but only closes a socket on which `end()` has been called. */
export function resetUnlessEnded(socket: Socket): void {
  if (socket.writableEnded) socket.destroy()
  else resetStream(socket)
}
