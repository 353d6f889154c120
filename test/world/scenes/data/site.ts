/*
 * The scenes of this folder that use `onTwoHosts` run the agent's code for data on two simulated engines, and write the records
 * themselves. So they also reach what only an old snapshot, a lost mark or a crash leaves behind.
 */

import t, { type Test } from 'tap'
import type { Project } from '../../../../providers/projects/model/project.ts'
import { namingOf, type TestEngine } from '../../../providers/projects/data/on-engines/helpers.ts'
import { TestHost } from '../../../providers/projects/data/on-engines/host.ts'
import { Moves } from '../../../providers/projects/data/on-engines/moves.ts'
import { until } from '../../../until.ts'
import type { FileSystem } from '../../kernel/file-system.ts'
import type { Host } from '../../kernel/host.ts'
import { PATH } from '../../kernel/host.ts'
import type { World } from '../../kernel/world.ts'
import { type Docker, installDocker } from '../../programs/docker/docker.ts'
import type { Image } from '../../programs/docker/image.ts'
import { installHelperTools, withHelpers } from '../../programs/helpers/install.ts'
import { Systemd } from '../../programs/systemd.ts'
import { simulate } from '../../simulate.ts'

const EXECUTABLE = '/usr/bin/constellation'
const SLEEPER: Image = { programs: { '/bin/sleep': () => new Promise(() => {}) } }
const IMAGES: Readonly<Record<string, Image>> = {
  'localhost/bb:1': SLEEPER,
  'db:1': { base: SLEEPER, config: { Volumes: { '/db/data': {} } } },
  'db:2': { base: SLEEPER, config: { Volumes: { '/db/': {} } } },
}
/** Nothing outlives its world, so nothing needs to be stopped. */
const UNTIL_THE_END = { teardown() {} }

/** A test host with a simulated engine. */
export class SimulatedHost extends TestHost {
  readonly host: Host
  readonly docker: Docker

  constructor(world: World, name: string) {
    const host = world.addHost(name)
    const docker = installDocker(host, new Systemd(host))
    const folder = `/srv/${name}`
    const engine: TestEngine = { folder, socket: `${folder}/run/docker.sock`, ask: docker.ask.bind(docker) }
    super(name, engine)
    this.host = host
    this.docker = docker
    host.install(
      EXECUTABLE,
      withHelpers((args) => world.refuse(`constellation ${args[0]}`)),
    )
    installHelperTools(host)
    for (const [tag, image] of Object.entries(IMAGES)) docker.addImage(tag, image)
    host.boot()
  }

  /** Lets it rename data, as in a cluster of 0.8.0. */
  allowNames(): void {
    Object.assign(this, namingOf(UNTIL_THE_END, this.node, this.engine))
  }

  /** Mounts an empty file system on a folder. Returns the function that unmounts it. */
  mount(path: string, type: FileSystem['type'] = 'tmpfs', bytes = 2 ** 30): () => void {
    const point = this.host.makeFolder(path)
    this.host.mount(path, this.host.newFileSystem(type, bytes).root)
    return () => void this.host.mounted.delete(point)
  }
}

/** Two hosts that have the same `/srv`. */
export interface Site {
  readonly n1: SimulatedHost
  readonly n2: SimulatedHost
  /** Starts their movers. @param withHelpers the others behave as hosts of 0.6.0 */
  movesOf(project: Project, withHelpers?: readonly SimulatedHost[]): Promise<Moves>
}

/** Adds a test that runs in a new world, as a process of n1 that also sees the socket and the volumes of n2. */
export function onTwoHosts(name: string, play: (t: Test, site: Site) => Promise<void>): void {
  t.test(name, async (t) => {
    await simulate(async (world) => {
      const hosts = [new SimulatedHost(world, 'n1'), new SimulatedHost(world, 'n2')] as const
      const [n1, n2] = hosts
      const shared = n1.host.newFileSystem('ext4', 2 ** 36).root
      for (const { host } of hosts) host.mount('/srv', shared)
      for (const { host, engine } of hosts) {
        await until(() => engine.ask('GET /_ping'))
        for (const [name, path] of Object.entries({ run: '/run', data: '/var/lib/docker' })) {
          n1.host.makeFolder(`${engine.folder}/${name}`)
          n1.host.mount(`${engine.folder}/${name}`, host.makeFolder(path))
        }
      }
      const movesOf: Site['movesOf'] = (project, withHelpers) =>
        Moves.start(UNTIL_THE_END, hosts, project, withHelpers)
      const scene = () => play(t, { n1, n2, movesOf }).then(() => 0)
      await n1.host.start([EXECUTABLE], scene, { env: { PATH } }).ended()
    })
  })
}
