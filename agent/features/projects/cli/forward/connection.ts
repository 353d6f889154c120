import type { Socket } from 'node:net'
import { PassThrough, type Writable } from 'node:stream'
import { type ApiClient, readAll } from '../../../../cli/api-client.ts'
import { CliError } from '../../../../cli/errors.ts'
import {
  type ExecFrame,
  FRAME_BYTES_MAX,
  fieldsIn,
  framesOf,
  KINDS,
  SILENT_MS_MAX,
  send,
  sendStream,
  write,
} from '../../exec/frames.ts'
import { unlessSilent } from '../../logs/lines.ts'
import { hostRefusalOf, pathOf } from '../calls.ts'

/** Where connections go. */
export interface ForwardTarget {
  readonly project: string
  readonly service: string
  readonly port: number
  readonly node?: string | undefined
}

/** A connection that a container has accepted. */
export interface Connection {
  /** The host of the container. */
  readonly node: string
  readonly outgoing: Writable
  readonly frames: AsyncIterable<ExecFrame>
}

const BROKEN = 'a connection broke off: the agent has stopped, the network has failed, or the token has ended'

/** Opens one connection through the agent, lets `use` have it, and closes it. @throws CliError; what `use` throws */
export async function withConnection<T>(
  api: ApiClient,
  { project, ...asked }: ForwardTarget,
  stopping: AbortSignal,
  use: (connection: Connection) => Promise<T>,
): Promise<T> {
  const outgoing = new PassThrough()
  const ending = new AbortController()
  const signal = AbortSignal.any([stopping, ending.signal])
  void send(outgoing, KINDS.request, asked)
  try {
    const { status, body } = await api.stream(pathOf(project, 'forward'), {
      method: 'POST',
      body: { chunks: outgoing },
      timeoutMs: SILENT_MS_MAX,
      signal,
    })
    if (status !== 200) throw hostRefusalOf(api, { status, body: await readAll(body, FRAME_BYTES_MAX) })
    body.socket.setNoDelay()
    const frames = framesOf(unlessSilent(body, 2 * SILENT_MS_MAX))
    const accepted = (await frames.next().catch(() => null))?.value
    if (accepted === undefined) throw new CliError('CLI_FAILED', BROKEN)
    return await use({ node: String(fieldsIn(accepted).node), outgoing, frames })
  } finally {
    ending.abort()
    outgoing.destroy()
  }
}

/** Copies bytes both ways at the pace of each reader, until both sides have ended. @throws CliError if the connection breaks */
export async function carry(socket: Socket, { node, outgoing, frames }: Connection): Promise<void> {
  // The owner of the socket hears of its errors.
  sendStream(socket, outgoing).catch(() => {})
  try {
    for await (const frame of frames) {
      if (frame.kind === KINDS.data) await write(socket, frame.body)
      else if (frame.kind === KINDS.end) socket.end()
      else if (frame.kind === KINDS.result) return
      else if (frame.kind === KINDS.error)
        throw new CliError('CLI_FAILED', `${node}: ${fieldsIn(frame).message}`)
    }
  } catch (error) {
    if (error instanceof CliError) throw error
  }
  throw new CliError('CLI_FAILED', BROKEN)
}
