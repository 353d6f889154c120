import { formatEngineAddress } from './engine/docker-engine.ts'
import type { TraefikContainer } from './engine/traefik-container.ts'
import type { EngineAddress } from './engine/types.ts'
import type { DockerProblem } from './labels/problem.ts'
import { type DockerSource, STOPPING } from './source.ts'

/** The engine of a node and all its containers, for people and for the code that explains a missing service. */
export interface DockerReport {
  readonly engine: {
    /** Such as `/var/run/docker.sock`. */
    readonly address: string
    readonly connected: boolean
    /** `docker` or `podman`; null before the first answer. */
    readonly product: string | null
    readonly version: string | null
    /** The version of the API that both sides speak; "" = the engine's newest. */
    readonly apiVersion: string | null
    /** Why it is not connected. */
    readonly error: string | null
    /** How long it has been connected, or disconnected. */
    readonly forMs: number
  }
  /** By name. */
  readonly containers: readonly ContainerReport[]
}

/** A container and its place in the catalog. */
interface ContainerReport {
  readonly id: string
  readonly name: string
  readonly state: string
  /** Of its HEALTHCHECK; null without one. */
  readonly health: string | null
  /** Name of its service; null if it is no instance of one. */
  readonly service: string | null
  /** Id of its instance in the catalog; null if it has none. */
  readonly instance: string | null
  readonly status: string | null
  /** Output of the engine's check; null if it has no instance. */
  readonly output: string | null
  /** Why it is in the catalog, or why not. */
  readonly reason: string
  /** Set on a copy of a service that runs once in the cluster. */
  readonly runOnce: {
    readonly service: string
    readonly holder: string | null
    readonly note: string | null
  } | null
  readonly problems: readonly DockerProblem[]
  /** Only on a Traefik. */
  readonly traefik?: TraefikContainer
}

/** The state of a service that runs once in the cluster: the holder of its lease, and what this host does about it. */
type RunOnceStatus = (service: string) => {
  readonly holder: string | null
  readonly note: string | null
}

/** Reports what the source knows at this moment. @param nowMs time on the clock of its timers */
export function dockerReport(
  source: DockerSource,
  address: EngineAddress,
  nowMs: number,
  runOnceStatus: RunOnceStatus,
): DockerReport {
  const { connected, info, error, sinceMs } = source.standing
  return {
    engine: {
      address: formatEngineAddress(address),
      connected,
      product: info?.product ?? null,
      version: info?.version ?? null,
      apiVersion: info?.apiVersion ?? null,
      error: error?.message ?? null,
      forMs: Math.max(0, Math.round(nowMs - sinceMs)),
    },
    containers: source.fates().map(({ translation, instance, problems, stopping }) => {
      const { container, service, reason, status, output, runOnce } = translation
      return {
        id: container.id,
        name: container.name,
        state: stopping ? 'stopping' : container.state,
        health: container.health?.status ?? null,
        service: service?.name ?? null,
        instance,
        status: instance === null ? null : stopping ? STOPPING.status : status,
        output: instance === null ? null : stopping ? STOPPING.output : output,
        reason: service !== null && instance === null ? 'the catalog does not take it' : reason,
        runOnce: runOnce === null ? null : { service: runOnce, ...runOnceStatus(runOnce) },
        problems,
        ...(container.traefik && { traefik: container.traefik }),
      }
    }),
  }
}
