import type { Socket } from 'node:net'
import { resetUnlessEnded } from '../../../runtime/reset.ts'

/** After a chunk of this size a socket waits for the next turn of the event loop. Node would read 2 MB of it in one. */
const BULK_BYTES = 16 * 1024

/**
 * Passes the bytes of two connections to each other until both have ended. An end stays an end, and an error a reset. A side is
 * not read while the other cannot take more, so each direction holds a few chunks of 64 KiB at most.
 */
export function splice(a: Socket, b: Socket, count: (bytes: number) => void): void {
  if (a.destroyed || b.destroyed || a.readableEnded || b.readableEnded) {
    resetUnlessEnded(a)
    resetUnlessEnded(b)
    return
  }
  pump(a, b, count)
  pump(b, a, count)
}

function pump(from: Socket, to: Socket, count: (bytes: number) => void): void {
  const resume = (): void => void from.resume()
  from.allowHalfOpen = true
  from.on('data', (chunk: Buffer) => {
    count(chunk.length)
    const hasRoom = to.write(chunk)
    if (hasRoom && chunk.length < BULK_BYTES) return
    from.pause()
    if (hasRoom) setImmediate(resume)
    else to.once('drain', () => setImmediate(resume))
  })
  from.once('end', () => to.end())
  from.once('close', () => {
    if (!from.readableEnded || !from.writableFinished) resetUnlessEnded(to)
  })
  resume()
}
