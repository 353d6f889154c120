import { type Duplex, PassThrough } from 'node:stream'
import { finished } from 'node:stream/promises'
import { Check } from 'typebox/value'
import type { ContainerProcess, TerminalSize } from '../../../../providers/docker/engine/process.ts'
import { copyOutput } from '../../../../providers/docker/engine/process-output.ts'
import type { FilesClient, HostFilesRequest } from '../../../../providers/projects/files/request.ts'
import { ProjectError, refused } from '../../../../providers/projects/model/errors.ts'
import type { Copy } from '../../../../providers/projects/runner/copy.ts'
import { messageOf } from '../../../../runtime/errors.ts'
import { countGarbage } from '../../../../runtime/garbage.ts'
import { packTar } from '../../../../runtime/tar.ts'
import {
  type ExecFrame,
  fieldsIn,
  framesOf,
  KINDS,
  SILENT_MS_MAX,
  send,
  sendBytes,
  sendHeartbeats,
  sendStream,
  write,
} from './frames.ts'
import { ExecRequest, Size } from './requests.ts'

const ENTRIES_PER_FRAME = 500
/** Finds the replica of a project on this host. @throws ProjectError if it can take no command now */
export type CopyOf = (
  project: string,
  verb: ExecRequest['verb'],
) => Pick<Copy, 'execute' | 'restart' | 'connect'>

/** Lists, reads or writes the files of a project, which this host need not run. @throws as `serveFiles` */
export type FilesServer = (project: string, request: HostFilesRequest, client: FilesClient) => Promise<void>

/** What takes the input of a client: a process, or a connection to a port. */
type Receiver = Pick<ContainerProcess, 'socket'> & Partial<Pick<ContainerProcess, 'resize'>>

/**
 * Carries out the command, such as `exec`, that arrives on a connection, and resolves when all is cleaned up. It never rejects. The
 * other end closes the connection: closing it here while input is on its way would reset it, and lose the end of the output.
 */
export async function serve(socket: Duplex, copyOf: CopyOf, files: FilesServer): Promise<void> {
  const gone = new AbortController()
  const late = setTimeout(() => socket.destroy(), SILENT_MS_MAX)
  // Heartbeats detect a client that has gone: while the process reads no input, only a failing write shows that.
  const beating = sendHeartbeats(socket)
  socket
    .on('error', () => {})
    .once('close', () => {
      clearInterval(beating)
      gone.abort()
    })
  const started = Promise.withResolvers<Receiver | null>()
  const frames = framesOf(socket)
  const first = await frames.next().catch(() => null)
  clearTimeout(late)
  void feed(frames, started.promise)
    .catch(() => {})
    .then(() => socket.destroy())
  try {
    const request: unknown = first?.value && fieldsIn(first.value)
    if (!Check(ExecRequest, request)) throw refused('its agent does not understand the request; upgrade it')
    if (request.verb === 'files') {
      const client = filesClientOf(socket, gone.signal, (input) => started.resolve({ socket: input }))
      await files(request.project, request.asked, client)
      return await send(socket, KINDS.result, {})
    }
    const copy = copyOf(request.project, request.verb)
    if (request.verb === 'restart')
      return await send(socket, KINDS.result, { services: await copy.restart(request.asked.service) })
    if (request.verb === 'forward') {
      const target = await copy.connect(request.asked, gone.signal)
      await send(socket, KINDS.accepted)
      started.resolve({ socket: target })
      await sendStream(target, socket)
      await finished(target)
      return await send(socket, KINDS.result, {})
    }
    const { terminal } = request.asked
    const exitCode = await copy.execute(request.verb, request.asked, {
      signal: gone.signal,
      accept: () => send(socket, KINDS.accepted),
      async attend(process) {
        if (terminal !== undefined) await resize(process, terminal)
        started.resolve(process)
        await copyOutput(process, terminal !== undefined, (stream, bytes) =>
          send(socket, stream === 'stdout' ? KINDS.data : KINDS.stderr, bytes),
        )
        return process.exitCode()
      },
    })
    await send(socket, KINDS.result, { exitCode })
  } catch (error) {
    const code = error instanceof ProjectError ? error.code : 'PRJ_FAILED'
    await send(socket, KINDS.error, { code, message: messageOf(error) })
  } finally {
    started.resolve(null)
  }
}

/** Passes the client's input and terminal resizes to the process in the container, no faster than the process reads. */
async function feed(frames: AsyncIterable<ExecFrame>, started: Promise<Receiver | null>): Promise<void> {
  for await (const frame of frames) {
    const process = await started
    if (process === null) continue
    if (frame.kind === KINDS.data) await write(process.socket, frame.body)
    else if (frame.kind === KINDS.end) process.socket.end()
    else if (frame.kind === KINDS.resize) {
      const size: unknown = fieldsIn(frame)
      if (Check(Size, size)) await resize(process, size)
    }
  }
}

/** Resizes the terminal of a process. Errors are ignored, because Docker refuses that once the process has ended. */
async function resize(process: Receiver, size: TerminalSize): Promise<void> {
  await process.resize?.(size).catch(() => {})
}

/**
 * Wraps a connection as the client of a file request. Listings and archives go to it as `data` frames, and warnings as `stderr` frames.
 * @param onAccepted receives the stream into which the client's `data` are to be written
 */
function filesClientOf(
  socket: Duplex,
  signal: AbortSignal,
  onAccepted: (input: Duplex) => void,
): FilesClient {
  const input = new PassThrough({ signal }).on('error', () => {})
  return {
    signal,
    input,
    async accept() {
      await send(socket, KINDS.accepted)
      onAccepted(input)
    },
    warn: (text) => void send(socket, KINDS.stderr, Buffer.from(text)),
    async list(entries) {
      for (let at = 0; at < entries.length; at += ENTRIES_PER_FRAME)
        await send(socket, KINDS.data, { entries: entries.slice(at, at + ENTRIES_PER_FRAME) })
    },
    async send(members) {
      for await (const bytes of packTar(members)) {
        signal.throwIfAborted()
        countGarbage(bytes.length)
        await sendBytes(socket, bytes)
      }
    },
  }
}
