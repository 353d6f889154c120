import type { Duplex, Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { promisify } from 'node:util'
import type Docker from 'dockerode'
import { DockerEngine } from '../../../../providers/docker/engine/docker-engine.ts'
import { execIn, type Invocation } from '../../../../providers/docker/engine/process.ts'
import { copyOutput } from '../../../../providers/docker/engine/process-output.ts'
import { refusalIn } from '../../../../providers/docker/engine/refusals.ts'
import type { RegistryLogin } from '../../../../providers/projects/model/version.ts'
import { until } from '../../../until.ts'
import { commandOf, type Script } from './scripts.ts'

export const IMAGE = 'localhost/bb:1'
export const NEVER = new AbortController().signal
/** The parts of the engine's messages that the product or its users go by. */
const PHRASES = new RegExp(
  [
    ...[
      'source path does not exist',
      'not a directory',
      'no such file',
      'executable file not found',
      'read-only',
    ],
    ...['already allocated', 'already in use', 'in use', 'already exists', 'overlaps', 'active endpoints'],
    ...['No such container', 'No such image', 'manifest unknown', 'invalid option', 'not running', 'paused'],
  ].join('|'),
)
/** Some machines allow no container the engine's default limits. */
const ULIMITS = ['nofile', 'nproc'].map((Name) => ({ Name, Soft: 1024, Hard: 1024 }))

/** What differs between the real engine and that of the world. */
export interface Setting {
  readonly socket: string
  /** An empty folder of the engine's host. */
  readonly folder: string
  /** An address of that host that is not loopback. */
  readonly address: string
  /** A repository of a registry, and its login. */
  readonly repository: string
  readonly login: RegistryLogin | null
  /** Moves the tag `1` of the repository to an image whose layer differs by this word. The engine does not have it afterwards. */
  publish(word: string): Promise<unknown>
  /** Ends the daemon with this signal, and starts the next with or without `live-restore`. */
  restart(signal: 'SIGTERM' | 'SIGKILL', isLive: boolean): Promise<unknown>
}

/** An engine that is compared with the other, through the product's client. */
export class Subject {
  readonly setting: Setting
  readonly engine: DockerEngine

  constructor(setting: Setting) {
    this.setting = setting
    this.engine = new DockerEngine({ address: { kind: 'unix', path: setting.socket }, timeoutMs: 60_000 })
  }

  /** Sends a request such as `POST /containers/web/stop?t=1`. @throws DockerError */
  ask<Answer>(request: string, body: object = {}, isStream = false): Promise<Answer> {
    const [method, path] = request.split(' ')
    const call = { method, path, isStream, options: { _query: {}, _body: body } }
    return this.engine.use(NEVER, ({ modem }) => promisify(modem.dial).call(modem, call)) as Promise<Answer>
  }

  /** The same, and says only how it went. */
  try(request: string, body?: object): Promise<string> {
    return verdictOf(this.ask(request, body))
  }

  create(name: string, script: Script, more: Docker.ContainerCreateOptions = {}): Promise<unknown> {
    const HostConfig = { Ulimits: ULIMITS, NetworkMode: 'none', ...more.HostConfig }
    const definition = { Image: IMAGE, Cmd: commandOf(script), StopTimeout: 1, ...more, HostConfig }
    return this.ask(`POST /containers/create?name=${name}`, definition)
  }

  async run(name: string, script: Script, more?: Docker.ContainerCreateOptions): Promise<void> {
    await this.create(name, script, more)
    await this.ask(`POST /containers/${name}/start`)
  }

  inspect(name: string): Promise<Docker.ContainerInspectInfo> {
    return this.ask(`GET /containers/${name}/json`)
  }

  /** Such as `exited 137`. */
  async stateOf(name: string): Promise<string> {
    const { Status, ExitCode } = (await this.inspect(name)).State
    return `${Status} ${ExitCode}`
  }

  /** Waits until a container with the script `polite` handles its signal. */
  async ready(name: string): Promise<void> {
    await until(async () => String(await this.ask(`GET /containers/${name}/logs?stdout=1`)).includes('ready'))
  }

  /** Runs a script in a container, and returns its exit code and its standard output. */
  async exec(name: string, script: Script, more: Partial<Invocation> = {}, input = ''): Promise<string> {
    const { socket, exitCode } = await execIn(
      this.engine,
      name,
      { command: commandOf(script), ...more },
      NEVER,
    )
    const { stdout } = await outputOf(socket.end(input))
    return `${await exitCode()} ${stdout}`
  }

  /** The names of the containers that a list has. */
  async list(filters: object, all = true): Promise<string[]> {
    const query = `all=${all}&filters=${encodeURIComponent(JSON.stringify(filters))}`
    return (await this.ask<Docker.ContainerInfo[]>(`GET /containers/json?${query}`)).flatMap(
      ({ Names }) => Names,
    )
  }

  /** The actions of the past events that match. */
  async events(filters: object): Promise<string[]> {
    const query = `since=1&until=${Date.now() / 1000 + 0.3}&filters=${encodeURIComponent(JSON.stringify(filters))}`
    const lines = (await text(await this.ask<NodeJS.ReadableStream>(`GET /events?${query}`, {}, true))).split(
      '\n',
    )
    return lines.filter(Boolean).map((line) => {
      const { Action, Actor } = JSON.parse(line)
      return `${Action} ${Actor.Attributes.signal ?? Actor.Attributes.exitCode ?? ''}`.trim()
    })
  }
}

/** Says `ok`, or the status of a refusal with the phrase in it that matters. */
export async function verdictOf(call: Promise<unknown>): Promise<string> {
  try {
    await call
    return 'ok'
  } catch (error) {
    const refusal = refusalIn(error)
    if (refusal === null) throw error
    return `${refusal.status} ${PHRASES.exec(refusal.message)?.[0] ?? ''}`.trim()
  }
}

/** Reads the two streams of a process from the engine's format. */
export async function outputOf(socket: Readable): Promise<{ stdout: string; stderr: string }> {
  const output = { stdout: '', stderr: '' }
  await copyOutput(
    { socket: socket as Duplex, isRunning: async () => false },
    false,
    async (stream, bytes) => {
      output[stream] += bytes
    },
  )
  return output
}
