import { promisify } from 'node:util'
import type Dockerode from 'dockerode'
import { dockerClient } from '../../../../discovery/health/probes/docker-client.ts'
import type { Host } from '../../kernel/host.ts'
import type { Systemd, Unit } from '../systemd.ts'
import type { Container } from './container.ts'
import { runDaemon, SOCKET } from './daemon.ts'
import { Engine, type EngineEvent } from './engine.ts'
import { build, type Image } from './image.ts'
import { Refusal } from './requests.ts'
import { lookAt } from './trees.ts'
import { volumeFolder } from './volumes.ts'

const INSTALLED = new WeakMap<Host, Docker>()

/** Installs the engine on a host, and enables and starts its unit. */
export function installDocker(host: Host, systemd: Systemd): Docker {
  return INSTALLED.getOrInsertComputed(host, () => new Docker(host, systemd))
}

/** The engine of a host. @throws Error if it has none */
export function dockerOf(host: Host): Docker {
  const docker = INSTALLED.get(host)
  if (docker === undefined) throw new Error(`${host.name} has no Docker`)
  return docker
}

/** The Docker engine of a host, as a scene uses it, looks at it and breaks it. */
export class Docker {
  readonly host: Host
  readonly unit: Unit
  readonly #engine: Engine
  readonly #hooks = new Set<(line: string) => unknown>()

  constructor(host: Host, systemd: Systemd) {
    this.host = host
    this.#engine = new Engine(host)
    const admit = async (line: string): Promise<void> => {
      for (const hook of [...this.#hooks]) await hook(line)
    }
    if (lookAt(host.files, '/var/run') === undefined)
      host.files.create('/var/run', 'link', 0o777, 'symlink').target = '/run'
    host.install('/usr/sbin/dockerd', (_, process) => runDaemon(this.#engine, process, admit))
    this.unit = systemd.add('docker', { argv: ['/usr/sbin/dockerd'], stopMs: 90_000 })
    this.unit.isEnabled = true
    if (host.isOn) this.unit.launch()
  }

  /** Sends a request such as `POST /containers/web/stop?t=1` as root, and returns the answer. @throws DockerRefusal */
  ask<Answer = unknown>(request: string, body: object = {}): Promise<Answer> {
    const [method, path] = request.split(' ')
    return this.host.call(async () => {
      const { modem } = await dockerClient({ path: SOCKET })
      return (await promisify(modem.dial).call(modem, {
        method,
        path,
        options: { _query: {}, _body: body },
      })) as Answer
    })
  }

  /** Creates and starts a container. It pulls no image. @throws DockerRefusal */
  async run(name: string, definition: Dockerode.ContainerCreateOptions): Promise<Container> {
    await this.ask(`POST /containers/create?name=${name}`, definition)
    const container = this.container(name)
    await this.ask(`POST /containers/${name}/start`)
    return container
  }

  /** Gives the engine an image as if it was built here, and returns its id. */
  addImage(name: string, image: Image): string {
    return this.#engine.images.add(build(this.host.world, image), [name]).id
  }

  /** All containers, the oldest first. This also works while the engine hangs or the host is off. */
  containers(): Container[] {
    return [...this.#engine.containers.values()]
  }

  /** Finds a container by its name or id. @throws Error if there is none */
  container(name: string): Container {
    return this.#engine.container(name)
  }

  /** The names of all networks. */
  networks(): string[] {
    return [...this.#engine.networks.all.keys()]
  }

  /** The names of all volumes. */
  volumes(): string[] {
    return [...this.#engine.volumes.all.keys()]
  }

  /** The folder of the host that has the content of a volume, also of one that is bound to a folder. @throws Error if there is none */
  volumeFolder(name: string): string {
    return this.#engine.volumes.get(name).Options?.device ?? volumeFolder(name)
  }

  /** Calls `hear` at each event of the engine, such as the `start` and the `die` of a container. */
  onEvent(hear: (event: EngineEvent) => void): void {
    this.#engine.observers.add(hear)
  }

  /** Notes the engine's records while its host is off. Returns the function that brings them back, as `rememberFolders` does for the files. */
  remember(): () => void {
    const { containers, images, networks, volumes } = this.#engine
    const maps = [containers, networks.all, volumes.all, ...images.records].map(
      (map) => [map as Map<string, unknown>, [...map]] as const,
    )
    const states = this.containers().map(
      (container) => [container, { ...container, hostConfig: { ...container.hostConfig } }] as const,
    )
    return () => {
      for (const [map, entries] of maps) {
        map.clear()
        for (const [key, value] of entries) map.set(key, value)
      }
      for (const [container, state] of states) Object.assign(container, state)
    }
  }

  /** Turns `live-restore` on or off, which holds from the next start of the daemon. */
  setLiveRestore(isOn: boolean): void {
    this.host.writeFile('/etc/docker/daemon.json', JSON.stringify({ 'live-restore': isOn }))
  }

  /** Stops the daemon in its tracks, while the containers run on. Returns the function that lets it continue. */
  hang(): () => void {
    const { process } = this.unit
    this.host.world.note(this.host.name, 'has an engine that hangs')
    process?.hold(this, true)
    return () => process?.hold(this, false)
  }

  /** Kills the daemon. The containers run on until systemd has started the next one, which restarts them. */
  crash(): void {
    this.unit.process?.kill('SIGKILL')
  }

  /**
   * Lets the engine await `hook` before each call whose method and path match, as in `POST /containers/ID/start`. Returns the function
   * that ends this.
   */
  before(pattern: RegExp, hook: (line: string) => unknown): () => void {
    const filtered = (line: string): unknown => pattern.test(line) && hook(line)
    this.#hooks.add(filtered)
    return () => void this.#hooks.delete(filtered)
  }

  /** Lets those calls fail without any effect. Returns the function that ends this. */
  fail(pattern: RegExp, message = 'input/output error', status = 500): () => void {
    return this.before(pattern, () => Promise.reject(new Refusal(status, message)))
  }
}
