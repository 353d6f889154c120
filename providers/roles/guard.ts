import type { Duplex } from 'node:stream'
import { asError } from '../../runtime/errors.ts'

/** No answer that the agent asks for comes near this. */
const ANSWER_BYTES_MAX = 1024 * 1024

/**
 * Keeps a server from ending the agent through a client library. The libraries trust their server, but whoever registers a service
 * chooses the port. This ends the connection if a parser throws, or an answer has no end.
 * @param pass answers the bytes that the library may have now, and throws to end the connection
 * @returns a function to call after each whole answer
 */
export function guard(socket: Duplex, pass = (chunk: Buffer): readonly Buffer[] => [chunk]): () => void {
  const emit = socket.emit.bind(socket)
  let bytes = 0
  socket.emit = (event: string | symbol, ...args: unknown[]): boolean => {
    const [chunk] = args
    if (event !== 'data' || !Buffer.isBuffer(chunk)) return emit(event, ...args)
    try {
      bytes += chunk.length
      if (bytes > ANSWER_BYTES_MAX) throw new Error('its answer is too long')
      for (const part of pass(chunk)) emit('data', part)
    } catch (error) {
      socket.destroy(asError(error))
    }
    return true
  }
  return () => {
    bytes = 0
  }
}
