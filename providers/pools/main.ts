/* The program of the helper container. It loads no library, so that it starts fast and stays small. */

import { rmSync } from 'node:fs'
import { createServer, type Socket } from 'node:net'
import { join } from 'node:path'
import { messageOf } from '../../runtime/errors.ts'
import { FRAMES, FramedSocket } from '../../runtime/framed-socket.ts'
import { PoolError, type PoolErrorCode } from './errors.ts'
import { PoolFolder } from './helper/pool-folder.ts'
import { HELPER_PATHS } from './invocation.ts'
import { HEARTBEAT_MS, type HelperCall, type HelperRequest, SOCKET_NAME } from './protocol.ts'

/** A frozen agent must not keep a snapshot busy for ever. */
const STALL_MS = 300_000

const folder = new PoolFolder(process.argv[3] ?? '')

function codeOf(error: unknown): PoolErrorCode {
  if (error instanceof PoolError) return error.code
  return (error as NodeJS.ErrnoException).code === 'ENOSPC' ? 'POOL_NO_ROOM' : 'POOL_FAILED'
}

async function serve(socket: Socket): Promise<void> {
  const framed = new FramedSocket(socket, STALL_MS, () => new Error('the agent has given up'))
  const closed = new AbortController()
  socket.once('close', () => closed.abort())
  const output = (bytes: Buffer): Promise<void> => framed.write(FRAMES.data, bytes)
  const heartbeat = setInterval(() => {
    if (socket.writableLength === 0) output(Buffer.alloc(0)).catch(() => {})
  }, HEARTBEAT_MS)
  try {
    const { pool, method, args } = (await framed.readJson()) as HelperRequest
    const invoke = (target: object, signal: AbortSignal): Promise<unknown> => {
      const call: HelperCall = { signal, input: framed.read(), output }
      return Reflect.get(target, method).call(target, call, ...args)
    }
    const result = await (pool === undefined
      ? invoke(folder, closed.signal)
      : folder.withPool(pool, closed.signal, invoke))
    await framed.writeJson(FRAMES.result, { result })
  } catch (error) {
    await framed.writeJson(FRAMES.error, { code: codeOf(error), message: messageOf(error) }).catch(() => {})
  } finally {
    clearInterval(heartbeat)
    // The agent closes first. Otherwise one of its writes could fail before it has read the answer.
    socket.setTimeout(5 * HEARTBEAT_MS)
  }
}

const path = join(HELPER_PATHS.socket, SOCKET_NAME)
rmSync(path, { force: true })
// The folder of the socket keeps other users out.
createServer((socket) => void serve(socket)).listen({ path, writableAll: true })
void folder.start()
