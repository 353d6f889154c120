import { rmSync } from 'node:fs'
import { createServer, type Server, type Socket } from 'node:net'
import { join } from 'node:path'
import { CodedError, messageOf } from '../../../runtime/errors.ts'
import { FRAMES, FramedSocket } from '../../../runtime/framed-socket.ts'
import { HELPER_PATHS } from '../mounts.ts'
import { HEARTBEAT_MS, type HelperCall, type HelperRequest, SOCKET_NAME } from '../protocol.ts'

/** A frozen agent must not keep a snapshot busy for ever. */
const STALL_MS = 300_000

type Answer = (request: HelperRequest, call: HelperCall) => Promise<unknown>

function codeOf(error: unknown): string {
  if (error instanceof CodedError) return error.code
  return (error as NodeJS.ErrnoException).code === 'ENOSPC' ? 'HELPER_NO_ROOM' : 'HELPER_FAILED'
}

async function serve(socket: Socket, answer: Answer): Promise<void> {
  const framed = new FramedSocket(socket, STALL_MS, () => new Error('the agent has given up'))
  const closed = new AbortController()
  socket.once('close', () => closed.abort())
  while (await answerOne(socket, framed, closed.signal, answer))
    if (await framed.reader.hasEnded().catch(() => true)) return
  // The agent closes first. Otherwise one of its writes could fail before it has read the answer.
  socket.setTimeout(5 * HEARTBEAT_MS)
}

/** Answers one call, and tells whether another may follow. */
async function answerOne(
  socket: Socket,
  framed: FramedSocket,
  signal: AbortSignal,
  answer: Answer,
): Promise<boolean> {
  const output = (bytes: Buffer): Promise<void> => framed.write(FRAMES.data, bytes)
  const heartbeat = setInterval(() => {
    if (socket.writableLength === 0) output(Buffer.alloc(0)).catch(() => {})
  }, HEARTBEAT_MS)
  try {
    const request = (await framed.readJson()) as HelperRequest
    const result = await answer(request, { signal, input: framed.read(), output })
    await framed.writeJson(FRAMES.result, { result })
    return request.keepsSocket === true
  } catch (error) {
    await framed.writeJson(FRAMES.error, { code: codeOf(error), message: messageOf(error) }).catch(() => {})
    return false
  } finally {
    clearInterval(heartbeat)
  }
}

/** Answers the calls of `../exchange.ts` on the socket of a helper container. */
export function serveCalls(answer: Answer): Server {
  const path = join(HELPER_PATHS.socket, SOCKET_NAME)
  rmSync(path, { force: true })
  // The folder of the socket keeps other users out.
  return createServer((socket) => void serve(socket, answer)).listen({ path, writableAll: true })
}
