import { EventEmitter, once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import type Dockerode from 'dockerode'
import { DockerEngine } from '../../providers/docker/engine/docker-engine.ts'
import { until } from '../until.ts'
import type { Host } from './kernel/host.ts'
import { currentProcess, type Process } from './kernel/process.ts'
import { installConstellation } from './programs/constellation.ts'
import type { Container } from './programs/docker/container.ts'
import { SOCKET } from './programs/docker/daemon.ts'
import { type Docker, installDocker } from './programs/docker/docker.ts'
import { Systemd } from './programs/systemd.ts'

/** The definition of a container that does nothing and ignores signals. */
export const IDLE = { Image: 'idle:1', Cmd: ['idle'] }
const EXECUTABLE = '/usr/bin/constellation'
/** An event reaches the clients of the engine within this time, and they have inspected its container. */
const HEARD_MS = 10

/** The fake of Docker on the host of a unit test, which has the product's helpers but runs no agent. */
export class LocalEngine {
  readonly host: Host
  readonly docker: Docker
  /** The product's client. */
  readonly engine: DockerEngine
  /** The requests so far, such as `GET /containers/web/json`. A container's name stands for its id. */
  readonly calls: string[] = []
  /** The events of containers so far, such as `start web`. */
  readonly events: string[] = []
  /** How the program `check` ends, and what it prints. */
  check = { code: 0, out: '' }
  readonly #actions = new EventEmitter()

  private constructor(host: Host, socket: string) {
    const systemd = new Systemd(host)
    // The host has booted without it.
    host.atBoot.at(-1)?.()
    installConstellation(host, systemd)
    this.host = host
    this.engine = new DockerEngine({ address: { kind: 'unix', path: socket } })
    this.docker = installDocker(host, systemd)
    const idle = (): Promise<never> => new Promise(() => {})
    const check = async (_: unknown, { stdout }: Process): Promise<number> => {
      stdout.write(this.check.out)
      return this.check.code
    }
    this.docker.addImage(IDLE.Image, { programs: { '/bin/idle': idle, '/bin/check': check } })
    const nameOf = (id: string): string => this.docker.containers().find((each) => each.id === id)?.name ?? id
    this.docker.before(/^/, (line) => this.calls.push(line.replace(/\w{64}/, nameOf)))
    this.docker.onEvent(({ Type, Action, Actor }) => {
      if (Type !== 'container' || Action.startsWith('exec_')) return
      this.events.push(`${Action} ${Actor.Attributes.name}`)
      this.#actions.emit(Action)
    })
  }

  /** Installs and starts the engine on the host of the caller. */
  static start(): Promise<LocalEngine> {
    return LocalEngine.#start(callersHost(), SOCKET)
  }

  /** Does so on a new host, for a test with several engines. That host and the caller have the same folder `/srv/NAME`. */
  static startOn(name: string): Promise<LocalEngine> {
    const own = callersHost()
    const host = own.world.addHost(name)
    host.boot()
    own.writeFile(EXECUTABLE, '')
    for (const [there, here] of Object.entries({
      [`/srv/${name}`]: `/srv/${name}`,
      '/run': `/run/${name}`,
    })) {
      own.makeFolder(here)
      own.mount(here, host.makeFolder(there))
    }
    return LocalEngine.#start(host, `/run/${name}/docker.sock`)
  }

  static async #start(host: Host, socket: string): Promise<LocalEngine> {
    const local = new LocalEngine(host, socket)
    await until(() => local.docker.ask('GET /_ping'))
    local.calls.length = 0
    return local
  }

  /** Starts an `IDLE` container. */
  run(name: string, definition: Dockerode.ContainerCreateOptions = {}): Promise<Container> {
    return this.docker.run(name, { ...IDLE, ...definition })
  }

  /** Ends the process of a container, and waits until the clients of the engine know. */
  async end(name: string, code = 0): Promise<void> {
    this.docker.container(name).process?.end({ code, signal: null })
    await this.next('die')
  }

  /** Waits until the clients of the engine have heard the next event with this action. */
  async next(action: string): Promise<void> {
    await once(this.#actions, action)
    await sleep(HEARD_MS)
  }
}

function callersHost(): Host {
  // Helper containers mount the executable of the process that asks for them.
  return Object.assign(currentProcess() as Process, { argv: [EXECUTABLE] }).host
}

/** The part of a definition that runs `check` each second. One failure makes the container unhealthy. */
export const CHECKED = { Healthcheck: { Test: ['CMD', 'check'], Interval: 1e9, Retries: 1 } }
