import { setTimeout as sleep } from 'node:timers/promises'
import type Docker from 'dockerode'
import type { ContainerEngine } from '../../../../providers/docker/engine/types.ts'
import { DockerSource } from '../../../../providers/docker/source.ts'
import { GuardContainers } from '../../../../providers/guard/containers.ts'
import { DeadlineFolder } from '../../../../providers/guard/deadlines.ts'
import { GUARD_LABELS } from '../../../../providers/guard/definition.ts'
import { Guard } from '../../../../providers/guard/guard.ts'
import { ownProgram } from '../../../../providers/helpers/program.ts'
import { systemClock, type Timers } from '../../../../runtime/clock.ts'
import { FakeLocal, memoryLog } from '../../../discovery/health/fixtures.ts'
import { IDLE, LocalEngine } from '../../../world/local-engine.ts'
import { SOCKET } from '../../../world/programs/docker/daemon.ts'
import type { Docker as Daemon } from '../../../world/programs/docker/docker.ts'

const JOB = {
  'constellation.enable': 'true',
  'constellation.run-once': 'true',
  'constellation.service': 'job',
}

/** Waits until the engine has done a stop and a start, and the source has seen both. */
export function settle(): Promise<void> {
  return sleep(1000)
}

/** A host of the world with Docker, and what an agent there gives to the code that runs one copy of a service. */
export class JobHost {
  readonly local: LocalEngine
  readonly docker: Daemon
  readonly source: DockerSource
  /** What was asked through `engine`, such as `stop a 10`. The last word is the grace. */
  readonly calls: string[] = []
  readonly engine: Pick<ContainerEngine, 'start' | 'stop'> = {
    start: (id, signal) => {
      this.calls.push(`start ${this.docker.container(id).name}`)
      return this.local.engine.start(id, signal)
    },
    stop: (id, graceSeconds, ...rest) => {
      this.calls.push(`stop ${this.docker.container(id).name} ${graceSeconds ?? 'own'}`)
      return this.local.engine.stop(id, graceSeconds, ...rest)
    },
  }

  private constructor(local: LocalEngine) {
    const { engine, docker, host } = local
    this.local = local
    this.docker = docker
    const health = { put() {}, remove: () => false, definitions: () => [] }
    const rights = { exposeByDefault: false, mayRestart: false, mayRunOnce: true }
    this.source = new DockerSource(
      { node: host.name, routableNetworks: [], address: null, ...rights },
      {
        engine,
        health,
        local: new FakeLocal(),
        timers: systemClock,
        random: () => 0.5,
        log: memoryLog().log,
      },
    )
  }

  static async start(name: string): Promise<JobHost> {
    const host = new JobHost(await LocalEngine.startOn(name))
    await host.source.start()
    return host
  }

  /** Creates a container that ends at SIGTERM. Without other labels it is a copy of the service `job`. */
  async create(name: string, more: Docker.ContainerCreateOptions = {}): Promise<void> {
    const definition = { ...IDLE, Labels: JOB, ...more, HostConfig: { Init: true, ...more.HostConfig } }
    await this.docker.ask(`POST /containers/create?name=${name}`, definition)
  }

  /** Also starts it. */
  async run(name: string, more?: Docker.ContainerCreateOptions): Promise<void> {
    await this.create(name, more)
    await this.docker.ask(`POST /containers/${name}/start`)
  }

  /** The names of the containers whose process lives, without the guard. */
  running(): string[] {
    const guard = this.guardName
    return this.docker.containers().flatMap(({ name, isUp }) => (isUp && name !== guard ? name : []))
  }

  get guardName(): string | null {
    return this.docker.containers().find(({ labels }) => GUARD_LABELS.node in labels)?.name ?? null
  }

  /** Lets the engine refuse to create a guard. Returns the function that ends this. */
  refuseGuards(message: string): () => void {
    return this.docker.fail(/^POST \/containers\/create/, message)
  }

  async removeGuard(): Promise<void> {
    await this.docker.ask(`DELETE /containers/${this.guardName}?force=1`)
  }

  /** Returns the agent's side of the guard, for one run of the agent. @param replaced takes the place of these calls to the engine */
  newGuard(timers: Timers = systemClock, replaced: Partial<GuardContainers> = {}): Guard {
    const { engine, host } = this.local
    const folder = `/srv/${host.name}/guard/shared`
    const program = () => ownProgram(undefined, 'providers/guard')
    const socket = { kind: 'unix', path: SOCKET } as const
    const containers = new GuardContainers(
      { node: host.name, folder, socket, program, ownContainer: '', withRunOnce: true },
      { engine, source: this.source },
    )
    return new Guard({
      deadlines: new DeadlineFolder(folder, timers),
      containers: Object.assign(containers, replaced),
      source: this.source,
      timers,
      log: memoryLog().log,
    })
  }
}
