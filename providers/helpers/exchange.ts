import { once } from 'node:events'
import { open } from 'node:fs/promises'
import { Socket } from 'node:net'
import { messageOf } from '../../runtime/errors.ts'
import { FRAMES, FramedSocket } from '../../runtime/framed-socket.ts'
import { fieldsOf } from '../../runtime/json.ts'
import { HelperError } from './errors.ts'
import { type HelperRequest, SOCKET_NAME } from './protocol.ts'

const STALL_MS = 30_000
/** A socket can have only one reader in its life. */
const framings = new WeakMap<Socket, FramedSocket>()

/** Connects to the helper's socket in this folder; returns null if nothing listens there. */
export async function connectHelper(folder: string): Promise<Socket | null> {
  try {
    // The whole path may be too long for the address of a socket.
    await using handle = await open(folder)
    const socket = new Socket().connect(`/proc/self/fd/${handle.fd}/${SOCKET_NAME}`)
    await once(socket, 'connect')
    return socket.on('error', () => {})
  } catch {
    return null
  }
}

/**
 * Makes one call to the helper and closes the socket, unless `keepsSocket` is set and the call succeeds.
 * Yields the output of the call, and returns its result.
 * @throws HelperError; what `input` throws; the reason of the signal
 */
export async function* exchange(
  socket: Socket,
  request: HelperRequest,
  signal: AbortSignal,
  input?: AsyncIterable<Buffer>,
): AsyncGenerator<Buffer, unknown> {
  const framed = framings.getOrInsertComputed(
    socket,
    () =>
      new FramedSocket(
        socket,
        STALL_MS,
        ({ code, message }) => new HelperError(String(code), String(message)),
      ),
  )
  const inputFailure = new AbortController()
  const ended = input === undefined ? signal : AbortSignal.any([signal, inputFailure.signal])
  let isKept = false
  const close = (): void => void socket.destroy()
  ended.addEventListener('abort', close)
  try {
    ended.throwIfAborted()
    await framed.writeJson(FRAMES.request, request)
    if (input !== undefined) upload(framed, input).catch((error) => inputFailure.abort(error))
    const answer = framed.read()
    for (;;) {
      const next = await answer.next()
      isKept = next.done === true && request.keepsSocket === true
      if (next.done) return fieldsOf(next.value).result
      // A slow reader is not the helper's fault.
      socket.setTimeout(0)
      yield next.value
      socket.setTimeout(STALL_MS)
    }
  } catch (cause) {
    ended.throwIfAborted()
    if (cause instanceof HelperError) throw cause
    throw new HelperError('HELPER_AWAY', `the helper container does not answer: ${messageOf(cause)}`, {
      cause,
    })
  } finally {
    ended.removeEventListener('abort', close)
    if (!isKept) close()
  }
}

/** Runs an exchange to its end, and returns its result. */
export async function resultOf(answer: AsyncGenerator<Buffer, unknown>): Promise<unknown> {
  for (;;) {
    const { done, value } = await answer.next()
    if (done) return value
  }
}

/** Sends a stream and its end. Throws only what the input throws. The reader of the socket learns why a write has failed. */
export async function upload(framed: FramedSocket, input: AsyncIterable<Buffer>): Promise<void> {
  for await (const bytes of input) {
    if ((await framed.write(FRAMES.data, bytes).catch(() => false)) === false) return
  }
  await framed.writeJson(FRAMES.result, null).catch(() => {})
}
