import type { Readable, Writable } from 'node:stream'
import { ByteReader } from '../../../../runtime/byte-reader.ts'
import { FRAMES, frameHead } from '../../../../runtime/framed-socket.ts'
import { countGarbage } from '../../../../runtime/garbage.ts'
import { fieldsOf, parseJson } from '../../../../runtime/json.ts'

/**
 * The kinds of frames in the streams of `exec`, `run`, `forward` and `cp`, both between the client and its agent, and between that agent
 * and the host. The client sends `request`, then `data`, `resize` and `end`. The host sends `accepted`, then `data` and `stderr`, and last
 * `result` or `error`. The end of a connection stands for none of these, so neither side takes a cut stream for a whole one. For `forward`
 * the host also sends `end`, and `result` once both directions have ended. For `cp` the `data` are a tar, and each `stderr` is a warning.
 */
export const KINDS = { ...FRAMES, stderr: 5, end: 6, resize: 7, accepted: 8, heartbeat: 9 } as const
export const HEARTBEAT_MS = 2_000
/** A host that has sent nothing for this long counts as lost. */
export const SILENT_MS_MAX = 60_000
export const FRAME_BYTES_MAX = 1024 * 1024
/** A longer body is written apart from the head of its frame, because copying it would cost more than a second write. */
const COPIED_BYTES_MAX = 128 * 1024

export interface ExecFrame {
  readonly kind: number
  readonly body: Buffer
}

/** Reads frames. A loop that ends early leaves the stream open. @throws Error for a frame that is cut or too long; what the stream throws */
export async function* framesOf(stream: AsyncIterable<Buffer>): AsyncGenerator<ExecFrame, undefined> {
  const reader = new ByteReader(stream)
  while (!(await reader.hasEnded())) {
    const head = await reader.read(5)
    const length = head.readUInt32BE(1)
    if (length > FRAME_BYTES_MAX) throw new Error('a frame is too long')
    // The body is a copy of the pieces in which it has arrived.
    countGarbage(2 * length)
    yield { kind: head.readUInt8(0), body: await reader.read(length) }
  }
}

/** Parses the JSON body of a frame into its fields; returns none if the body is garbled. */
export function fieldsIn({ body }: ExecFrame): Readonly<Record<string, unknown>> {
  return fieldsOf(parseJson(body.toString()))
}

/** Sends bytes or JSON as one frame. Like `write`, it resolves when the stream has taken them or has closed, and never rejects. */
export function send(to: Writable, kind: number, content: object = Buffer.alloc(0)): Promise<void> {
  const body = Buffer.isBuffer(content) ? content : Buffer.from(JSON.stringify(content))
  const head = frameHead(kind, body.length)
  if (body.length < COPIED_BYTES_MAX) return write(to, Buffer.concat([head, body]))
  void write(to, head)
  return write(to, body)
}

/** Sends a heartbeat frame on a stream every two seconds, unless other data are waiting to be sent. The caller must clear the returned interval. */
export function sendHeartbeats(to: Writable): NodeJS.Timeout {
  return setInterval(() => to.writableLength === 0 && send(to, KINDS.heartbeat), HEARTBEAT_MS)
}

/** Sends bytes to a stream in as many `data` frames as the size limit requires. */
export async function sendBytes(to: Writable, bytes: Buffer): Promise<void> {
  for (let at = 0; at < bytes.length; at += FRAME_BYTES_MAX)
    await send(to, KINDS.data, bytes.subarray(at, at + FRAME_BYTES_MAX))
}

/** Forwards what a socket receives as `data` frames, then sends an `end` frame. The socket stays writable. @throws what the socket throws */
export async function sendStream(from: Readable, to: Writable): Promise<void> {
  for await (const chunk of from.iterator({ destroyOnReturn: false })) await send(to, KINDS.data, chunk)
  await send(to, KINDS.end)
}

/** Resolves when a stream has taken the bytes or has closed. It never rejects: whoever reads the connection notices its end. */
export function write(to: Writable, bytes: Buffer): Promise<void> {
  return new Promise((resolve) => {
    if (!to.writable) return resolve()
    const done = (): void => {
      to.off('close', done)
      resolve()
    }
    to.once('close', done).write(bytes, done)
  })
}
