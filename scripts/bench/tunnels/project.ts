import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { RealEngine } from '../../../test/real/docker/engine.ts'
import type { Scene } from '../../../test/real/tunnels/scene.ts'
import { until } from '../../../test/until.ts'

/** The floating address, which only `front` can take. */
export const FLOATING = '10.77.255.250'
/** The ports that the project publishes. */
export const PUBLISHED = { echo: 7301, download: 7302 }

/** Runs the server once more on `home`, as a project whose ports `front` forwards. */
export class ServerProject implements AsyncDisposable {
  readonly #scene: Scene
  readonly #engine: RealEngine
  readonly #socket: string

  /** Create it before the agents start, because it adds to their settings. */
  constructor(scene: Scene) {
    const { front, home, folder } = scene
    this.#scene = scene
    this.#engine = new RealEngine('docker', ['--default-ulimit=nofile=4096:4096'], home.site.launcher)
    this.#socket = join(folder, 'home.sock')
    front.configure({ ...front.settings, lb: { address: [FLOATING], ports: [] } })
    home.configure({
      ...home.settings,
      http: { socket: this.#socket },
      projects: { data_dir: join(folder, 'projects') },
      providers: { ...home.settings.providers, docker: { socket: this.#engine.socket, projects: true } },
    })
  }

  /** Starts Docker and deploys the project with this executable. */
  async deploy(program: string): Promise<void> {
    const { home } = this.#scene
    await this.#engine.start()
    await this.#engine.load()
    await until(async () => (await home.agent.json<{ hosts: string[] }>('/api/v1/projects')).hosts.length > 0)
    const command = [process.execPath, join(import.meta.dirname, 'server.ts')]
    const ports = Object.values(PUBLISHED).map(String)
    const server = {
      image: 'localhost/bb:1',
      command: [...command, '0.0.0.0', ...ports],
      ports: ports.map((port) => `${port}:${port}`),
      // The image has only BusyBox, so Node and its libraries come from the host.
      volumes: [...command, '/lib', '/lib64'].filter(existsSync).map((path) => `${path}:${path}:ro`),
      stop_signal: 'SIGKILL',
    }
    const folder = join(this.#scene.folder, 'server')
    mkdirSync(folder)
    writeFileSync(join(folder, 'compose.yaml'), JSON.stringify({ services: { server } }))
    home.run(`'${program}' deploy '${folder}' --on home --http-addr 'unix://${this.#socket}'`)
  }

  /** Ends the agent first, which would start the container again. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.#scene.home.agent.kill()
    await this.#engine.close()
  }
}
