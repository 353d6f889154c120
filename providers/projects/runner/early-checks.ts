import type { Timers } from '../../../runtime/clock.ts'
import { wait } from '../../../runtime/wait.ts'
import type { DockerEngine } from '../../docker/engine/docker-engine.ts'
import type { ProjectContainer } from './containers.ts'
import type { ImageCheck } from './plan/start-interval.ts'

interface EarlyCheckCollaborators {
  readonly engine: Pick<DockerEngine, 'use'>
  readonly timers: Timers
}

const PAUSE_MS = { result: 100, nextCheck: 400 }

/**
 * Docker runs a health check only one interval after a start. After a restart of Docker, each service that waits for another would be
 * down for that much longer than under plain Compose, so the agent runs the same check until then.
 */
export class EarlyChecks {
  readonly #with: EarlyCheckCollaborators
  readonly #onPass: () => void
  /** The latest run of each container, by its name. */
  readonly #runs = new Map<string, { readonly startedAt: string; hasPassed: boolean }>()

  constructor(collaborators: EarlyCheckCollaborators, onPass: () => void) {
    this.#with = collaborators
    this.#onPass = onPass
  }

  /** Tells whether a running container is healthy. The first call for a container that is still starting begins its checks. */
  isHealthy(container: ProjectContainer, signal: AbortSignal): boolean {
    const { name, startedAt, health } = container
    if (health?.status !== 'starting') return health === null || health.status === 'healthy'
    const known = this.#runs.get(name)
    if (known?.startedAt === startedAt) return known.hasPassed
    const run = { startedAt, hasPassed: false }
    this.#runs.set(name, run)
    this.#passes(container, signal).then(
      (hasPassed) => {
        run.hasPassed = hasPassed
        if (hasPassed) this.#onPass()
      },
      // Docker's own check decides then.
      () => {},
    )
    return false
  }

  async #passes({ id, check }: ProjectContainer, signal: AbortSignal): Promise<boolean> {
    const { engine, timers: clock } = this.#with
    const untilMs = clock.now() + (check?.intervalMs ?? 0)
    const { Config } = await engine.use(signal, (docker, abortSignal) =>
      docker.getContainer(id).inspect({ abortSignal }),
    )
    const { Healthcheck, Shell } = Config as { Healthcheck?: ImageCheck; Shell?: string[] }
    if (Healthcheck?.StartInterval) return false
    const [kind, ...words] = Healthcheck?.Test ?? []
    const Cmd = kind === 'CMD' ? words : [...(Shell ?? ['/bin/sh', '-c']), ...words]
    for (;;) {
      await wait({ clock, signal }, PAUSE_MS.nextCheck)
      if (clock.now() >= untilMs) return false
      const exec = await engine.use(signal, (docker, abortSignal) =>
        docker.getContainer(id).exec({ Cmd, abortSignal }),
      )
      const output = await engine.use(signal, (_, abortSignal) => exec.start({ Detach: true, abortSignal }))
      output.resume()
      while (clock.now() < untilMs) {
        const { Running, ExitCode } = await engine.use(signal, (_, abortSignal) =>
          exec.inspect({ abortSignal }),
        )
        if (!Running && ExitCode === 0) return true
        if (!Running && ExitCode !== null) break
        await wait({ clock, signal }, PAUSE_MS.result)
      }
    }
  }
}
