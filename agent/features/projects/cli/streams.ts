import { PassThrough, type Writable } from 'node:stream'
import { type ApiClient, readAll } from '../../../cli/api-client.ts'
import { CliError } from '../../../cli/errors.ts'
import {
  type ExecFrame,
  FRAME_BYTES_MAX,
  fieldsIn,
  framesOf,
  KINDS,
  SILENT_MS_MAX,
  send,
} from '../exec/frames.ts'
import { unlessSilent } from '../logs/lines.ts'
import { hostRefusalOf } from './calls.ts'

/** The streams of an order that a host has accepted. */
export interface Connection {
  readonly node: string
  /** The fields of the frame `accepted`. */
  readonly accepted: Readonly<Record<string, unknown>>
  readonly outgoing: Writable
  readonly frames: AsyncIterable<ExecFrame>
}

export const BROKEN =
  'a connection broke off: the agent has stopped, the network has failed, or the token has ended'

/** Sends an order through the agent, lets `use` have its streams, and closes them. @throws CliError; what `use` throws */
export async function withStreams<T>(
  api: ApiClient,
  { path, asked, timeoutMs }: { readonly path: string; readonly asked: object; readonly timeoutMs: number },
  stopping: AbortSignal,
  use: (connection: Connection) => Promise<T>,
): Promise<T> {
  const outgoing = new PassThrough()
  const ending = new AbortController()
  const signal = AbortSignal.any([stopping, ending.signal])
  void send(outgoing, KINDS.request, asked)
  try {
    const { status, body } = await api.stream(path, {
      method: 'POST',
      body: { chunks: outgoing },
      timeoutMs,
      signal,
    })
    if (status !== 200) throw hostRefusalOf(api, { status, body: await readAll(body, FRAME_BYTES_MAX) })
    body.socket.setNoDelay()
    const frames = framesOf(unlessSilent(body, 2 * SILENT_MS_MAX))
    const first = (await frames.next().catch(() => null))?.value
    if (first === undefined) throw new CliError('CLI_FAILED', BROKEN)
    const accepted = fieldsIn(first)
    return await use({ node: String(accepted.node), accepted, outgoing, frames })
  } finally {
    ending.abort()
    outgoing.destroy()
  }
}
