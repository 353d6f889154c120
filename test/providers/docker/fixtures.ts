import type { TranslateOptions } from '../../../providers/docker/catalog/translate.ts'
import { type Container, readContainer } from '../../../providers/docker/engine/container.ts'

/** The parts of an inspection that a test may set. All have defaults. */
export interface InspectionParts {
  readonly id?: string
  readonly name?: string
  readonly status?: string
  readonly exitCode?: number
  readonly health?: 'starting' | 'healthy' | 'unhealthy'
  readonly healthOutput?: string
  readonly env?: readonly string[]
  readonly labels?: Readonly<Record<string, string>>
  readonly exposed?: readonly string[]
  /** `80/tcp` → `0.0.0.0:8080`; IPv6 as `:::8080`. */
  readonly ports?: Readonly<Record<string, readonly string[]>>
  readonly configured?: Readonly<Record<string, readonly string[]>>
  readonly mode?: string
  readonly networks?: Readonly<Record<string, string>>
  readonly policy?: string
  readonly startedAt?: string
  readonly stopTimeout?: number
  readonly restartCount?: number
}

/** An answer of `GET /containers/{id}/json`, in the form of Docker 20.10. */
export function inspection(parts: InspectionParts = {}): Record<string, unknown> {
  const bindings = (ports: InspectionParts['ports'] = {}) =>
    Object.fromEntries(
      Object.entries(ports).map(([port, list]) => [
        port,
        list.map((text) => {
          const at = text.lastIndexOf(':')
          return { HostIp: text.slice(0, at), HostPort: text.slice(at + 1) }
        }),
      ]),
    )
  const { health, status = 'running' } = parts
  const id = parts.id ?? 'c1'
  return {
    Id: id,
    Name: `/${parts.name ?? 'web'}`,
    RestartCount: parts.restartCount ?? 0,
    State: {
      Status: status,
      ExitCode: parts.exitCode ?? 0,
      StartedAt: parts.startedAt ?? '2026-01-01T00:00:00Z',
      ...(health === undefined
        ? {}
        : { Health: { Status: health, FailingStreak: 0, Log: [{ Output: parts.healthOutput ?? '' }] } }),
    },
    Config: {
      StopTimeout: parts.stopTimeout,
      Env: parts.env ?? ['PASSWORD=hunter2'],
      Labels: parts.labels ?? { 'constellation.enable': 'true' },
      ExposedPorts: Object.fromEntries((parts.exposed ?? []).map((port) => [port, {}])),
    },
    HostConfig: {
      NetworkMode: parts.mode ?? 'default',
      RestartPolicy: { Name: parts.policy ?? 'no' },
      PortBindings: bindings(parts.configured ?? parts.ports),
    },
    NetworkSettings: {
      Ports: status === 'running' || status === 'paused' ? bindings(parts.ports) : {},
      Networks: Object.fromEntries(
        Object.entries(parts.networks ?? { bridge: '172.17.0.2' }).map(([name, IPAddress]) => [
          name,
          { IPAddress, GlobalIPv6Address: '' },
        ]),
      ),
    },
  }
}

export function container(parts: InspectionParts = {}): Container {
  return readContainer(inspection(parts))
}

export const OPTIONS: TranslateOptions = {
  exposeByDefault: false,
  mayRestart: false,
  mayRunOnce: false,
  nodeAddress: '10.0.0.1',
  routableNetworks: new Set(),
  lookUp: () => undefined,
}
