import type { Socket } from 'node:net'
import type { ApiClient } from '../../../../cli/api-client.ts'
import { CliError } from '../../../../cli/errors.ts'
import { fieldsIn, KINDS, SILENT_MS_MAX, sendStream, write } from '../../exec/frames.ts'
import { pathOf } from '../calls.ts'
import { BROKEN, type Connection, withStreams } from '../streams.ts'

/** Where connections go. */
export interface ForwardTarget {
  readonly project: string
  readonly service: string
  readonly port: number
  readonly node?: string | undefined
}

/** Opens one connection through the agent, lets `use` have it, and closes it. @throws CliError; what `use` throws */
export function withConnection<T>(
  api: ApiClient,
  { project, ...asked }: ForwardTarget,
  stopping: AbortSignal,
  use: (connection: Connection) => Promise<T>,
): Promise<T> {
  return withStreams(
    api,
    { path: pathOf(project, 'forward'), asked, timeoutMs: SILENT_MS_MAX },
    stopping,
    use,
  )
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
