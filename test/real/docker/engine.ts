import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import {
  closeSync,
  createReadStream,
  mkdtempSync,
  openSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { promisify } from 'node:util'
import { dockerClient } from '../../../discovery/health/probes/docker-client.ts'
import { until } from '../../until.ts'
import { writeImage } from './image.ts'

/** Name of the image of all containers of the tests. */
const IMAGE = 'localhost/bb:1'
/** Longest time of a request. */
const REQUEST_MS = 60_000

/** Whether Docker keeps images in containerd, as a new Docker 29 does. Docker 20.10 has only the classic store. */
export const HAS_CONTAINERD_STORE = process.env.TEST_IMAGE_STORE === 'containerd'

/** How a container of a test is to be. */
interface RunOptions {
  readonly labels?: Readonly<Record<string, string>>
  /** `80/tcp` → `ADDRESS:PORT`, or `:PORT` for every address. */
  readonly publish?: Readonly<Record<string, string>>
  readonly expose?: readonly string[]
  /** Healthy while this file exists in it. */
  readonly healthyWhile?: string
  readonly network?: string
  readonly command?: readonly string[]
  readonly stopSignal?: string
  readonly stopTimeoutSeconds?: number
  readonly restartPolicy?: string
}

/** A container engine for one test, in a temporary folder. It can be stopped and started again with the same data. */
export class RealEngine {
  readonly folder: string
  readonly socket: string
  readonly product: 'docker' | 'podman'
  readonly #logFile: string
  readonly #flags: readonly string[]
  readonly #launcher: readonly string[]
  #child: ChildProcess | null = null

  /** @param flags of dockerd; by default it needs no iptables, and containers keep running while it is stopped */
  constructor(
    product: 'docker' | 'podman',
    flags: readonly string[] = ['--iptables=false', '--live-restore'],
    launcher: readonly string[] = [],
  ) {
    this.#launcher = launcher
    this.product = product
    this.#flags = flags
    // The path of a socket is short.
    this.folder = mkdtempSync(join(tmpdir(), 'cst-engine-'))
    this.socket = join(this.folder, 'e.sock')
    this.#logFile = join(this.folder, 'log')
  }

  /** Returns the variables with which an agent runs projects on this engine. */
  projectsEnv(dataDir = join(this.folder, 'projects')): Record<string, string> {
    return {
      CONSTELLATION_PROVIDERS_DOCKER: 'true',
      CONSTELLATION_PROVIDERS_DOCKER_SOCKET: this.socket,
      CONSTELLATION_PROVIDERS_DOCKER_PROJECTS: 'true',
      CONSTELLATION_PROJECTS_DATA_DIR: dataDir,
    }
  }

  /** @throws Error with the end of the engine's log if it does not start */
  async start(): Promise<void> {
    const [program, args, env] = this.product === 'docker' ? this.#dockerd() : this.#podman()
    const log = openSync(this.#logFile, 'a')
    // A file that runs out of time ends without its teardowns, and its engine would burden all later tests.
    const words = ['--pdeathsig', 'TERM', ...this.#launcher, program, ...args]
    const child = spawn('setpriv', words, { stdio: ['ignore', log, log], env: { ...process.env, ...env } })
    closeSync(log)
    this.#child = child
    let ended = false
    child.once('exit', () => {
      ended = true
    })
    child.once('error', () => {
      ended = true
    })
    await until(async () => ended || String(await this.ask('GET /_ping')) === 'OK', {
      within: 30_000,
      why: () => [`${this.product} answers`, this.#logTail()],
    })
    if (ended) throw new Error(`${this.product} ended: ${this.#logTail()}`)
  }

  /** Ends the engine and waits; its containers run on if it was told so. */
  async end(): Promise<void> {
    const child = this.#child
    this.#child = null
    if (child === null || child.exitCode !== null) return
    const exited = once(child, 'exit')
    child.kill('SIGTERM')
    const kill = setTimeout(() => child.kill('SIGKILL'), 15_000)
    await exited
    clearTimeout(kill)
  }

  /** Takes away containers, engine and files. */
  async close(): Promise<void> {
    if (this.#child !== null) {
      const all = (await this.ask('GET /containers/json?all=true').catch(() => [])) as { Id: string }[]
      for (const { Id } of all) await this.ask(`DELETE /containers/${Id}?force=true`).catch(() => {})
    }
    await this.end()
    unmountBelow(this.folder)
    rmSync(this.folder, { recursive: true, force: true, maxRetries: 5 })
  }

  /** Sends a request, such as `POST /containers/web/stop?t=1`, and answers what it got. */
  async ask(request: string, body?: object): Promise<unknown> {
    const [method = '', path = ''] = request.split(' ')
    const { modem } = await dockerClient({ path: this.socket })
    // The path has its query already.
    const options = { _query: {}, _body: body ?? {} }
    const abortSignal = AbortSignal.timeout(REQUEST_MS)
    return promisify(modem.dial).call(modem, {
      method,
      path,
      options,
      allowEmpty: body !== undefined,
      abortSignal,
    })
  }

  /** The state of a container. */
  async stateOf(name: string): Promise<{ readonly StartedAt: string; readonly Running: boolean }> {
    const { State } = (await this.ask(`GET /containers/${name}/json`)) as {
      State: { StartedAt: string; Running: boolean }
    }
    return State
  }

  async load(): Promise<void> {
    const file = writeImage(this.folder)
    // Podman 4.3 names what comes in over its socket otherwise.
    if (this.product === 'podman') return this.podman('import', file, IMAGE)
    const [repo, tag] = IMAGE.split(':')
    const docker = await dockerClient({ path: this.socket })
    const said = await text(await docker.importImage(createReadStream(file), { repo, tag }))
    if (said.includes('"error"')) throw new Error(`no image: ${said}`)
  }

  /** Makes a container and starts it. */
  async run(name: string, options: RunOptions = {}): Promise<void> {
    await this.create(name, options)
    await this.ask(`POST /containers/${name}/start`)
  }

  /** Makes a container. */
  async create(name: string, options: RunOptions = {}): Promise<void> {
    const { publish = {}, healthyWhile } = options
    const exposed = [...Object.keys(publish), ...(options.expose ?? [])]
    await this.ask(`POST /containers/create?name=${name}`, {
      Image: IMAGE,
      Cmd: [...(options.command ?? ['/bin/httpd', '-f', '-p', '80', '-h', '/www'])],
      Labels: { ...options.labels },
      StopSignal: options.stopSignal,
      StopTimeout: options.stopTimeoutSeconds ?? 1,
      ExposedPorts: Object.fromEntries(exposed.map((port) => [port, {}])),
      HostConfig: {
        Ulimits: [
          { Name: 'nofile', Soft: 1024, Hard: 1024 },
          { Name: 'nproc', Soft: 1024, Hard: 1024 },
        ],
        RestartPolicy: { Name: options.restartPolicy ?? 'unless-stopped' },
        ...(options.network === undefined ? {} : { NetworkMode: options.network }),
        PortBindings: Object.fromEntries(
          Object.entries(publish).map(([port, at]) => {
            const colon = at.lastIndexOf(':')
            return [port, [{ HostIp: at.slice(0, colon), HostPort: at.slice(colon + 1) }]]
          }),
        ),
      },
      ...(healthyWhile === undefined
        ? {}
        : {
            Healthcheck: {
              Test: ['CMD', '/bin/test', '-f', healthyWhile],
              Interval: 500_000_000,
              Timeout: 5_000_000_000,
              Retries: 2,
              StartPeriod: 0,
            },
          }),
    })
  }

  /** Runs a program in a container and waits for its end. */
  async exec(name: string, ...command: string[]): Promise<void> {
    // Over its socket Podman keeps a process for five minutes for each.
    if (this.product === 'podman') return this.podman('exec', name, ...command)
    const exec = await this.ask(`POST /containers/${name}/exec`, { Cmd: command, AttachStdout: true })
    await this.ask(`POST /exec/${(exec as { Id: string }).Id}/start`, {})
  }

  #dockerd(): readonly [string, readonly string[], NodeJS.ProcessEnv] {
    const { folder, socket } = this
    const configuration = join(folder, 'daemon.json')
    const features = { 'containerd-snapshotter': HAS_CONTAINERD_STORE }
    writeFileSync(configuration, JSON.stringify({ features }))
    // Both drivers copy whole layers, so they work on every file system.
    const driver = HAS_CONTAINERD_STORE ? 'native' : 'vfs'
    const args = [
      ...[
        '--config-file',
        configuration,
        '--data-root',
        join(folder, 'data'),
        '--exec-root',
        join(folder, 'exec'),
      ],
      ...['--pidfile', join(folder, 'pid'), '--host', `unix://${socket}`],
      ...['--ip6tables=false', `--storage-driver=${driver}`, '--bip=172.30.0.1/24'],
      ...this.#flags,
    ]
    return ['dockerd', args, {}]
  }

  /** Runs a command of Podman on what is in this engine. */
  podman(...command: string[]): void {
    spawnSync('podman', [...this.#podmanArgs(), ...command], {
      env: { ...process.env, ...this.#podmanEnv() },
    })
  }

  #podmanArgs(): readonly string[] {
    const { folder } = this
    return [
      ...['--root', join(folder, 'data'), '--runroot', join(folder, 'run')],
      ...['--storage-driver', 'vfs', '--runtime', '/usr/sbin/runc', '--cgroup-manager', 'cgroupfs'],
      ...['--events-backend', 'file', '--tmpdir', join(folder, 'tmp')],
    ]
  }

  #podmanEnv(): NodeJS.ProcessEnv {
    return { CONTAINERS_CONF: join(this.folder, 'containers.conf'), DISABLE_HC_SYSTEMD: 'true' }
  }

  #podman(): readonly [string, readonly string[], NodeJS.ProcessEnv] {
    const { folder, socket } = this
    const configuration = join(folder, 'containers.conf')
    writeFileSync(
      configuration,
      `[engine]\nruntime = "runc"\ncgroup_manager = "cgroupfs"\nevents_logger = "file"\n`,
    )
    const args = [...this.#podmanArgs(), 'system', 'service', '--time=0', `unix://${socket}`]
    return ['podman', args, this.#podmanEnv()]
  }

  #logTail(): string {
    return readFileSync(this.#logFile, 'utf8').split('\n').slice(-12).join('\n')
  }
}

/** What an engine leaves mounted when it ends while its containers may run on. */
export function unmountBelow(folder: string): void {
  const mounts = readFileSync('/proc/self/mounts', 'utf8')
    .split('\n')
    .map((line) => line.split(' ')[1] ?? '')
    .filter((path) => path.startsWith(`${folder}/`))
  for (const path of mounts.toReversed()) spawnSync('umount', ['--lazy', path])
}
