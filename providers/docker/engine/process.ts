import type { Duplex } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import type Docker from 'dockerode'
import { fieldsOf, parseJson } from '../../../runtime/json.ts'
import { DockerError } from '../errors.ts'
import type { DockerEngine } from './docker-engine.ts'

/** The size of a terminal, in characters. */
export interface TerminalSize {
  readonly rows: number
  readonly columns: number
}

/** A command for a container. Its words and variables may be secrets. */
export interface Invocation {
  readonly command: readonly string[]
  /** Each is `NAME=VALUE`. */
  readonly env?: readonly string[]
  readonly user?: string
  readonly workdir?: string
  /** Replaces that of a new container; the empty text removes it. */
  readonly entrypoint?: string
  readonly terminal?: TerminalSize
}

/** A process in a container, with its standard streams. Its methods throw DockerError. */
export interface ContainerProcess {
  /** Takes its input, and gives its output in the engine's format. The caller destroys it. */
  readonly socket: Duplex
  resize(size: TerminalSize): Promise<unknown>
  isRunning(): Promise<boolean>
  /** Waits for its end. */
  exitCode(): Promise<number>
}

type Engine = Pick<DockerEngine, 'use'>

export const ATTACHED = { AttachStdin: true, AttachStdout: true, AttachStderr: true } as const
/** Detaching cannot be turned off, and its default keys would take Ctrl-P from a shell. Nobody types these. */
const DETACH_KEYS = 'ctrl-^,ctrl-],ctrl-^,ctrl-],ctrl-^'
const LOOK_MS = 100

/** Starts a command in a running container. @throws DockerError */
export async function execIn(
  engine: Engine,
  id: string,
  { command, env = [], user = '', workdir = '', terminal }: Invocation,
  signal: AbortSignal,
): Promise<ContainerProcess> {
  const screen = { Tty: terminal !== undefined, ...consoleSize(terminal) }
  const what = { Cmd: [...command], Env: [...env], User: user, WorkingDir: workdir, DetachKeys: DETACH_KEYS }
  const exec = await engine.use(signal, (client, abortSignal) =>
    client.getContainer(id).exec({ ...ATTACHED, ...screen, ...what, abortSignal }),
  )
  const inspect = (): Promise<Docker.ExecInspectInfo> =>
    engine.use(signal, (_, abortSignal) => exec.inspect({ abortSignal }))
  return {
    socket: await hijack(engine, `/exec/${exec.id}/start`, screen, signal),
    resize: (size) => resize(engine, `/exec/${exec.id}`, size, signal),
    isRunning: async () => (await inspect()).Running,
    async exitCode() {
      for (; ; await sleep(LOOK_MS, null, { signal })) {
        const { Running, ExitCode } = await inspect()
        if (!Running && ExitCode !== null) return ExitCode
      }
    },
  }
}

/** Attaches to a container that has not started yet, so that neither output nor the exit code is missed. @throws DockerError */
export async function attachTo(engine: Engine, id: string, signal: AbortSignal): Promise<ContainerProcess> {
  const path = `/containers/${id}`
  // The engine sends the head of this answer as soon as it waits, and the body at the end.
  const end = await engine.use(
    signal,
    (client, abortSignal) =>
      post(client, { path: `${path}/wait?condition=next-exit`, isStream: true, abortSignal }),
    Number.POSITIVE_INFINITY,
  )
  const ended: Promise<Buffer[]> = end.toArray().catch(() => [])
  const query = `stream=1&stdin=1&stdout=1&stderr=1&detachKeys=${encodeURIComponent(DETACH_KEYS)}`
  return {
    socket: await hijack(engine, `${path}/attach?${query}`, {}, signal),
    resize: (size) => resize(engine, path, size, signal),
    isRunning: () =>
      engine.use(
        signal,
        async (client, abortSignal) => (await client.getContainer(id).inspect({ abortSignal })).State.Running,
      ),
    async exitCode() {
      const { StatusCode } = fieldsOf(parseJson((await ended).join('')))
      if (typeof StatusCode === 'number' && StatusCode >= 0) return StatusCode
      throw new DockerError('DKR_STREAM_ENDED', 'the engine has not told the exit code')
    },
  }
}

/** Gives a terminal its first size. Docker 20.10 ignores it, and needs a resize after the start. */
export function consoleSize(terminal: TerminalSize | undefined): { ConsoleSize?: [number, number] } {
  return terminal === undefined ? {} : { ConsoleSize: [terminal.rows, terminal.columns] }
}

function resize(
  engine: Engine,
  path: string,
  { rows, columns }: TerminalSize,
  signal: AbortSignal,
): Promise<unknown> {
  return engine.use(signal, (client, abortSignal) =>
    post(client, { path: `${path}/resize?h=${rows}&w=${columns}`, abortSignal }),
  )
}

function hijack(engine: Engine, path: string, body: object, signal: AbortSignal): Promise<Duplex> {
  return engine.use(signal, (client, abortSignal) => post(client, { path, hijack: true, abortSignal }, body))
}

/** Sends a request as it is given. dockerode would repeat the query as a body, which an attached process reads as input. */
function post(
  { modem }: Docker,
  call: { path: string; abortSignal: AbortSignal; hijack?: boolean; isStream?: boolean },
  body: object = {},
): Promise<Duplex> {
  const content = Object.keys(body).length === 0 && { file: Buffer.alloc(0) }
  const request = { ...call, ...content, method: 'POST', options: { _query: {}, _body: body } }
  return promisify(modem.dial).call(modem, request) as Promise<Duplex>
}
