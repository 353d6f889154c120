import type Docker from 'dockerode'
import { DockerRefusal } from '../../../discovery/health/probes/docker-refusal.ts'
import type { EngineInfo } from '../../../providers/docker/engine/types.ts'
import type { HelperDefinition } from '../../../providers/helpers/definition.ts'

interface FakeContainer {
  readonly Labels: Record<string, string>
  readonly State: { Running: boolean; Paused: boolean; Status?: string }
}

export function refusal(status: number): DockerRefusal {
  return new DockerRefusal(status, `status ${status}`, '')
}

/** An engine in memory whose containers run nothing. The id of a container is its name. */
export class FakeEngine {
  readonly containers = new Map<string, FakeContainer>()
  readonly definitions: HelperDefinition[] = []
  /** The changes so far, such as `start NAME`. */
  readonly changes: string[] = []
  /** Returns the processor time that a container has used, in nanoseconds. */
  cpuTime: () => number = () => 0
  /** Is called before each change and inspection, and may throw. */
  before: (call: string) => void = () => {}

  add(
    name: string,
    Labels: Record<string, string> = {},
    State: FakeContainer['State'] = { Running: true, Paused: false },
  ): void {
    this.containers.set(name, { Labels, State })
  }

  async connect(): Promise<EngineInfo> {
    return { product: 'docker', version: '', apiVersion: '1.41' }
  }

  async use<T>(signal: AbortSignal, call: (docker: Docker, signal: AbortSignal) => Promise<T>): Promise<T> {
    signal.throwIfAborted()
    const docker = {
      info: async () => ({}),
      listContainers: async ({ filters }: { filters: { label: string[] } }) =>
        [...this.containers]
          .filter(([, { Labels }]) =>
            Object.entries(Labels).some((pair) => filters.label.includes(pair.join('='))),
          )
          .map(([Id, { Labels }]) => ({ Id, Names: [`/${Id}`], Labels })),
      createContainer: async (definition: HelperDefinition) => {
        this.definitions.push(definition)
        this.#change(`create ${definition.name}`)
        this.add(definition.name, definition.Labels, { Running: false, Paused: false })
      },
      getContainer: (name: string) => this.#container(name),
    }
    return call(docker as unknown as Docker, signal)
  }

  #container(name: string): Record<string, () => Promise<unknown>> {
    const find = (): FakeContainer => {
      const found = this.containers.get(name)
      if (found === undefined) throw refusal(404)
      return found
    }
    return {
      inspect: async () => {
        this.before(`inspect ${name}`)
        return find()
      },
      stats: async () => ({ cpu_stats: { cpu_usage: { total_usage: this.cpuTime() } } }),
      start: async () => {
        if (find().State.Status === 'removing') throw refusal(409)
        if (find().State.Running) throw refusal(find().State.Paused ? 409 : 304)
        this.#change(`start ${name}`)
        find().State.Running = true
      },
      unpause: async () => {
        this.#change(`unpause ${name}`)
        find().State.Paused = false
      },
      remove: async () => {
        find()
        this.#change(`remove ${name}`)
        this.containers.delete(name)
      },
    }
  }

  #change(call: string): void {
    this.before(call)
    this.changes.push(call)
  }
}
